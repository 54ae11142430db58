package diff

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

const (
	// pause is the time between two looks at keys whose changes are on their way.
	pause = 100 * time.Millisecond
	// busyAfter is how long a key is looked at in the hope that nobody writes it.
	busyAfter = 3 * time.Second
	// elementsAtOnce bounds the elements that are compared at the same time. A collection counts as
	// elementsAtLeast or more.
	elementsAtOnce, elementsAtLeast = 1 << 20, 1 << 10
)

// suspect is a key that differed when it was read.
type suspect struct {
	key   []byte
	since time.Time
	was   [2]contents.State // when it was read first
	// unsent tells for each side whether changes from there stand still on their way.
	unsent [2]bool
	// Of a busy collection: ask wants a comparison of its elements, elements has those that differed
	// in the first one, and marked says that was has been read after it.
	ask, marked bool
	elements    map[uint64]pair
}

type verdict uint8

const (
	open    verdict = iota // its changes are on their way
	same                   // no difference
	differs                // a difference
	busy                   // it is written all the time
)

// confirm reads keys again until it is certain which of them differ, and reports those. With onlyChanged,
// it leaves out the keys that weren't changed after Options.Since.
func (r *run) confirm(ctx context.Context, keys [][]byte, onlyChanged bool) error {
	found := map[string]*Difference{}
	suspects := map[string]*suspect{}
	for left := keys; len(left) > 0; {
		if err := r.ways.look(ctx); err != nil {
			return err
		}
		states, err := r.states(ctx, left)
		if err != nil {
			return err
		}
		if onlyChanged && !r.allChanged(&states) {
			if left, err = r.changed(ctx, left); err != nil {
				return err
			}
			onlyChanged = false
			continue // the states must be read after the last look at the streams
		}
		onlyChanged = false
		verdicts, err := r.judgeAll(ctx, left, states, suspects)
		if err != nil {
			return err
		}
		var again [][]byte
		for i, key := range left {
			switch verdicts[i] {
			case open:
				again = append(again, key)
			case differs:
				found[string(key)] = &Difference{
					Key: key, Database: r.Database, A: states[0][i], B: states[1][i],
					Unsent: suspects[string(key)].unsent,
				}
			case busy:
				if err := r.busy(key); err != nil {
					return err
				}
			}
		}
		if left = again; len(left) > 0 {
			if err := wait.For(ctx, pause); err != nil {
				return err
			}
		}
	}
	var all []*Difference
	for _, key := range keys {
		if d := found[string(key)]; d != nil {
			all = append(all, d)
		}
	}
	return r.report(ctx, all)
}

// judgeAll returns a verdict for each key, and adds new ones to suspects. It compares the elements of
// busy collections in parallel.
func (r *run) judgeAll(ctx context.Context, keys [][]byte, states [2][]contents.State, suspects map[string]*suspect,
) ([]verdict, error) {
	verdicts := make([]verdict, len(keys))
	group, ctx := errgroup.WithContext(ctx)
	room := semaphore.NewWeighted(elementsAtOnce)
	for i, key := range keys {
		now := [2]contents.State{states[0][i], states[1][i]}
		s := suspects[string(key)]
		if s == nil {
			s = &suspect{key: key, since: time.Now(), was: now}
			suspects[string(key)] = s
		}
		if verdicts[i] = r.judge(s, &now); !s.ask {
			continue
		}
		size := int64(min(max(now[0].Count, now[1].Count, elementsAtLeast), elementsAtOnce))
		if err := room.Acquire(ctx, size); err != nil {
			return nil, cmp.Or(group.Wait(), err)
		}
		group.Go(func() (err error) {
			defer room.Release(size)
			verdicts[i], err = r.compareElements(ctx, s)
			return err
		})
	}
	return verdicts, group.Wait()
}

func (r *run) busy(key []byte) error {
	if r.result.Busy++; r.Busy == nil {
		return nil
	}
	return r.Busy(key)
}

func (r *run) report(ctx context.Context, all []*Difference) error {
	if r.Details {
		if err := r.annotate(ctx, all); err != nil {
			return err
		}
	}
	for _, d := range all {
		if err := r.Found(d); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) states(ctx context.Context, keys [][]byte) (states [2][]contents.State, err error) {
	err = r.settled(func() error {
		return r.both(ctx, func(ctx context.Context, s contents.Side, i int) (err error) {
			states[i], err = s.States(ctx, r.scope, keys, preview)
			return err
		})
	})
	return states, err
}

// judge decides about a key that was read after the last look at the streams. If all its writes had
// arrived on both sides by then, its two states belong to the same moment.
func (r *run) judge(s *suspect, now *[2]contents.State) verdict {
	if alike(&now[0], &now[1]) {
		return same
	}
	waits := false
	s.unsent = [2]bool{}
	for i := range now {
		for _, v := range versions(&now[i]) {
			arrived, stuck := r.ways.arrived(s.key, v)
			waits = waits || !arrived && !stuck
			if stuck {
				s.unsent[r.ways.from(v, i)] = true
			}
		}
	}
	if !waits {
		return differs
	}
	if time.Since(s.since) < busyAfter {
		return open
	}
	if inElements(now) {
		switch {
		case s.elements == nil:
			s.ask = true
		case !s.marked:
			s.was, s.marked = *now, true
		default:
			s.ask = r.arrivedFirst(s)
		}
		return open
	}
	if !r.arrivedFirst(s) {
		return open
	}
	if behind(&now[1], &s.was[0]) || behind(&now[0], &s.was[1]) {
		return differs // a side doesn't follow
	}
	return busy
}

// alike reports whether a key is equal on both sides, or one write has removed it on both. The tombstones may then
// differ in their floors: one side may have held back an earlier DEL of a list. No client sees that, and nothing
// repairs it.
func alike(a, b *contents.State) bool {
	return a.Digest == b.Digest ||
		!a.Exists() && !b.Exists() && a.Version.Time != 0 && a.Version == b.Version && a.Newest() == b.Newest()
}

// versions returns the versions of all writes that a state results from. A change of the expiry
// leaves the key's own version as it is.
func versions(s *contents.State) [3]contents.Version {
	return [...]contents.Version{s.Version, s.Floor, s.Expiry}
}

// behind reports whether a side lacks a write that the other side had earlier.
func behind(now, other *contents.State) bool {
	return other.Version.Later(now.Version) || other.Newest().Later(now.Newest())
}

// arrivedFirst reports whether the writes that were there when the key was read first have arrived.
func (r *run) arrivedFirst(s *suspect) bool {
	for i := range s.was {
		for _, v := range versions(&s.was[i]) {
			if arrived, _ := r.ways.arrived(s.key, v); !arrived {
				return false
			}
		}
	}
	return true
}
