package switchover

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/term"
)

const (
	// short is the duration of a comparison of the latest changes after which clients may be shut
	// out: the last one takes about as long.
	short = 200 * time.Millisecond
	// rounds is how often the latest changes are compared at most. Under a very high load, the
	// comparison doesn't get shorter.
	rounds = 20
	// maxDiffering is the number of differences after which a comparison ends.
	maxDiffering = 1000
)

// compareBefore compares both clusters while clients write. If a node can't do that, the comparison
// is left for the time after clients were shut out.
func (r *Run) compareBefore(ctx context.Context) (string, error) {
	if r.compared == nil {
		r.compared = map[string]*diff.Recheck{}
	}
	for _, ns := range r.state.Namespaces {
		if r.compared[ns] != nil {
			continue // in an earlier attempt
		}
		c, err := r.open(ctx, ns)
		if err != nil && failure.Of(err).Code == failure.NotSupported {
			r.warn("%v: all data is compared while clients can write to neither cluster, so the downtime grows "+
				"with the data", err)
			r.Verify = VerifyFull
			return "", nil
		}
		if err != nil {
			return "", err
		}
		r.compared[ns] = c
		if err := r.compareAll(ctx, ns, c); err != nil {
			return "", err
		}
		if err := r.settled(ctx, ns); err != nil {
			return "", err
		}
	}
	return ", and they have the same data", nil
}

func (r *Run) open(ctx context.Context, namespace string) (*diff.Recheck, error) {
	from, err := contents.Open(ctx, r.From, namespace)
	if err != nil {
		return nil, err
	}
	to, err := contents.Open(ctx, r.To, namespace)
	if err != nil {
		return nil, err
	}
	return diff.NewRecheck(ctx, from, to)
}

var errEnough = errors.New("there are enough differences")

// differing collects the keys that differ.
type differing [][]byte

func (d *differing) add(one *diff.Difference) error {
	if *d = append(*d, one.Key); len(*d) >= maxDiffering {
		return errEnough
	}
	return nil
}

// compareAll compares all keys of a namespace.
func (r *Run) compareAll(ctx context.Context, namespace string, c *diff.Recheck) error {
	began, told := time.Now(), time.Now()
	return c.All(ctx, func(part float64) {
		if time.Since(told) < tell || part >= 1 {
			return
		}
		told = time.Now()
		left := time.Since(began).Seconds() * (1 - part) / part
		r.progress("comparing namespace %s: %.0f %%, about %s left. Clients can write", namespace, 100*part, term.Seconds(left))
	})
}

// doubt is how long an unequal key must rest before it is in doubt. The changes of others are on
// their way.
const doubt = 500 * time.Millisecond

// settled checks that no unequal key differs for good. It gives those that aren't in doubt yet the
// time to become equal, unless they are written all the time.
func (r *Run) settled(ctx context.Context, namespace string) error {
	c := r.compared[namespace]
	for began := time.Now(); len(c.Unequal(0)) > 0 && time.Since(began) < 2*doubt; {
		if err := wait.For(ctx, poll); err != nil {
			return err
		}
		if _, err := c.Next(ctx); err != nil {
			return err
		}
	}
	keys := c.Unequal(doubt)
	if len(keys) == 0 {
		return nil
	}
	var found differing
	err := c.Differing(ctx, keys, found.add)
	if err := r.judge(namespace, found, err); err != nil {
		return err
	}
	_, err = c.Next(ctx)
	return err
}

func (r *Run) judge(namespace string, found differing, err error) error {
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	if len(found) == 0 {
		return nil
	}
	return r.refuseUnlessForced(r.differ(namespace, quoted(found)))
}

// follow compares the latest changes until that is done quickly.
func (r *Run) follow(ctx context.Context) error {
	for range rounds {
		began := time.Now()
		for _, ns := range r.state.Namespaces {
			if _, err := r.compared[ns].Next(ctx); err != nil {
				return err
			}
		}
		if time.Since(began) < short {
			break
		}
	}
	for _, ns := range r.state.Namespaces {
		if err := r.settled(ctx, ns); err != nil {
			return err
		}
	}
	return nil
}

// prepareReverse has changes go from To to From before clients are shut out, so that they needn't
// wait for it.
func (r *Run) prepareReverse(ctx context.Context) error {
	if r.NoReverse {
		return nil
	}
	if r.Verify == VerifyFull {
		return r.wayBack(ctx) // whether they are equal isn't known yet
	}
	if err := r.adoptAll(ctx); err != nil {
		return err
	}
	if r.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		defer cancel()
	}
	if err := r.begin(stepReverse); err != nil {
		return err
	}
	check := r.step // what startReverse says belongs to its own step
	r.step = &r.steps[slices.IndexFunc(r.steps, func(s Step) bool { return s.Name == stepReverse })]
	defer func() { r.step = check }()
	found, err := startReverse(ctx, r)
	r.flowsBack = found
	return err
}
