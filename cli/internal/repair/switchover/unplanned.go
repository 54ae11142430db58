package switchover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
)

const stepRecord = "record"

// UnplannedSteps returns the steps of a switch away from a dead cluster.
func UnplannedSteps() []Step {
	return []Step{
		{Name: stepCheck, Title: "the old primary is dead, and the standby is healthy", Do: checkDead},
		{Name: stepRecord, Title: "record which writes of the old primary the standby has",
			Changes: true, Do: record, Plan: func(r *Run) string {
				return "write " + r.reportFile() + ".json and .txt"
			}},
		{Name: stepOpen, Title: "open the new primary to clients",
			Changes: true, Do: openAfterRecord, Plan: func(r *Run) string {
				return fmt.Sprintf("POST /synceronly?enable=false, on a node of %s", r.state.To.Cluster)
			}},
	}
}

// Unplanned prepares a switch away from a dead cluster, or continues one that was begun. See Plan
// for the results.
func Unplanned(ctx context.Context, o Options) (r *Run, done bool, err error) {
	to, err := o.To.Topology(ctx, "")
	if err != nil {
		return nil, false, err
	}
	fresh := &State{Format: stateFormat, Kind: kindUnplanned, Began: now(), To: Party{to.Cluster, o.To.Nodes()}, From: Party{Cluster: o.FromID}}
	if o.From != nil {
		fresh.From.Nodes = o.From.Nodes()
	}
	wanted := o.Namespaces
	if len(wanted) == 0 {
		wanted = slices.Sorted(slices.Values(to.Namespaces))
	}
	sources := map[string]bool{}
	for _, ns := range WithDatabases(to, wanted) {
		places, err := o.To.Places(ctx, ns)
		if err != nil {
			return nil, false, err
		}
		from := clustersOf(places, ns)
		if relayedFrom(places, o.FromID) != nil {
			from = append(from, o.FromID)
		}
		if o.FromID != "" {
			from = slices.DeleteFunc(from, func(id string) bool { return id != o.FromID })
		}
		for _, id := range from {
			sources[id] = true
		}
		if len(from) > 0 {
			fresh.Namespaces = append(fresh.Namespaces, ns)
		}
	}
	fresh.Namespaces = WithDatabases(to, fresh.Namespaces)
	if fresh.From.Cluster, err = sourceOf(o, to.Cluster, sources); err != nil {
		return nil, false, err
	}
	return open(ctx, o, fresh, UnplannedSteps())
}

