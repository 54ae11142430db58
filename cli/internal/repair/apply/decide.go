package apply

import (
	"context"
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
	// since is set for the lines that NeedsSince selects, if the log shows it.
	since *Since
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

// recall sets since. It follows look, so that the log has every change that the contents show.
func (r *run) recall(ctx context.Context, lines []*Outcome, now []sight) error {
	if r.Since == nil || r.Through != 0 { // the plan's positions are those of A
		return nil
	}
	var keys [][]byte
	var sights []*sight
	for i, o := range lines {
		if NeedsSince(o.Entry) {
			keys, sights = append(keys, o.Entry.Key), append(sights, &now[i])
		}
	}
	all, err := r.Since(ctx, lines[0].Entry.Database, r.sides.A, keys)
	for i, since := range all {
		sights[i].since = since
	}
	return err
}

// decide returns the changes that carry out a line, in order. It fills in the outcome.
func (r *run) decide(o *Outcome, now *sight) []*Change {
	e, old := o.Entry, now.has[r.Through]
	o.Same = r.sides.B != nil && now.has[0].Equal(&now.has[1])
	o.Left, o.yielded = "", yielded{}
	switch winner := r.winner(e); {
	case old.TooLarge || e.Choice != plan.Put && now.has[1-r.Through].TooLarge:
		o.Left = Oversized
	case o.written || winner == r.Through:
		if change := r.keep(o, now); change != nil {
			return []*Change{change}
		}
	case e.Choice == plan.Put:
		return put(o, old, now.since)
	case r.Undo.wrote(e.Key, &old): // an earlier run wrote it, and it only has to reach the other cluster
		o.written = true
	case r.Force || now.is[0].Present() == e.A && now.is[1].Present() == e.B:
		change := now.has[winner].Replace(e.Key, old)
		if o.Same {
			change.Lost = nil
		}
		return []*Change{change}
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

// put carries out a line that has its content.
func put(o *Outcome, old Content, since *Since) []*Change {
	if p := o.Entry.Patch; p != nil {
		return merge(o, p, &old, since)
	}
	wanted := Content{Dump: o.Entry.Dump, ExpireAt: o.Entry.ExpireAt}
	switch sum := old.Sum(); {
	case sum == wanted.Sum():
		o.Equal = true
	case o.Entry.Sum == unknownSum:
		o.Left = "the write that it undoes was interrupted, or merged by a link; " +
			"to replace the present content, edit the line to if=" + sum
	case since != nil && (old.Dump != nil || since.Replaced || len(since.Removed) > 0):
		// The key was absent in the plan, and clients have written it since.
		if p := creation(&wanted); p != nil {
			return merge(o, p, &old, since)
		}
		o.Left = ErrChanged.Error()
	case sum != o.Entry.Sum:
		o.Left = ErrChanged.Error()
	default:
		return []*Change{wanted.Replace(o.Entry.Key, old)}
	}
	return nil
}
