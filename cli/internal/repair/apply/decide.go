package apply

import (
	"context"
	"fmt"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// sight is a key as both clusters have it. Without a second cluster, its half is empty.
type sight struct {
	has [2]Content
	is  [2]contents.State
}

// look reads keys in two round trips. The contents are read first. So if the versions are then still those of the
// plan, the contents are those that the plan was made for.
func (s *Sides) look(ctx context.Context, keys [][]byte) ([]sight, error) {
	all := make([]sight, len(keys))
	group, ctx := errgroup.WithContext(ctx)
	for side, live := range s.live() {
		if live == nil {
			continue
		}
		group.Go(func() error {
			has, err := Read(ctx, s.Redis[side], keys...)
			if err != nil {
				return err
			}
			is, err := live.States(ctx, contents.Scope{Watermark: math.MaxInt64, Wall: time.Now().UnixMilli()}, keys, 0)
			for i := range is {
				all[i].has[side], all[i].is[side] = has[i], is[i]
			}
			return err
		})
	}
	return all, group.Wait()
}

// decide returns the change that carries out a line, or nil. It fills in the outcome.
func (r *run) decide(o *Outcome, now *sight) *Change {
	e, old := o.Entry, now.has[r.Through]
	o.Same = r.sides.B != nil && now.has[0].Equal(&now.has[1])
	switch winner := r.winner(e); {
	case old.TooLarge || e.Choice != plan.Put && now.has[1-r.Through].TooLarge:
		o.Left = Oversized
	case o.written || winner == r.Through:
		return r.keep(o, now)
	case e.Choice == plan.Put:
		return put(o, old)
	case r.Undo.wrote(e.Key, &old): // an earlier run wrote it, and it only has to reach the other cluster
		o.written = true
	case r.Force || now.is[0].Present() == e.A && now.is[1].Present() == e.B:
		change := now.has[winner].Replace(e.Key, old)
		if o.Same {
			change.Lost = nil
		}
		return change
	default:
		o.Left = ErrChanged.Error()
	}
	return nil
}

// winner returns the index of the cluster whose content a line takes, or -1.
func (*run) winner(e *plan.Entry) int {
	switch e.Choice {
	case plan.TakeA:
		return 0
	case plan.TakeB:
		return 1
	}
	return -1
}

// keep gives both clusters the content of the one that gets the writes, whatever its clients write. Their
// writes may have reached the loser, too. Only a write that the loser has from elsewhere wasn't in the plan.
func (r *run) keep(o *Outcome, now *sight) *Change {
	e, loser := o.Entry, 1-r.Through
	change := now.has[r.Through].Keep(e.Key)
	if r.sides.B == nil || o.Same {
		return change
	}
	is, planned := &now.is[loser], [2]contents.Version{e.A, e.B}[loser]
	followed := is.Newest().Cluster == r.sides.live()[r.Through].Cluster()
	if is.Present() != planned && is.Newest() != planned && !followed && !r.Force && e.Choice != plan.Put {
		o.Left = ErrChanged.Error()
		return nil
	}
	if !followed || !r.Undo.has(e.Key) { // otherwise it is a copy of the winner, and the loser is saved
		change.Lost = &now.has[loser]
	}
	return change
}

// patch carries out a line that changes some registers.
func patch(o *Outcome, p *plan.Patch, old Content) *Change {
	rest, created := old.remainder(p)
	switch {
	case rest == nil:
		o.Left = ErrChanged.Error()
		return nil
	case created > 0:
		o.Left = fmt.Sprintf("%v in %d of these elements; the others are written", ErrChanged, created)
	}
	if rest.Expiry == nil && len(rest.Elements) == 0 {
		o.Equal = created == 0
		return nil
	}
	return patchChange(o.Entry.Key, rest)
}

// put carries out a line that has its content.
func put(o *Outcome, old Content) *Change {
	if p := o.Entry.Patch; p != nil {
		return patch(o, p, old)
	}
	wanted := Content{Dump: o.Entry.Dump, ExpireAt: o.Entry.ExpireAt}
	switch sum := old.Sum(); {
	case sum == wanted.Sum():
		o.Equal = true
	case o.Entry.Sum == unknownSum:
		o.Left = "the write that it undoes was interrupted, or merged by a link; " +
			"to replace the present content, edit the line to if=" + sum
	case sum != o.Entry.Sum:
		o.Left = ErrChanged.Error()
	default:
		return wanted.Replace(o.Entry.Key, old)
	}
	return nil
}