// clustersOf returns the clusters that have sent changes to a namespace.
func clustersOf(places []*replaypb.PlacesResponse, namespace string) []string {
	var all []string
	for _, p := range places {
		for _, s := range p.Senders {
			if s.Sender.GetNamespace() == namespace {
				all = append(all, s.Sender.GetCluster())
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func sourceOf(o Options, to string, sources map[string]bool) (string, error) {
	ids := slices.Sorted(maps.Keys(sources))
	switch {
	case len(ids) == 1:
		return ids[0], nil
	case len(ids) > 1:
		return "", failure.New(failure.Invalid, "name the one that is dead: --from "+ids[0], "cluster %s has changes of several others: %s", to, strings.Join(ids, ", "))
	case o.FromID != "":
		return "", failure.New(failure.NotFound, "check --from and --namespace", "cluster %s has nothing of a cluster %q", to, o.FromID)
	}
	return "", failure.New(failure.NotFound, "to open it anyway: POST /synceronly?enable=false on one of its nodes",
		"cluster %s never received changes from another cluster, so there is nothing to fail over from", to)
}

const (
	// quiet is how long a cluster must send nothing before it counts as dead. A running syncer
	// moves a checkpoint every 10 seconds, or up to a heartbeat later.
	quiet = 20 * time.Second
	// quietUnreachable is the same time for a cluster whose nodes were called and didn't answer.
	quietUnreachable = 2 * time.Second
	// longDead is the silence after which a cluster counts as dead without being watched.
	longDead = time.Minute
)

// checkDead refuses to open To if clients may still be able to write to From, as far as To can
// tell.
func checkDead(ctx context.Context, r *Run) (string, error) {
	if err := r.list(ctx, r.To); err != nil {
		return "", err
	}
	for _, ns := range r.state.Namespaces {
		if err := r.healthy(ctx, r.To, ns); err != nil {
			return "", err
		}
	}
	if r.From != nil {
		top, err := r.From.Topology(ctx, "")
		switch {
		case err == nil && top.Cluster != r.state.From.Cluster:
			return "", failure.New(failure.Invalid, "", "--from-nodes are of cluster %s, not of %s", top.Cluster, r.state.From.Cluster)
		case err == nil:
			r.answering = top
			err := r.refuseUnlessForced(failure.New(failure.Refused, fmt.Sprintf("use a planned switchover: "+
				"zankv-repair switchover --from %s --to %s. --force opens %s anyway, and writes to both "+
				"clusters can then conflict",
				r.From, r.To, r.state.To.Cluster), "cluster %s answers", r.state.From.Cluster))
			if err != nil {
				return "", err
			}
		case ctx.Err() != nil:
			return "", ctx.Err()
		}
	}
	if err := r.checkTopics(ctx); err != nil {
		return "", err
	}
	if err := r.checkSilent(ctx); err != nil {
		return "", err
	}
	if err := checkApplication(ctx, r); err != nil {
		return "", err
	}
	if r.DryRun { // for Missing
		if _, err := r.report(ctx); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("%s is healthy, and no changes arrive from %s", r.state.To.Cluster, r.state.From.Cluster), nil
}

// checkSilent refuses the switch if changes still arrive from From.
func (r *Run) checkSilent(ctx context.Context) error {
	before, last, err := r.checkpoints(ctx, true)
	if err != nil {
		return err
	}
	d := quiet
	switch {
	case time.Since(time.Unix(0, last)) > longDead:
		return nil
	case r.From != nil:
		d = quietUnreachable
	default:
		r.progress("watching for %s whether anything comes from %s", d, r.state.From.Cluster)
	}
	if err := wait.For(ctx, d); err != nil {
		return err
	}
	after, _, err := r.checkpoints(ctx, true)
	if err != nil {
		return err
	}
	for at, place := range after {
		if before[at] != place {
			return r.refuseUnlessForced(r.stillSends(at+" moved", d))
		}
	}
	return nil
}

func (r *Run) stillSends(sign string, within time.Duration) *failure.Failure {
	from := r.state.From.Cluster
	return failure.New(failure.Refused, fmt.Sprintf("close %s to clients first (POST /synceronly?enable=true there), "+
		"or stop its syncer; --force opens %s anyway", from, r.state.To.Cluster),
		"%s still sends: %s within %s", from, sign, within)
}

// checkpoints returns To's checkpoints for From's partitions, and the latest time (ns) among them.
// With direct, it leaves out those that a topic explains.
func (r *Run) checkpoints(ctx context.Context, direct bool) (all map[string]string, last int64, err error) {
	all = map[string]string{}
	for _, ns := range r.state.Namespaces {
		places, err := r.To.Places(ctx, ns)
		if err != nil {
			return nil, 0, err
		}
		if o := relayedFrom(places, r.state.From.Cluster); o != nil {
			last = max(last, o.Time)
			all["the time of its relayed changes in "+ns] = fmt.Sprint(o.Time)
		}
		for n, p := range places {
			for _, s := range p.Senders {
				if direct && r.inTopic(ns, s) {
					continue
				}
				if s.Sender.GetCluster() == r.state.From.Cluster && s.Sender.GetNamespace() == ns {
					at := fmt.Sprintf("the position of %s/%s-%d in %s-%d",
						r.state.From.Cluster, ns, s.Sender.GetPartition(), ns, n)
					last = max(last, s.Time)
					all[at] = fmt.Sprint(position(s.Reached.GetPosition()), s.Reached.GetDone(), s.Time, position(s.Base), s.Through)
				}
			}
		}
	}
	return all, last, nil
}

// record writes the report of how much To has of From.
func record(ctx context.Context, r *Run) (string, error) {
	report, err := r.report(ctx)
	if err != nil {
		return "", err
	}
	if err := report.write(r.reportFile()); err != nil {
		return "", fmt.Errorf("the report: %w", err)
	}
	r.state.Report = r.reportFile()
	text := fmt.Sprintf("%s.json and .txt list the writes that %s has of %s, up to %s",
		r.reportFile(), report.To, report.From, report.Until)
	text += ". Not checked: " + strings.Join(report.Unchecked, "; ")
	if report.Incomplete {
		r.warn("a full sync of %s was under way, so the data in %s is incomplete: see the report",
			report.From, report.To)
	}
	if len(report.Unreplicated) > 0 {
		r.warn("%s", report.neverReached())
	}
	return text, nil
}

func (r *Run) reportFile() string {
	if r.Report != "" {
		return strings.TrimSuffix(strings.TrimSuffix(r.Report, ".json"), ".txt")
	}
	return strings.TrimSuffix(r.Options.File, ".json") + ".report"
}

// openAfterRecord opens To to clients. Then it writes the report again, with the positions from
// which clients could write, and with changes that arrived from From in the meantime.
func openAfterRecord(ctx context.Context, r *Run) (string, error) {
	said, err := openTo(ctx, r)
	if err != nil {
		return "", err
	}
	report, err := r.report(ctx)
	if err == nil {
		report.Opened = r.state.Opened
		err = report.write(r.reportFile())
	}
	if err != nil {
		return "", errors.Join(fmt.Errorf("clients can write to %s, but the report isn't complete", r.state.To.Cluster), err)
	}
	return said, nil
}

// aftermath returns the final message of an unplanned switch.
func (r *Run) aftermath() string {
	dead, from, to := r.state.From.Cluster, nodesOf(r.state.From.Cluster, strings.Join(r.state.From.Nodes, ",")), r.To
	others := ""
	if len(r.state.Others) > 0 {
		others = fmt.Sprintf(". %s may have other last writes of %s: zankv-repair status --clusters %s "+
			"shows that, with the remedy", strings.Join(r.state.Others, ", "), dead, to)
	}
	return fmt.Sprintf("clients can write to %s: point them there. When %s is back, follow the steps in %s.txt. "+
		"These list the unreplicated writes of %[2]s, and the keys that still differ: zankv-repair loss "+
		"--nodes %[4]s --survivor %[5]s, and zankv-repair diff --a %[4]s --b %[5]s",
		r.state.To.Cluster, dead, r.state.Report, from, to) + others
}
