package switchover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// findDead returns the link from the dead cluster, and the namespaces that it has fed, with their databases.
func findDead(ctx context.Context, o *Options) (link links.Link, namespaces []string, err error) {
	to, err := o.To.Topology(ctx, "")
	if err != nil {
		return link, nil, err
	}
	wanted, sources := o.Namespaces, map[string]bool{}
	if len(wanted) == 0 {
		wanted = to.Namespaces
	}
	for _, ns := range links.WithDatabases(to, wanted) {
		places, err := o.To.Places(ctx, ns)
		if err != nil {
			return link, nil, err
		}
		from := links.Senders(places, ns)
		if links.RelayedFrom(places, o.FromID) != nil {
			from = append(from, o.FromID)
		}
		if o.FromID != "" {
			from = slices.DeleteFunc(from, func(id string) bool { return id != o.FromID })
		}
		for _, id := range from {
			sources[id], namespaces = true, append(namespaces, ns)
		}
	}
	link = links.Link{From: links.End{Cluster: o.From}, To: links.End{Cluster: o.To, ID: to.Cluster}}
	link.From.ID, err = sourceOf(o, to.Cluster, sources)
	return link, links.WithDatabases(to, namespaces), err
}

func sourceOf(o *Options, to string, sources map[string]bool) (string, error) {
	ids := slices.Sorted(maps.Keys(sources))
	switch {
	case len(ids) == 1:
		return ids[0], nil
	case len(ids) > 1:
		return "", failure.New(failure.Invalid, "name the one that is dead: --from "+ids[0],
			"cluster %s has changes of several others: %s", to, strings.Join(ids, ", "))
	case o.FromID != "":
		return "", failure.New(failure.NotFound, "check --from and --namespace",
			"cluster %s has nothing of a cluster %q", to, o.FromID)
	}
	return "", failure.New(failure.NotFound, "to open it anyway: POST /synceronly?enable=false on one of its nodes",
		"cluster %s never received changes from another cluster, so there is nothing to fail over from", to)
}

// listDatabases adds the databases that To has to the switched namespaces.
func (r *run) listDatabases(ctx context.Context) error {
	top, err := r.To.Topology(ctx, "")
	if err == nil {
		r.journal.Namespaces = links.WithDatabases(top, r.journal.Namespaces)
	}
	return err
}

// check refuses to open To if clients may still be able to write to From, as far as To can tell.
func (f *failover) check(ctx context.Context) (found string, err error) {
	if err := f.checkHealth(ctx, f.To); err != nil {
		return "", err
	}
	top, err := f.To.Topology(ctx, "")
	if err != nil {
		return "", err
	}
	if f.to, err = f.To.Sides(ctx, links.Homes(top, f.journal.Namespaces), 0); err != nil {
		return "", err
	}
	if err := f.askOldPrimary(ctx); err != nil {
		return "", err
	}
	f.repeated = f.to.all(func(s *primacy.Side) bool { return s.Open() && s.Sole }) &&
		!f.from.some((*primacy.Side).SomeOpen)
	found = fmt.Sprintf("%s is healthy, and no changes arrive from %s", f.link.To.ID, f.link.From.ID)
	if f.repeated {
		found = f.link.To.ID + " is the primary already"
		f.backlog.topics, err = f.backlog.readTopics(ctx)
	} else {
		err = f.checkDead(ctx)
	}
	if err == nil || failure.Of(err).Code == failure.Refused {
		err = f.checkTorn(ctx, err)
	}
	if err == nil {
		err = checkApplication(ctx, f.run)
	}
	if err == nil && f.DryRun { // for the exit code
		_, err = f.report(ctx)
	}
	return found, err
}

// checkTorn adds the way back from unfinished full syncs to the result of checkDead.
func (f *failover) checkTorn(ctx context.Context, refusal error) error {
	if err := f.torn.read(ctx, f.to.names()); err != nil {
		return err
	}
	answers := f.facts.Answering != nil && !f.facts.Leaderless // its link can finish the sync
	switch {
	case f.repeated || answers || !f.torn.hasWayBack():
		return refusal
	case refusal != nil:
		return advise(failure.Of(refusal), "Before you force it, %s", f.torn.advice())
	case f.Force:
		return nil
	}
	f.facts.Namespaces = f.journal.Namespaces
	r, err := f.facts.Report(ctx)
	if err != nil {
		return err
	}
	f.torn.show(r.Others)
	return f.torn.refusal()
}

// electionWithin is how long a partition of the old primary may lack a leader before it counts as dead.
const electionWithin = 5 * time.Second

// askOldPrimary reads as much of From as answers.
func (f *failover) askOldPrimary(ctx context.Context) error {
	if f.From == nil {
		return nil
	}
	top, err := f.From.Topology(ctx, "")
	if err != nil {
		return ctx.Err()
	}
	if top.Cluster != f.link.From.ID {
		return failure.New(failure.Invalid, "", "--from-nodes are of cluster %s, not of %s", top.Cluster,
			f.link.From.ID)
	}
	names := slices.DeleteFunc(f.to.names(), func(name string) bool { return !slices.Contains(top.Namespaces, name) })
	if f.from, err = f.From.Sides(ctx, names, electionWithin); err != nil {
		f.from = nil
	}
	f.facts.Answering, f.facts.Leaderless = top, err != nil || !f.from.all((*primacy.Side).Known)
	return ctx.Err()
}

// leads reports whether some partition has a leader.
func leads(s *primacy.Side) bool {
	return slices.ContainsFunc(s.Partitions, func(p primacy.Part) bool { return p.Error == "" })
}

// checkDead counts a cluster without leaders as dead, even if a node answers. Sides has asked all nodes for them.
func (f *failover) checkDead(ctx context.Context) (err error) {
	from, to := f.link.From.ID, f.link.To.ID
	switch {
	case f.facts.Answering == nil:
	case !f.facts.Leaderless:
		err = f.refuseUnlessForced(failure.New(failure.Refused, fmt.Sprintf("use a planned switchover: zankv-repair "+
			"switchover --from %s --to %s%s. --force closes %s and opens %s anyway, without waiting for the last writes",
			f.From, f.To, f.flags(), from, to), "cluster %s answers", from))
	case f.from == nil:
		err = f.refuseUnlessForced(failure.New(failure.Refused, fmt.Sprintf("check that its HTTP ports can be reached "+
			"from here. --force opens %s anyway", to), "a node of %s answers, but none says who leads", from))
	case f.from.some(leads):
		err = f.refuseUnlessForced(failure.New(failure.Refused, fmt.Sprintf("a switchover needs all leaders, so bring "+
			"the nodes back. --force closes the remaining partitions and opens %s anyway", to),
			"some partitions of %s have no leader, but others still answer", from))
	default:
		f.warn("a node of %s answers, but no partition has a leader, so the cluster counts as dead", from)
	}
	if err == nil {
		err = f.backlog.checkTopics(ctx)
	}
	if err == nil {
		err = f.backlog.checkSilent(ctx)
	}
	return err
}
