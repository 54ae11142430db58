package failback

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/forecast"
)

// An expiry is the only unsent write that can undo a later one. If it has passed, a client may write the key in B a
// moment before the link delivers, and that write vanishes. So failback deletes such keys itself. The deletion is
// later than the expiry, and makes it void.

// deadlines are effects whose expiry has yet to pass, the earliest first.
type deadlines []*forecast.Effect

// add adds the effects whose expiry isn't before now (ms).
func (d *deadlines) add(all []*forecast.Effect, now int64) {
	known := len(*d)
	for _, e := range all {
		if e.Deadline >= now {
			*d = append(*d, e)
		}
	}
	if len(*d) > known {
		slices.SortFunc(*d, func(a, b *forecast.Effect) int { return cmp.Compare(a.Deadline, b.Deadline) })
	}
}

// passed removes and returns the keys whose expiry has passed.
func (d *deadlines) passed() (keys [][]byte) {
	for now := time.Now().UnixMilli(); len(*d) > 0 && (*d)[0].Deadline < now; *d = (*d)[1:] {
		keys = append(keys, (*d)[0].Key)
	}
	return keys
}

// expire saves and deletes some keys in B. It leaves and returns those that were written since their forecast, or
// that are too large.
func (d *delivery) expire(ctx context.Context, all []*forecast.Effect) (left [][]byte, err error) {
	if len(all) == 0 {
		return nil, nil
	}
	err = d.files.withUndo(ctx, d.run, d.database, undoSuffix, func(undo *apply.Undo) error {
		for some := range slices.Chunk(all, apply.GroupKeys) {
			keys := keysOf(some, func(*forecast.Effect) bool { return true })
			err := apply.Batches(ctx, keys, d.Redis[sideB:], func(from, to int) error {
				more, err := d.expireBatch(ctx, undo, some[from:to], keys[from:to])
				left = append(left, more...)
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return left, err
}

// expireBatch reads the contents before the versions. So a key that has the forecast's version had its content too.
func (d *delivery) expireBatch(ctx context.Context, undo *apply.Undo, all []*forecast.Effect, keys [][]byte,
) (left [][]byte, err error) {
	has, err := apply.Read(ctx, d.Redis[sideB], keys...)
	if err != nil {
		return nil, err
	}
	is, err := d.B.States(ctx, contents.Scope{Watermark: math.MaxInt64}, keys, 0)
	if err != nil {
		return nil, err
	}
	var changes []*apply.Change
	for i, e := range all {
		if has[i].TooLarge || has[i].Dump != nil && is[i].Newest().Time > e.Read {
			left = append(left, e.Key)
			continue
		}
		change := new(apply.Content).Replace(e.Key, has[i])
		if changes = append(changes, change); has[i].Dump == nil {
			change.Lost = nil
		}
	}
	err = apply.Write(ctx, d.Redis[sideB], undo, changes...)
	for _, c := range changes {
		if c.Err != nil {
			left = append(left, c.Key)
		}
	}
	return left, err
}
