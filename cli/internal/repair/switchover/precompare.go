package switchover

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/term"
)

const (
	// short is the duration of a comparison of the latest changes after which clients may be shut
	// out: the last one takes about as long.
	short = 200 * time.Millisecond
	// maxDiffering is the number of differences after which a comparison ends.
	maxDiffering = 1000
)

// compareBefore compares both clusters while clients write. If a node can't do that, the comparison
// is left for the time after clients were shut out.
func (c *comparison) compareBefore(ctx context.Context) (string, error) {
	for _, ns := range c.journal.Namespaces {
		if c.rechecks[ns] != nil {
			continue // in an earlier attempt
		}
		recheck, err := diff.NewRecheck(ctx, c.contents[ns][0], c.contents[ns][1])
		if err != nil && failure.Of(err).Code == failure.NotSupported {
			c.warn("%v: all data is compared while clients can write to neither cluster, so the downtime grows "+
				"with the data", err)
			c.Verify = VerifyFull
			return "", nil
		}
		if err != nil {
			return "", err
		}
		c.rechecks[ns] = recheck
		if err := c.compareAll(ctx, ns, recheck); err != nil {
			return "", err
		}
		if err := c.settled(ctx, ns); err != nil {
			return "", err
		}
	}
	return ", and they have the same data", nil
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
func (c *comparison) compareAll(ctx context.Context, namespace string, recheck *diff.Recheck) error {
	began, told := time.Now(), time.Now()
	return recheck.All(ctx, func(part float64) {
		if time.Since(told) < tell || part >= 1 {
			return
		}
		told = time.Now()
		left := time.Since(began).Seconds() * (1 - part) / part
		c.progress("comparing namespace %s: %.0f %%, about %s left. Clients can write", namespace, 100*part,
			term.Seconds(left))
	})
}

// doubt is how long an unequal key must rest before it is in doubt. The changes of others are on
// their way.
const doubt = 500 * time.Millisecond

// settled checks that no unequal key differs for good. It gives those that aren't in doubt yet the
// time to become equal, unless they are written all the time.
func (c *comparison) settled(ctx context.Context, namespace string) error {
	recheck := c.rechecks[namespace]
	for began := time.Now(); len(recheck.Unequal(0)) > 0 && time.Since(began) < 2*doubt; {
		if err := wait.For(ctx, poll); err != nil {
			return err
		}
		if _, err := recheck.Next(ctx); err != nil {
			return err
		}
	}
	keys := recheck.Unequal(doubt)
	if len(keys) == 0 {
		return nil
	}
	var found differing
	err := recheck.Differing(ctx, keys, found.add)
	if err := c.judge(namespace, found, err); err != nil {
		return err
	}
	_, err = recheck.Next(ctx)
	return err
}

func (c *comparison) judge(namespace string, found differing, err error) error {
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	if len(found) == 0 {
		return nil
	}
	return c.refuseUnlessForced(differ(c.link, namespace, quoted(found)))
}

// follow compares the latest changes until that is done quickly, or doesn't get quicker: under a very high
// load, or between distant clusters.
func (c *comparison) follow(ctx context.Context) error {
	if c.Verify != VerifyBefore {
		return nil
	}
	for last := time.Duration(math.MaxInt64); ; {
		began := time.Now()
		err := inParallel(ctx, c.journal.Namespaces, func(ctx context.Context, ns string) error {
			_, err := c.rechecks[ns].Next(ctx)
			return err
		})
		if err != nil {
			return err
		}
		took := time.Since(began)
		if took < short || took > last-last/10 {
			return inParallel(ctx, c.journal.Namespaces, c.settled)
		}
		last = took
	}
}
