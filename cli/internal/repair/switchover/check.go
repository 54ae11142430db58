package switchover

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// check checks whether a planned switch can begin or continue.
func check(ctx context.Context, r *Run) (string, error) {
	if err := r.list(ctx, r.From); err != nil {
		return "", err
	}
	if err := r.awaitDatabases(ctx); err != nil {
		return "", err
	}
	for _, one := range []struct {
		cluster *client.Cluster
		id      string
	}{{r.From, r.state.From.Cluster}, {r.To, r.state.To.Cluster}} {
		for _, ns := range r.state.Namespaces {
			if err := r.healthy(ctx, one.cluster, ns); err != nil {
				return "", err
			}
		}
	}
	if err := r.clocks(ctx); err != nil {
		return "", err
	}
	if err := r.roles(ctx); err != nil {
		return "", err
	}
	found, err := r.flowing(ctx)
	if err == nil {
		err = r.carried(ctx)
	}
	if err == nil {
		err = r.findThirds(ctx)
	}
	if err == nil {
		err = r.undiverged(ctx)
	}
	if err == nil {
		err = r.checkTargetOnly(ctx)
	}
	if err == nil {
		err = checkApplication(ctx, r)
	}
	if err == nil {
		err = checkChangefeeds(ctx, r)
	}
	if err != nil {
		return "", err
	}
	return r.prepare(ctx, found)
}

// prepare does before clients are shut out whatever can be done by then.
func (r *Run) prepare(ctx context.Context, found string) (string, error) {
	if r.Verify == VerifyBefore {
		same, err := r.compareBefore(ctx)
		if err != nil {
			return "", err
		}
		found += same
	}
	if r.DryRun {
		return found, r.wayBack(ctx)
	}
	if err := r.prepareReverse(ctx); err != nil {
		return "", err
	}
	if r.Verify == VerifyBefore {
		return found, r.follow(ctx)
	}
	return found, nil
}

// undiverged refuses the switch if keys are known to differ.
func (r *Run) undiverged(ctx context.Context) error {
	for _, ns := range r.state.Namespaces {
		for _, one := range []struct {
			cluster *client.Cluster
			id      string
		}{{r.From, r.state.From.Cluster}, {r.To, r.state.To.Cluster}} {
			places, err := one.cluster.Places(ctx, ns)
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
			err = r.refuseUnlessForced(failure.New(failure.Refused,
				fmt.Sprintf("resolve them: zankv-repair conflicts list --diverged --nodes %s --namespace %s",
					one.cluster, ns),
				"cluster %s has %s in namespace %s", one.id, term.Count(int(diverged), "diverged key"), ns))
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// healthy returns an error if a partition of the namespace has no leader. It warns about dead
// nodes.
func (r *Run) healthy(ctx context.Context, c *client.Cluster, namespace string) error {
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
	if len(headless) > 0 {
		return failure.New(failure.Refused, "check that a majority of each one's nodes runs, and run it again",
			"cluster %s: partitions without a leader: %s", top.Cluster, strings.Join(headless, ", "))
	}
	// Call each leader, because a leader in the topology may be gone.
	_, err = c.Places(ctx, namespace)
	return err
}

const (
	// clockTold is the clock difference above which a warning is given. The measurement is accurate
	// to about a second.
	clockTold = 3 * time.Second
	// clockMost is the maximum clock difference, the default of max_clock_offset.
	clockMost = time.Minute
)

// clocks refuses the switch if the clusters' clocks differ too much.
func (r *Run) clocks(ctx context.Context) error {
	var all []client.Clock
	for _, c := range []*client.Cluster{r.From, r.To} {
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
		return r.refuseUnlessForced(failure.New(failure.Refused,
			"set the clocks (NTP): a write under a slow clock loses against an earlier one under a fast clock",
			"%s", said))
	case apart > clockTold:
		r.warn("%s", said)
	}
	return nil
}

// roles checks that clients can write only to From.
func (r *Run) roles(ctx context.Context) error {
	for _, ns := range r.state.Namespaces {
		to, err := rolesOf(ctx, r.To, ns)
		if err != nil {
			return err
		}
		if !to.Closed() {
			err := r.refuseUnlessForced(failure.New(failure.Refused, fmt.Sprintf("close it: POST /synceronly?enable=true&namespace=%s on a node of %s", ns, r.state.To.Cluster),
				"clients can write to namespace %s of %s, so the clusters can't be compared", ns, r.state.To.Cluster))
			if err != nil {
				return err
			}
		}
		from, err := rolesOf(ctx, r.From, ns)
		if err != nil {
			return err
		}
		if from.Closed() && r.state.begun(stepStop) == nil {
			r.warn("clients can't write to namespace %s of %s already", ns, r.state.From.Cluster)
		}
	}
	return nil
}

// flowing checks that changes go from From to To, with a lag of at most MaxLag.
func (r *Run) flowing(ctx context.Context) (string, error) {
	var all lag
	for _, ns := range r.state.Namespaces {
		l, err := r.lagNow(ctx, ns)
		if err != nil {
			return "", err
		}
		all.add(l)
	}
	behind := time.Duration(0)
	if all.entries > 0 && all.time > 0 {
		behind = max(0, time.Since(time.Unix(0, all.time)))
	}
	if behind > r.MaxLag {
		return "", r.refuseUnlessForced(failure.New(failure.Refused,
			"check that the syncer runs (zankv-cdc doctor --nodes "+r.From.String()+"), "+
				"wait until it has caught up, or raise --max-lag, which allows a longer write downtime",
			"%s is %s and %s behind %s", r.state.To.Cluster, term.Seconds(behind.Seconds()), term.Count(all.entries, "entry"), r.state.From.Cluster))
	}
	return fmt.Sprintf("both clusters are healthy; %s is %s behind %s",
		r.state.To.Cluster, term.Count(all.entries, "entry"), r.state.From.Cluster), nil
}
