package failback

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

const (
	// poll is the time between two looks at something that passes by itself.
	poll = 200 * time.Millisecond
	// leadersWithin is how long a cluster that has just started may take to elect its leaders.
	leadersWithin = 30 * time.Second
)

// roles are those of the namespaces that both clusters have.
type roles struct {
	*run
	inA, inB map[string]*primacy.Side
	// switching says that an earlier run was killed in its switchover. Clients wait for its end.
	switching bool
}

// readRoles finds the namespaces that are left to do. It refuses unless B is their primary.
func readRoles(ctx context.Context, r *run) (*roles, error) {
	topB, err := r.Switch.From.Topology(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("--from: %w", err)
	}
	topA, err := r.Switch.To.Topology(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("--to: %w", err)
	}
	r.a, r.b = links.End{Cluster: r.Switch.To, ID: topA.Cluster}, links.End{Cluster: r.Switch.From, ID: topB.Cluster}
	r.link = links.Link{From: r.a, To: r.b}
	if err := r.checkOptions(); err != nil {
		return nil, err
	}
	names := r.Switch.Namespaces
	if len(names) == 0 {
		names = links.Homes(topB, topB.Namespaces)
	}
	for _, name := range names {
		if !slices.Contains(links.Homes(topB, topB.Namespaces), name) {
			return nil, failure.New(failure.NotFound, "name a namespace, which includes its databases",
				"%s has no namespace %s", r.b.ID, name)
		}
	}
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !slices.Contains(topA.Namespaces, name) // the step inspect names it
	})
	if len(names) == 0 {
		return nil, failure.New(failure.NotFound, "create them in "+r.a.ID, "%s has none of the namespaces of %s",
			r.a.ID, r.b.ID)
	}
	all := &roles{run: r}
	if all.inB, err = await(ctx, r.b, names, (*primacy.Side).Known, "have a leader"); err != nil {
		return nil, err
	}
	if all.inA, err = await(ctx, r.a, names, (*primacy.Side).Known, "have a leader"); err != nil {
		return nil, err
	}
	generation := int64(0)
	for _, name := range names {
		if err := all.add(name); err != nil {
			return nil, err
		}
		generation = max(generation, all.inB[name].Generation)
	}
	r.files = newFiles(r, generation)
	return all, nil
}

func (r *run) checkOptions() error {
	ids := []string{"", r.a.ID, r.b.ID}
	switch {
	case r.a.ID == r.b.ID:
		return failure.New(failure.Invalid, "name nodes of two clusters", "--from and --to are the same cluster, %s",
			r.a.ID)
	case !slices.Contains(ids, r.Contested):
		return failure.New(failure.Invalid, "", "--contested %.80q: want %s or %s", r.Contested, r.b.ID, r.a.ID)
	case !slices.Contains(ids, r.Flushed):
		return failure.New(failure.Invalid, "", "--flushed %.80q: want %s or %s", r.Flushed, r.b.ID, r.a.ID)
	case r.ExportOnly && (r.Flushed == r.a.ID || cmp.Or(r.Diverged, r.b.ID) != r.b.ID):
		return failure.New(failure.Invalid, "", "--export-only keeps all keys of %s, so --flushed and --diverged "+
			"can't name another side", r.b.ID)
	case !slices.Contains(append(ids, Newest), r.Diverged):
		return failure.New(failure.Invalid, "", "--diverged %.80q: want %s, %s or %s", r.Diverged, r.b.ID, r.a.ID,
			Newest)
	}
	return nil
}

// add adds a namespace unless A is its primary again. Without records, only the switchover's state file can tell
// whether two closed clusters are switching.
func (r *roles) add(name string) error {
	a, b := r.inA[name], r.inB[name]
	switch {
	case b.Open() && a.SomeOpen() && a.Rank().Above(b.Rank()):
		return failure.New(failure.Refused, fmt.Sprintf("swap --from and --to. If %s is to be the primary, first run: "+
			"zankv-repair close --nodes %s --namespace %s", r.b.ID, r.a, name),
			"%s isn't the primary of namespace %s: %s was opened later", r.b.ID, name, r.a.ID)
	case b.Open():
		r.namespaces, r.opened[name] = append(r.namespaces, name), b.Generation*int64(time.Millisecond)
		return nil
	case r.Standby:
	case b.Switch != nil && b.Switch.To.Cluster == r.a.ID || !b.Recorded && !a.Open():
		r.switching = true
		return nil
	case a.Open() && b.Closed():
		return nil
	}
	return failure.New(failure.Refused, fmt.Sprintf("this names the primary, and the next command: "+
		"zankv-repair status --clusters %s,%s", r.a, r.b), "%s isn't the primary of namespace %s", r.b.ID, name)
}

