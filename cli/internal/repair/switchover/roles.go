package switchover

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// cluster answers the calls of a planned switch: a client.Cluster, or its stand-in while the state file has
// the records.
type cluster interface {
	Sides(ctx context.Context, names []string, within time.Duration) (map[string]*primacy.Side, error)
	Switch(ctx context.Context, asks map[string]nodeapi.Switch) (map[string]nodeapi.Switched, error)
}

// followWithin is how long partitions may lack a leader, or lag behind their record.
const followWithin = 15 * time.Second

// errOvertaken means that the clusters aren't where the run has left them.
var errOvertaken = errors.New("someone else has changed the roles meanwhile")

// roles is a planned switch's view of both clusters. It sends the calls that primaries.Next derives from it.
type roles struct {
	flags    string // see Options.flags
	link     links.Link
	from, to cluster
	names    []string // the namespaces, without their databases
	// a and b are the last answers of From and To. silent is the reason why To has given none.
	a, b   sides
	silent error

	intent primaries.Intent
	// others and feeds complete the intent, by namespace.
	others map[string][]primacy.Peer
	feeds  map[string][]primacy.Feed
}

// read reads both clusters. If only To fails, it sets silent.
func (r *roles) read(ctx context.Context) error {
	var a, b sides
	err := together(ctx, func(ctx context.Context) (err error) {
		a, err = r.from.Sides(ctx, r.names, 0)
		return err
	}, func(ctx context.Context) error {
		b, r.silent = r.to.Sides(ctx, r.names, 0)
		return nil
	})
	if err != nil {
		return err
	}
	if r.a, r.b = a, b; r.silent != nil {
		r.b = sides{}
		for _, name := range r.names {
			r.b[name] = &primacy.Side{Cluster: r.link.To.ID}
		}
	}
	return nil
}

func (r *roles) next(name string) primaries.Step {
	in := r.intent
	in.Others, in.Feeds = r.others[name], r.feeds[name]
	return primaries.Next(r.a[name], r.b[name], in)
}

// due returns those of some namespaces whose next step is one of the actions.
func (r *roles) due(names []string, actions ...primaries.Action) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !slices.Contains(actions, r.next(name).Action)
	})
}

