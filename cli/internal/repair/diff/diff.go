// Package diff finds the keys that differ between two clusters while clients write to them.
//
// Model. The keys are compared in ranges, in byte order. Both sides divide the keys of a range into
// buckets by hash, and return a digest for each bucket. Only the keys of buckets with different
// digests are looked at one by one. Such a key counts as different if its latest writes on both
// sides had already reached the other side before it was read. Otherwise it is read again.
//
// Invariants:
//
//  1. A key that differs from before the comparison until its end is reported once, as a difference
//     or as busy. A key that both sides lose by expiry within seconds counts as absent.
//  2. A key whose changes are still on their way isn't reported, unless they stand still.
//  3. Keys are reported in byte order, and Options.Through comes after all keys below it.
//
// Cost: both clusters read their rows once. The network carries half a byte a key, and some KiB for
// each difference. Memory is bounded by the keys of one range.
package diff

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cluster/store"
)

// Options say what to compare.
type Options struct {
	A, B contents.Side
	// Database is the number that differences get.
	Database int
	// From and To bound the keys: From ≤ key < To. A nil To is above all keys.
	From, To []byte
	// Since (ns) compares only keys that were changed later on either side; 0 compares all.
	Since int64
	// InFull, if it isn't nil, selects keys that are compared despite Since.
	InFull func(key []byte) bool
	// Content compares only contents and expiries. Otherwise versions and deletions count too, unless
	// a side isn't a running cluster.
	Content bool
	// Expired also compares the keys that have expired and are still stored.
	Expired bool
	// Keys is how many keys of each partition are compared at once (by the number of partitions).
	Keys uint32
	// Patience is how long changes may stand still on their way before they count as missing (12 s).
	Patience time.Duration
	// Details looks up the positions of the last writes, and recorded conflicts.
	Details bool
	// Found gets each difference. An error ends the comparison.
	Found func(*Difference) error
	// Busy, if it isn't nil, gets each key that Result.Busy counts.
	Busy func(key []byte) error
	// Unequal, if it isn't nil, gets the keys that were unequal when Run read them, instead of Found.
	// The changes of most of them are on their way. It ignores Since.
	Unequal func(keys [][]byte) error
	// Through is called after all keys below key were compared; nil is the end.
	Through func(key []byte) error
}

// Difference is a key that differs.
type Difference struct {
	Key      []byte
	Database int
	A, B     contents.State
	// Unsent tells for A and B whether its last write hasn't reached the other side, and nothing has
	// come from there for a while.
	Unsent [2]bool
	// Conflict says whether a cluster has recorded a conflict about the key: "conflict", "diverged" or
	// "".
	Conflict string
}

// Result sums up a comparison.
type Result struct {
	// Busy is the number of keys that were written all the time, so that their last writes couldn't
	// be compared.
	Busy uint64
}

const (
	// preview is the size of the content that is shown.
	preview = 64
	// perBucket is the mean number of a partition's keys in a bucket.
	perBucket = 32
	// margin is added to the present to decide which keys have expired. A cluster may have removed
	// them already.
	margin = 5 * time.Second
	// patience is longer than the time between two signs of life of an idle syncer.
	patience = 12 * time.Second
)

type run struct {
	Options
	count  uint32 // keys of a partition in a range
	scope  contents.Scope
	result Result
	ways   *ways
}

func newRun(ctx context.Context, o Options) (r *run, err error) {
	o.Patience = cmp.Or(o.Patience, patience)
	r = &run{Options: o, count: cmp.Or(o.Keys, rangeOf(o.A.Partitions(), o.B.Partitions()))}
	if r.ways, err = findWays(ctx, o.A, o.B, o.Patience); err != nil {
		return nil, err
	}
	r.scope.Watermark = r.ways.watermark
	if o.Content || r.ways.live[0] == nil || r.ways.live[1] == nil {
		r.scope.Content, r.scope.Watermark = true, math.MaxInt64
	}
	return r, nil
}

// Keys compares single keys, again and again. It remembers which changes stand still, and waits only
// once for them. It is for one goroutine.
type Keys struct{ run *run }

// NewKeys returns a Keys. Of the options, it uses the sides, Content, Patience, Details and Busy.
func NewKeys(ctx context.Context, o Options) (*Keys, error) {
	r, err := newRun(ctx, o)
	return &Keys{r}, err
}

