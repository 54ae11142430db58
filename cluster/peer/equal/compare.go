package equal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/store"
)

// Options configure Compare.
type Options struct {
	// AtA and AtB set the positions at which partitions are compared. A partition without an entry
	// is compared at its applied position.
	AtA, AtB At
	// Tries is how often clusters are compared before they count as different (1). They always
	// differ while changes are on their way. Pause is the time between two attempts (500 ms).
	Tries int
	Pause time.Duration
}

// Result is the result of Compare.
type Result struct {
	A, B *Sums
	// Differing are the hash slots with different content, in order.
	Differing []uint16
}

// Equal reports whether the clusters have equal content.
func (r *Result) Equal() bool { return len(r.Differing) == 0 }

// settleTries is how often the checksums are computed because partitions used different watermarks
// or times.
const settleTries = 5

// ErrUnsettled means that a watermark advanced during every attempt, so the checksums could not be
// compared.
var ErrUnsettled = errors.New("equal: the clusters' tombstone watermarks continued while they were compared, each " +
	"time: try again")

// Compare compares the content of a namespace in two clusters.
func Compare(ctx context.Context, a, b *Cluster, namespace string, o Options) (*Result, error) {
	o.Pause = cmp.Or(o.Pause, 500*time.Millisecond)
	for try := 1; ; try++ {
		r, err := compare(ctx, a, b, namespace, &o)
		if err != nil || r.Equal() || try >= o.Tries {
			return r, err
		}
		if err := wait.For(ctx, o.Pause); err != nil {
			return nil, err
		}
	}
}

func compare(ctx context.Context, a, b *Cluster, namespace string, o *Options) (*Result, error) {
	by, err := commonBy(ctx, a, b, namespace)
	if err != nil {
		return nil, err
	}
	by.Watermark += int64(ahead)
	for range settleTries {
		r, began := &Result{}, time.Now()
		if err := r.read(ctx, a, b, namespace, o, by); err != nil {
			return nil, err
		}
		byA, sameA := r.A.by()
		byB, sameB := r.B.by()
		if sameA && sameB && byA == byB {
			r.Differing = r.A.Differ(r.B)
			return r, nil
		}
		by = By{Watermark: max(byA.Watermark, byB.Watermark) + int64(ahead+2*time.Since(began)), Wall: max(byA.Wall, byB.Wall)}
	}
	return nil, ErrUnsettled
}

// ahead is how much higher than the partitions' watermarks the one is that they are compared with.
// The watermarks of clusters that replicate follow the clock, so they would pass a lower one while
// the content is read. Younger tombstones than that don't count.
const ahead = time.Minute

// read reads the checksums of both clusters at the same time.
func (r *Result) read(ctx context.Context, a, b *Cluster, namespace string, o *Options, by By) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		r.A, err = a.Sums(ctx, namespace, o.AtA, by)
		return err
	})
	group.Go(func() (err error) {
		r.B, err = b.Sums(ctx, namespace, o.AtB, by)
		return err
	})
	return group.Wait()
}

// commonBy returns a watermark and a time that are probably as high as those of every partition.
func commonBy(ctx context.Context, a, b *Cluster, namespace string) (By, error) {
	by := By{Wall: time.Now().UnixMilli()}
	for _, c := range []*Cluster{a, b} {
		places, err := c.Places(ctx, namespace)
		if err != nil {
			return by, err
		}
		for _, p := range places {
			by.Watermark = max(by.Watermark, p.Watermark)
		}
	}
	return by, nil
}

// ErrDiffer means that the clusters differ. The error that wraps it says where.
var ErrDiffer = errors.New("equal: the clusters differ")

// differ returns an error that describes the difference.
func (r *Result) differ() error {
	const shown = 10
	more := ""
	if len(r.Differing) > shown {
		more = " …"
	}
	return fmt.Errorf("%w: namespace %s in %d of %d hash slots (%v%s): %s has %d keys, %s has %d. Wait until all that is on its way has come, or do a full sync",
		ErrDiffer, r.A.Namespace, len(r.Differing), store.Slots, r.Differing[:min(shown, len(r.Differing))], more, r.A.Cluster, r.A.Keys, r.B.Cluster, r.B.Keys)
}