// settle reads the clusters again while a namespace has to wait.
func (r *roles) settle(ctx context.Context, names []string) error {
	for began := time.Now(); len(r.due(names, primaries.Wait)) > 0; {
		if r.silent != nil {
			return r.silent
		}
		if time.Since(began) > followWithin {
			return r.leaderless(r.due(names, primaries.Wait)[0])
		}
		if err := wait.For(ctx, poll); err != nil {
			return err
		}
		if err := r.read(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *roles) leaderless(name string) error {
	side, action := r.b[name], "check that a majority of each one's nodes runs"
	if !r.a[name].Agreed() || side.Agreed() {
		side = r.a[name]
		action += fmt.Sprintf(". If they stay down: zankv-repair failover --to %s --from-nodes %s%s", r.link.To,
			r.link.From, r.flags)
	}
	var ids []string
	for _, p := range side.Partitions {
		if p.Error != "" || p.Revision < side.Ordered {
			ids = append(ids, fmt.Sprintf("%s-%d", p.Namespace, p.Number))
		}
	}
	return failure.New(failure.Refused, action, "cluster %s: partitions without a leader: %s",
		side.Cluster, strings.Join(ids, ", "))
}

// reach returns nil if the namespaces have come to an action, or beyond.
func (r *roles) reach(ctx context.Context, names []string, action primaries.Action) error {
	if err := r.settle(ctx, names); err != nil {
		return err
	}
	for _, name := range names {
		switch s := r.next(name); {
		case s.Action == primaries.Refuse:
			return failure.New(failure.Refused, "", "namespace %s: %w", name, s.Err)
		case s.Action < action:
			return errOvertaken
		}
	}
	return nil
}

// send sends the calls of the namespaces whose next step is the action, in one request. If a call doesn't
// succeed, it may have taken effect earlier, so send reads the clusters again. The caller looks at the result.
func (r *roles) send(ctx context.Context, names []string, action primaries.Action) (lag primacy.Lag, err error) {
	asks, at, view := map[string]nodeapi.Switch{}, r.from, r.a
	if action == primaries.Accept {
		at, view = r.to, r.b
	}
	for _, name := range r.due(names, action) {
		asks[name] = nodeapi.Switch{Call: r.next(name).Call}
	}
	if len(asks) == 0 {
		return lag, nil
	}
	answers, err := at.Switch(ctx, asks)
	if err != nil {
		return lag, err
	}
	var failed error
	again := false
	for name, a := range answers {
		lag.Add(a.Lag)
		switch {
		case a.Refusal != nil && a.Refusal.Cause == primacy.Unsafe:
			failed = failure.New(failure.Refused, "", "namespace %s: %w", name, a.Refusal)
		case a.Error != "":
			failed = failure.New(failure.Unavailable, "", "namespace %s in %s: %s", name, view[name].Cluster, a.Error)
		case a.Refusal != nil:
			again = true
		default:
			view[name] = &a.Side
		}
	}
	if again && failed == nil {
		failed = r.read(ctx)
	}
	return lag, failed
}

// pass sends calls until no namespace's next step is the action. It gives up when they make no progress.
func (r *roles) pass(ctx context.Context, names []string, action primaries.Action) error {
	least := uint64(math.MaxUint64)
	for moved := time.Now(); ; {
		lag, err := r.send(ctx, names, action)
		if err != nil || len(r.due(names, action)) == 0 {
			return err
		}
		if lag.Entries < least {
			least, moved = lag.Entries, time.Now()
		} else if time.Since(moved) > stall {
			return stalled(r.link, lag)
		}
		if err := wait.For(ctx, poll); err != nil {
			return err
		}
	}
}

// await waits for up to a second until To covers the ends of the namespaces that are to be committed.
func (r *roles) await(ctx context.Context, names []string) (lag primacy.Lag, err error) {
	if err := r.reach(ctx, names, primaries.Commit); err != nil {
		return lag, err
	}
	asks := map[string]nodeapi.Switch{}
	for _, name := range r.due(names, primaries.Commit) {
		asks[name] = nodeapi.Switch{Await: r.a[name].Ends()}
	}
	if len(asks) == 0 {
		return lag, nil
	}
	answers, err := r.to.Switch(ctx, asks)
	for name, a := range answers {
		if a.Refusal != nil {
			return lag, failure.New(failure.Refused, "", "namespace %s: %w", name, a.Refusal)
		}
		if a.Error != "" {
			return lag, failure.New(failure.Unavailable, "", "namespace %s in %s: %s", name, r.link.To.ID, a.Error)
		}
		r.b[name] = &a.Side
		lag.Add(a.Lag)
	}
	if err == nil && !lag.Covered() { // From may have died, or another run may have undone the switch
		err = r.read(ctx)
	}
	return lag, err
}

// unopened returns a check that To hasn't been opened for some namespaces since its last answer.
func (r *roles) unopened(names []string) func(context.Context) error {
	before := r.b.only(names)
	return func(ctx context.Context) error {
		now, err := r.to.Sides(ctx, names, 0)
		for name, side := range now {
			if err == nil && (side.State == "" || side.Generation != before[name].Generation) {
				return errOvertaken
			}
		}
		return err
	}
}

// committed returns the id of a switch that has committed a namespace and isn't finished, or "".
func (r *roles) committed() string {
	for _, name := range r.names {
		if s := r.a[name].Switch; s != nil && s.Grant != nil && s.To.Cluster == r.link.To.ID {
			open := func(a *primacy.Side) bool { return a.State == primacy.Leaving && a.Switch.ID == s.ID }
			if r.a.some(open) {
				return s.ID
			}
		}
	}
	return ""
}