// Compare calls found with each of the keys that differs. They must be in byte order.
func (k *Keys) Compare(ctx context.Context, keys [][]byte, found func(*Difference) error) error {
	k.run.Found = found
	return k.run.confirm(ctx, keys, false)
}

// Run compares the two sides.
func Run(ctx context.Context, o Options) (*Result, error) {
	r, err := newRun(ctx, o)
	if err != nil {
		return nil, err
	}
	next, err := r.first(ctx)
	if err != nil {
		return nil, err
	}
	for from := o.From; ; {
		to := lower(next, o.To)
		r.scope.From, r.scope.To = from, to
		if next, err = r.window(ctx); err != nil {
			return nil, err
		}
		if err := r.ways.samePartitions(ctx); err != nil {
			return nil, err
		}
		if o.Through != nil {
			if err := o.Through(to); err != nil {
				return nil, err
			}
		}
		if to == nil || bytes.Equal(to, o.To) {
			return &r.result, nil
		}
		from = to
	}
}

// rangeOf returns how many keys of a partition a range has. All partitions together have about
// 100,000, so that the memory doesn't grow with the number of partitions.
func rangeOf(partitions ...int) uint32 {
	return uint32(min(max(1<<17/slices.Max(partitions), 1<<9), 1<<14))
}

// lower returns the lower of two upper bounds, where nil is above all keys.
func lower(a, b []byte) []byte {
	if a == nil || b != nil && bytes.Compare(b, a) < 0 {
		return b
	}
	return a
}

// both calls f for both sides at the same time.
func (r *run) both(ctx context.Context, f func(context.Context, contents.Side, int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for i, s := range []contents.Side{r.A, r.B} {
		group.Go(func() error { return f(ctx, s, i) })
	}
	return group.Wait()
}

func (r *run) first(ctx context.Context) ([]byte, error) {
	var ahead [2][]byte
	err := r.both(ctx, func(ctx context.Context, s contents.Side, i int) (err error) {
		ahead[i], err = s.Ahead(ctx, r.From, r.count)
		return err
	})
	return lower(ahead[0], ahead[1]), err
}

// settled calls f until no watermark has passed the one that f compares with.
func (r *run) settled(f func() error) error {
	for {
		if !r.Expired {
			r.scope.Wall = time.Now().Add(margin).UnixMilli()
		}
		err := f()
		passed, ok := errors.AsType[*contents.WatermarkError](err)
		if !ok {
			return err
		}
		r.scope.Watermark = max(r.scope.Watermark, passed.Own)
	}
}

// window compares the range in scope. It returns the end of the next one.
func (r *run) window(ctx context.Context) ([]byte, error) {
	buckets := max(r.count/perBucket, 1)
	var sums [2][]store.Sum
	var ahead [2][]byte
	err := r.settled(func() error {
		return r.both(ctx, func(ctx context.Context, s contents.Side, i int) (err error) {
			sums[i], ahead[i], err = s.Digests(ctx, r.scope, buckets, r.count)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	var differ []uint32
	for i := range buckets {
		if sums[0][i] != sums[1][i] {
			differ = append(differ, i)
		}
	}
	next := lower(ahead[0], ahead[1])
	if len(differ) == 0 {
		return next, nil
	}
	keys, err := r.list(ctx, buckets, differ)
	if err != nil || len(keys) == 0 {
		return next, err
	}
	if r.Unequal != nil {
		return next, r.Unequal(keys)
	}
	return next, r.confirm(ctx, keys, r.Since > 0)
}

// list returns the keys with different digests in some buckets, in byte order.
func (r *run) list(ctx context.Context, buckets uint32, wanted []uint32) ([][]byte, error) {
	var all [2]map[string]store.Sum
	err := r.both(ctx, func(ctx context.Context, s contents.Side, i int) (err error) {
		all[i], err = s.List(ctx, r.scope, buckets, wanted)
		return err
	})
	var keys [][]byte
	for key, sum := range all[0] {
		if all[1][key] != sum {
			keys = append(keys, []byte(key))
		}
	}
	for key := range all[1] {
		if _, ok := all[0][key]; !ok {
			keys = append(keys, []byte(key))
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys, err
}