// yield closes A, and tells it of B's opening.
func (r *roles) yield(ctx context.Context) (string, error) {
	var open []string
	for _, name := range r.namespaces {
		if r.inA[name].SomeOpen() {
			open = append(open, name)
		}
		if r.Switch.DryRun {
			continue
		}
		if err := r.close(ctx, name); err != nil {
			return "", err
		}
		if err := r.endSwitch(ctx, name); err != nil {
			return "", err
		}
	}
	switch {
	case len(open) == 0:
		return "it is closed already", nil
	case r.Switch.DryRun:
		return "would close " + strings.Join(open, ", "), nil
	}
	_, err := await(ctx, r.a, r.namespaces, (*primacy.Side).Closed, "are closed")
	return fmt.Sprintf("clients can't write to %s: %s", r.a.ID, strings.Join(open, ", ")), err
}

// endSwitch removes from A's record a switchover that the failover has overtaken, because that would block the
// switch back. It resumes the changefeeds that the switchover has paused, unless they have moved to B.
func (r *roles) endSwitch(ctx context.Context, name string) error {
	if r.inA[name].Switch == nil {
		return nil
	}
	yielded, err := await(ctx, r.a, []string{name}, (*primacy.Side).Known, "have a leader")
	if err != nil {
		return err
	}
	a := yielded[name]
	s := a.Switch
	if s == nil || a.State == primacy.Leaving || s.Grant != nil && !r.inB[name].Rank().Above(s.Grant.To) {
		return nil
	}
	resumed, err := switchover.ResumeUnmoved(ctx, r.link, name, a)
	if err != nil {
		return err
	}
	for _, id := range resumed {
		r.warn("resumed changefeed %s of %s, which an unfinished switchover had paused", id, r.a.ID)
	}
	return r.call(ctx, name, &primacy.Call{Kind: primacy.Finish, Revision: new(a.Revision)})
}

// call changes A's record of a namespace.
func (r *roles) call(ctx context.Context, name string, call *primacy.Call) error {
	got, err := r.a.Switch(ctx, map[string]nodeapi.Switch{name: {Call: call}})
	if err == nil && got[name].Refusal != nil {
		err = failure.New(failure.Conflict, "", "namespace %s: %w", name, got[name].Refusal)
	}
	return err
}

func (r *roles) close(ctx context.Context, name string) error {
	a, rank := r.inA[name], r.inB[name].Rank()
	yields := rank.Sole && rank.Above(a.Rank()) && rank.Above(a.Heard)
	if yields && a.Recorded {
		return r.call(ctx, name, &primacy.Call{Kind: primacy.Yield, Rank: rank})
	}
	if !a.SomeOpen() {
		return nil
	}
	top, err := r.a.Topology(ctx, "")
	if err != nil {
		return err
	}
	for _, database := range links.WithDatabases(top, []string{name}) {
		if _, err := r.a.SetRole(ctx, database, true); err != nil {
			return err
		}
	}
	return nil
}

// await reads a cluster's namespaces until a condition holds for all. what describes that of their partitions.
func await(ctx context.Context, c links.End, names []string, holds func(*primacy.Side) bool, what string,
) (map[string]*primacy.Side, error) {
	for began := time.Now(); ; {
		all, err := c.Sides(ctx, names, 0)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(names, func(name string) bool { return !holds(all[name]) })
		if i < 0 {
			return all, nil
		}
		if time.Since(began) > leadersWithin {
			return nil, failure.New(failure.Unavailable, "check that a majority of each one's nodes runs",
				"not all partitions of namespace %s %s in %s", names[i], what, c.ID)
		}
		if err := wait.For(ctx, poll); err != nil {
			return nil, err
		}
	}
}
