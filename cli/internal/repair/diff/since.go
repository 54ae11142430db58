package diff

import (
	"context"
	"math"

	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// allChanged reports whether the states of some keys show a change after Options.Since for each. That spares
// reading them for changed.
func (r *run) allChanged(states *[2][]contents.State) bool {
	for n := range states[0] {
		if max(states[0][n].Newest().Time, states[1][n].Newest().Time) <= r.Since {
			return false
		}
	}
	return true
}

// changed returns those of the keys that may have been changed after Options.Since, on either side.
//
// The sides can't select these keys while they compute digests. If a key was removed or has expired
// on one side, that side has no digest of it, and the other side would leave out its older version.
func (r *run) changed(ctx context.Context, keys [][]byte) (changed [][]byte, err error) {
	var states [2][]contents.State
	withExpired := contents.Scope{Watermark: math.MaxInt64, Wall: 1, Content: true}
	err = r.both(ctx, func(ctx context.Context, s contents.Side, i int) (err error) {
		states[i], err = s.States(ctx, withExpired, keys, 0)
		return err
	})
	if err == nil {
		err = r.ways.look(ctx) // after the states, so that the watermarks cover all that was forgotten
	}
	if err != nil {
		return nil, err
	}
	for n, key := range keys {
		if r.InFull != nil && r.InFull(key) ||
			max(r.lastChange(0, key, &states[0][n]), r.lastChange(1, key, &states[1][n])) > r.Since {
			changed = append(changed, key)
		}
	}
	return changed, nil
}

// lastChange returns the latest time (ns) at which a side may have changed a key in a way that the
// other side lacks.
func (r *run) lastChange(side int, key []byte, s *contents.State) int64 {
	if at := s.Newest().Time; at != 0 {
		return at
	}
	if stored, ok := [...]contents.Side{r.A, r.B}[side].(*contents.Stored); ok {
		return stored.Until()
	}
	own, other := r.ways.reach[side], r.ways.reach[1-side]
	if own == nil {
		return 0
	}
	if other != nil {
		if stream, ok := other.Of(key, r.ways.ids[side]); ok && other.Times[stream] >= own.Forgotten(key) {
			return 0 // every removal that the side has forgotten has reached the other one
		}
	}
	return own.Forgotten(key)
}
