package diff

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

const (
	// batch is how many changed keys are compared at once.
	batch = 1 << 14
	// maxUnequal limits the keys whose changes are on their way.
	maxUnequal = 1 << 18
	// nextEvery is how often All reads the logs, so that they needn't be kept for long.
	nextEvery = 5 * time.Second
	// far is the round-trip time from which it pays to connect to all logs in advance.
	far = 20 * time.Millisecond
)

// Recheck finds out whether two clusters are equal at the moment when nobody writes to them, in a
// time that depends on the latest writes and not on the amount of data.
//
// All compares all keys while clients write. Each call of Next reads from both logs which keys changed
// since the call before, and compares only those. When writes are stopped, one more call tells whether
// the clusters are equal.
//
// Invariants:
//
//  1. A key that neither differs nor is in Unequal was equal after its last change before the
//     positions from which Next goes on.
//  2. A key that was unequal is compared again by each call of Next, until it is equal.
//
// A Recheck is for one goroutine. Memory is bounded by the keys that are unequal at a time, of which
// there are at most maxUnequal.
type Recheck struct {
	sides [2]*contents.Live
	logs  [2][]place
	// unequal has the keys that were unequal when they were compared last, and since when they haven't
	// changed.
	unequal  map[string]time.Time
	compared int // since the last call of Compare
	// life is the time until Close, or until a call was interrupted.
	life context.Context
	stop context.CancelFunc
}

// NewRecheck returns a Recheck of two clusters. Close it after use. It fails with failure.NotSupported
// if a node runs a version that can't compare contents.
func NewRecheck(ctx context.Context, a, b *contents.Live) (*Recheck, error) {
	for _, side := range []*contents.Live{a, b} {
		if _, err := side.Keys(ctx); err != nil {
			return nil, err
		}
	}
	c := &Recheck{sides: [2]*contents.Live{a, b}, unequal: map[string]time.Time{}}
	c.life, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	return c, nil
}

// Close ends the connections to the logs.
func (c *Recheck) Close() {
	c.stop()
	c.close()
}

// All compares all keys. It calls progress with the part of the keys that is compared, from 0 to 1.
func (c *Recheck) All(ctx context.Context, progress func(float64)) error {
	c.close()
	// The positions come first: a key that changes while it is compared is compared again by Next.
	began := time.Now()
	ends, err := c.look(ctx, true)
	if err != nil {
		return err
	}
	if clear(c.unequal); time.Since(began) > far { // a partition's first change may come while clients wait
		if err := c.read(ctx, ends, true, c.changed(ctx)); err != nil {
			return err
		}
	}
	keys, err := c.sides[0].Keys(ctx)
	if err != nil {
		return err
	}
	ranges, through, last := Ranges(c.sides[0], c.sides[1], keys), 0, time.Now()
	o := Options{A: c.sides[0], B: c.sides[1], Unequal: func(keys [][]byte) error {
		for _, key := range keys {
			c.unequal[string(key)] = time.Now()
		}
		return c.limit()
	}, Through: func([]byte) error {
		through++
		progress(min(float64(through)/float64(ranges), 1))
		if time.Since(last) < nextEvery {
			return nil
		}
		last = time.Now()
		_, err := c.Next(ctx)
		return err
	}}
	_, err = Run(ctx, o)
	return err
}

// Next compares the keys that changed since the last call, and those in Unequal. It returns their
// number. After an error the Recheck can't be used.
func (c *Recheck) Next(ctx context.Context) (compared int, err error) {
	if err := c.Gather(ctx); err != nil {
		return 0, err
	}
	return c.Compare(ctx)
}

// Gather is the first half of Next: it reads from the logs which keys have changed. Until Compare, they count
// as unequal.
func (c *Recheck) Gather(ctx context.Context) error {
	ends, err := c.look(ctx, false)
	if err != nil {
		return err
	}
	return c.read(ctx, ends, false, c.changed(ctx))
}

