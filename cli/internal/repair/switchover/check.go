package switchover

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/term"
)

// checkHealth returns an error if a partition of the namespaces has no leader. It warns about dead nodes.
func (r *run) checkHealth(ctx context.Context, c *client.Cluster) error {
	for _, ns := range r.journal.Namespaces {
		if err := r.healthy(ctx, c, ns); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) healthy(ctx context.Context, c *client.Cluster, namespace string) error {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return err
	}
	var dead, headless []string
	for _, n := range top.Nodes {
		if !n.Alive {
			dead = append(dead, fmt.Sprintf("%d (%s)", n.Id, n.Grpc))
		}
	}
	if len(dead) > 0 {
		r.warn("cluster %s has dead nodes: %s", top.Cluster, strings.Join(dead, ", "))
	}
	for _, p := range top.Partitions {
		if p.Leader == "" {
			headless = append(headless, fmt.Sprintf("%s-%d", namespace, p.Number))
		}
	}
	if len(headless) > 0 && !justGrown(top) {
		return failure.New(failure.Refused, "check that a majority of each one's nodes runs, and run it again",
			"cluster %s: partitions without a leader: %s", top.Cluster, strings.Join(headless, ", "))
	}
	// Call each leader, because a leader in the topology may be gone.
	_, err = c.Places(ctx, namespace)
	return err
}

// justGrown reports whether the partitions are so new that they may be electing their first leaders.
func justGrown(top *replaypb.TopologyResponse) bool {
	return slices.ContainsFunc(top.Growths, func(g *replaypb.Growth) bool {
		return time.Since(time.Unix(0, g.Time)) < clockMost
	})
}

// preflight checks whether a planned switch can begin. Clients can write meanwhile.
type preflight struct{ *run }

// check returns a description of the lag. named are the switched namespaces without their databases.
func (p preflight) check(ctx context.Context, named []string) (string, error) {
	for _, ns := range p.journal.Namespaces {
		if slices.Contains(named, ns) {
			continue
		}
		if err := p.awaitDatabase(ctx, ns); err != nil {
			return "", err
		}
	}
	for _, c := range []*client.Cluster{p.From, p.To} {
		if err := p.checkHealth(ctx, c); err != nil {
			return "", err
		}
	}
	if err := p.clocks(ctx); err != nil {
		return "", err
	}
	found, err := p.flowing(ctx)
	if err == nil {
		err = p.undiverged(ctx)
	}
	if err == nil && p.Verify != VerifyNone {
		err = p.checkTargetOnly(ctx)
	}
	return found, err
}

// undiverged refuses the switch if keys are known to differ.
func (p preflight) undiverged(ctx context.Context) error {
	for _, ns := range p.journal.Namespaces {
		for _, one := range []links.End{p.link.From, p.link.To} {
			places, err := one.Places(ctx, ns)
			if err != nil {
				return err
			}
			diverged := uint64(0)
			for _, p := range places {
				diverged += p.Diverged
			}
			if diverged == 0 {
				continue
			}
			err = p.refuseUnlessForced(failure.New(failure.Refused,
				fmt.Sprintf("resolve them: zankv-repair conflicts list --diverged --nodes %s --namespace %s",
					one, ns),
				"cluster %s has %s in namespace %s", one.ID, term.Count(int(diverged), "diverged key"), ns))
			if err != nil {
				return err
			}
		}
	}
	return nil
}

const (
	// clockTold is the clock difference above which a warning is given. The measurement is accurate
	// to about a second.
	clockTold = 3 * time.Second
	// clockMost is the maximum clock difference, the default of max_clock_offset.
	clockMost = time.Minute
)

// clocks refuses the switch if the clusters' clocks differ too much.
func (p preflight) clocks(ctx context.Context) error {
	var all []client.Clock
	for _, c := range []*client.Cluster{p.From, p.To} {
		of, err := c.Clocks(ctx)
		if err != nil {
			return err
		}
		all = append(all, of...)
	}
	var first, last client.Clock
	for i, c := range all {
		if i == 0 || c.Ahead < first.Ahead {
			first = c
		}
		if i == 0 || c.Ahead > last.Ahead {
			last = c
		}
	}
	apart := last.Ahead - first.Ahead
	said := fmt.Sprintf("the clocks of %s and %s are %s apart", first.Node, last.Node, term.Seconds(apart.Seconds()))
	switch {
	case apart > clockMost:
		return p.refuseUnlessForced(failure.New(failure.Refused,
			"set the clocks (NTP): a write under a slow clock loses against an earlier one under a fast clock",
			"%s", said))
	case apart > clockTold:
		p.warn("%s", said)
	}
	return nil
}

// flowing checks that changes go from From to To, with a lag of at most MaxLag.
func (p preflight) flowing(ctx context.Context) (string, error) {
	var all links.Lag
	for _, ns := range p.journal.Namespaces {
		l, err := p.link.Lag(ctx, ns)
		if err != nil {
			return "", err
		}
		all.Add(l)
	}
	if behind := all.Behind(); behind > p.MaxLag {
		return "", p.refuseUnlessForced(failure.New(failure.Refused,
			"check that the syncer runs (zankv-cdc doctor --nodes "+p.From.String()+"), "+
				"wait until it has caught up, or raise --max-lag, which allows a longer write downtime",
			"%s is %s and %s behind %s", p.link.To.ID, term.Seconds(behind.Seconds()),
			term.Count(all.Entries, "entry"), p.link.From.ID))
	}
	return fmt.Sprintf("both clusters are healthy; %s is %s behind %s",
		p.link.To.ID, term.Count(all.Entries, "entry"), p.link.From.ID), nil
}

// databaseWithin is how long a syncer may take to notice a new database, create it and fill it.
const databaseWithin = 30 * time.Second

// awaitDatabase waits until a database of From has its full sync in To.
func (p preflight) awaitDatabase(ctx context.Context, name string) error {
	for began, told := time.Now(), false; ; told = true {
		_, err := p.link.Lag(ctx, name)
		if err == nil || !slices.Contains([]failure.Code{failure.NotFound, failure.Refused}, failure.Of(err).Code) {
			return err
		}
		if !told {
			p.progress("waiting until the syncer has brought database %s to %s. Clients can write",
				name, p.link.To.ID)
		}
		state, _, unknown := p.link.State(ctx, p.journal.Namespaces)
		if unknown != nil {
			return unknown
		}
		// links.Idle is no reason to give up: a syncer needs a moment for changefeeds that were resumed.
		if state == links.None || state == links.Paused || time.Since(began) > databaseWithin {
			return failure.New(failure.Refused, fmt.Sprintf("wait until a syncer of this release has carried it: "+
				"zankv-cdc sync --source %s --target %s --namespace %s", p.From, p.To, name),
				"database %s of %s hasn't reached %s: %v", name, p.link.From.ID, p.link.To.ID, err)
		}
		if err := wait.For(ctx, slowPoll); err != nil {
			return err
		}
	}
}

// checkTargetOnly checks the databases that only To has. They are opened with the others, and the
// syncer of the way back creates them in From.
func (p preflight) checkTargetOnly(ctx context.Context) error {
	top, err := p.To.Topology(ctx, "")
	if err != nil {
		return err
	}
	for _, ns := range slices.DeleteFunc(links.WithDatabases(top, p.journal.Namespaces), p.journal.lists) {
		keys, err := links.KeysOf(ctx, p.To, ns)
		if err == nil && keys > 0 {
			err = p.refuseUnlessForced(differ(p.link, ns,
				fmt.Sprintf("only %s has this database, with %s", p.link.To.ID, term.Count(keys, "key"))))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
