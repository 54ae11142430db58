package switchover

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/term"
)

// Verify says when a planned switch compares the contents of both clusters.
type Verify string

const (
	// VerifyBefore compares everything while clients write, and only the latest changes after they
	// were shut out.
	VerifyBefore Verify = "before"
	// VerifyFull compares everything after clients were shut out.
	VerifyFull Verify = "full"
	// VerifyNone compares nothing, and relies on the checkpoints of the replication.
	VerifyNone Verify = "none"
)

// comparison compares the contents of both clusters in a planned switch. It proves no catching up: keys that
// expire soon count as equal although one cluster lacks them.
type comparison struct {
	*run
	// contents and rechecks are by namespace. The rechecks began before clients were shut out.
	contents map[string][2]*contents.Live
	rechecks map[string]*diff.Recheck
	thirds   bool        // a third cluster sends changes to From or To
	forced   atomic.Bool // Force has overridden a difference
}

func newComparison(r *run) *comparison {
	return &comparison{run: r, contents: map[string][2]*contents.Live{}, rechecks: map[string]*diff.Recheck{}}
}

func (c *comparison) close() {
	for _, recheck := range c.rechecks {
		recheck.Close()
	}
}

// before does all that can be done while clients write, and describes the result.
func (c *comparison) before(ctx context.Context) (string, error) {
	for _, ns := range c.journal.Namespaces {
		from, to, err := c.link.Contents(ctx, ns)
		if err != nil {
			return "", err
		}
		if c.contents[ns] = [2]*contents.Live{from, to}; c.Verify != VerifyNone && !c.Force { // verify warns
			if err := c.checkLibraries(ctx, ns); err != nil {
				return "", err
			}
		}
	}
	if c.Verify != VerifyBefore {
		return "", nil
	}
	return c.compareBefore(ctx)
}

// gather reads which keys have changed last. Its round trip runs beside the catch-up, when From is closed.
func (c *comparison) gather(ctx context.Context) error {
	if c.Verify != VerifyBefore || len(c.rechecks) == 0 { // a run that continues another one compares nothing
		return nil
	}
	return inParallel(ctx, c.journal.Namespaces, func(ctx context.Context, ns string) error {
		return c.rechecks[ns].Gather(ctx)
	})
}

// verify checks that both clusters have the same keys, libraries of functions and definitions of indexes, while
// clients can write to neither.
func (c *comparison) verify(ctx context.Context, closed map[string][]event.Position) (found string, err error) {
	c.forced.Store(false)
	var keys atomic.Int64
	found = "skipped (--verify none)"
	err = together(ctx, func(ctx context.Context) error {
		return inParallel(ctx, c.journal.Namespaces, c.verifyLibraries)
	}, func(ctx context.Context) error {
		switch c.Verify {
		case VerifyFull:
			n, err := c.verifyFull(ctx, closed)
			found = "the checksums of all hash slots agree: " + term.Count(n, "key")
			return err
		case VerifyBefore:
			err := inParallel(ctx, c.journal.Namespaces, func(ctx context.Context, ns string) error {
				n, err := c.lastLook(ctx, ns)
				keys.Add(int64(n))
				return err
			})
			found = fmt.Sprintf("both clusters have the same data: %d recently changed keys were compared again",
				keys.Load())
			return err
		}
		return nil
	})
	if c.forced.Load() {
		found = "the clusters differ; continuing because of --force"
	}
	return found, err
}

// differs is refuseUnlessForced for a difference.
func (c *comparison) differs(problem *failure.Failure) error {
	c.forced.Store(true)
	return c.refuseUnlessForced(problem)
}

func (c *comparison) plan() string {
	switch c.Verify {
	case VerifyNone:
		return "nothing: --verify none"
	case VerifyFull:
		return "compare the checksums of every hash slot"
	}
	return "compare the keys that changed last"
}

// lastLook compares the keys that changed last until they are equal, or don't become equal. A third cluster's
// changes may still be on their way to one of the two.
func (c *comparison) lastLook(ctx context.Context, namespace string) (compared int, err error) {
	recheck := c.rechecks[namespace]
	for began, look := time.Now(), recheck.Compare; ; look = recheck.Next {
		n, err := look(ctx)
		if err != nil {
			return 0, err
		}
		compared = max(compared, n)
		unequal := recheck.Unequal(0)
		if c.thirds && time.Since(began) > doubt { // its clients may never stop writing
			unequal = recheck.Unequal(doubt)
		}
		if len(unequal) == 0 {
			return compared, nil
		}
		if c.Force || time.Since(began) > settle {
			return compared, c.differs(differ(c.link, namespace, quoted(unequal)))
		}
		if err := wait.For(ctx, poll); err != nil {
			return 0, err
		}
	}
}

func differ(l links.Link, namespace, keys string) *failure.Failure {
	return failure.New(failure.Refused,
		fmt.Sprintf("see the differences, and repair them: zankv-repair diff --a %s --b %s --namespace %s --plan "+
			"FILE. --force switches over anyway", l.From, l.To, namespace),
		"namespace %s differs between %s and %s: %s", namespace, l.From.ID, l.To.ID, keys)
}

// quoted lists keys, at most 8 of them.
func quoted(keys [][]byte) string {
	const most = 8
	var all []string
	for _, key := range keys[:min(len(keys), most)] {
		all = append(all, fmt.Sprintf("%.64q", key))
	}
	text := strings.Join(all, ", ")
	if len(keys) > most {
		text += fmt.Sprintf(" and %d more keys", len(keys)-most)
	}
	return text
}