// changed returns a function that adds a key to unequal. It compares them whenever a batch has come together.
func (c *Recheck) changed(ctx context.Context) func(key string) error {
	full := len(c.unequal) + batch
	return func(key string) error {
		if c.unequal[key] = time.Now(); len(c.unequal) < full {
			return nil
		}
		err := c.compare(ctx)
		full = len(c.unequal) + batch
		return err
	}
}

// Compare is the second half of Next. It takes one round trip.
func (c *Recheck) Compare(ctx context.Context) (compared int, err error) {
	err = c.compare(ctx)
	compared, c.compared = c.compared, 0
	return compared, err
}

// Unequal returns the keys that were unequal when they were compared last, in byte order. It leaves
// out those that changed a shorter time ago than unchanged.
func (c *Recheck) Unequal(unchanged time.Duration) [][]byte {
	var all [][]byte
	for _, key := range slices.Sorted(maps.Keys(c.unequal)) {
		if time.Since(c.unequal[key]) >= unchanged {
			all = append(all, []byte(key))
		}
	}
	return all
}

// Differing calls found with those of the keys, which are in byte order, that differ for good: their
// changes aren't on their way.
func (c *Recheck) Differing(ctx context.Context, keys [][]byte, found func(*Difference) error) error {
	k, err := NewKeys(ctx, Options{A: c.sides[0], B: c.sides[1]})
	if err != nil {
		return err
	}
	return k.Compare(ctx, keys, found)
}

// look asks both clusters for the ends of their logs. begin makes these the positions from which
// Next reads.
func (c *Recheck) look(ctx context.Context, begin bool) (ends [2][]place, err error) {
	var places [2][]*replaypb.PlacesResponse
	err = c.both(ctx, func(ctx context.Context, i int) (err error) {
		places[i], err = c.sides[i].Peer.PlacesOf(ctx, c.sides[i].Namespace, c.sides[i].Partitions())
		return err
	})
	if err != nil {
		return ends, err
	}
	for i := range places {
		for _, p := range places[i] {
			ends[i] = append(ends[i], placeOf(p))
		}
		if begin {
			c.logs[i] = ends[i]
		}
	}
	return ends, nil
}

func (c *Recheck) both(ctx context.Context, f func(context.Context, int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for i := range c.sides {
		group.Go(func() error { return f(ctx, i) })
	}
	return group.Wait()
}

// compare removes the keys from unequal that are equal now.
func (c *Recheck) compare(ctx context.Context) error {
	c.compared += len(c.unequal)
	keys := make([][]byte, 0, len(c.unequal))
	for key := range c.unequal {
		keys = append(keys, []byte(key))
	}
	for some := range slices.Chunk(keys, batch) {
		states, err := c.states(ctx, some)
		if err != nil {
			return err
		}
		for i, key := range some {
			if alike(&states[0][i], &states[1][i]) {
				delete(c.unequal, string(key))
			}
		}
	}
	return c.limit()
}

func (c *Recheck) limit() error {
	if len(c.unequal) <= maxUnequal {
		return nil
	}
	return failure.New(failure.Refused, "wait until the syncer has caught up, or see what differs: zankv-repair diff",
		"over %d keys of %s and %s differ, or their changes are on their way", maxUnequal, c.sides[0].Cluster(), c.sides[1].Cluster())
}

// states reads keys on both sides, without their tombstones. Otherwise a side would refuse whenever its watermark has
// risen, and clients would wait for further round trips. A change that is still on its way shows in the log later.
func (c *Recheck) states(ctx context.Context, keys [][]byte) (states [2][]contents.State, err error) {
	scope := contents.Scope{Watermark: math.MaxInt64, Wall: time.Now().Add(margin).UnixMilli()}
	err = c.both(ctx, func(ctx context.Context, i int) (err error) {
		states[i], err = c.sides[i].States(ctx, scope, keys, 0)
		return err
	})
	return states, err
}
