//zankv:test system
package switchover_test

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// world is a pair of clusters, and a folder for state files.
type world struct {
	*pairtest.Pair
	dir string
	// checking is set during the step check of a planned switch.
	checking atomic.Bool
}

func newWorld(t *testing.T) *world { return &world{Pair: pairtest.New(t), dir: t.TempDir()} }

// options returns the options for a planned switch.
func (w *world) options(t *testing.T, from, to *pairtest.Side, say func(switchover.Line)) switchover.Options {
	t.Helper()
	return switchover.Options{
		From: from.Peer, To: to.Peer, File: filepath.Join(w.dir, from.ID+"-"+to.ID+".json"), MaxLag: time.Minute,
		Say: func(l switchover.Line) {
			t.Logf("%s %s %s (%d ms)", l.Step, l.State, l.Message, l.TookMS)
			if l.Step == "check" && (l.State == switchover.Running || l.State == switchover.Done) {
				w.checking.Store(l.State == switchover.Running)
			}
			if say != nil {
				say(l)
			}
		},
	}
}

// died carries out a planned switch whose process dies when dies returns true.
func (w *world) died(t *testing.T, from, to *pairtest.Side, dies func(switchover.Line) bool) {
	t.Helper()
	diedWith(t, func(say func(switchover.Line)) switchover.Options { return w.options(t, from, to, say) }, dies)
}

// diedWith is died for a switch with other options.
func diedWith(t *testing.T, options func(say func(switchover.Line)) switchover.Options,
	dies func(switchover.Line) bool,
) {
	t.Helper()
	var err error
	dead, ended := true, make(chan struct{})
	go func() {
		defer close(ended)
		err = switchover.Planned(pairtest.Context(t), options(func(l switchover.Line) {
			if dies(l) {
				runtime.Goexit() // runs nothing but deferred calls, which free the lock file
			}
		}))
		dead = false
	}()
	if <-ended; !dead {
		t.Fatalf("it didn't die: %v", err)
	}
}

// calmly is the pause between the writes of a client that doesn't write at full speed.
const calmly = 20 * time.Millisecond

// breathe slows a client down during the step check. While any change is on its way, that step waits
// two seconds for a moment at which the clusters are equal. The later steps get the full load.
func (w *world) breathe(ctx context.Context) {
	if w.checking.Load() {
		_ = wait.For(ctx, calmly) // the client looks at ctx itself
	}
}

// load writes numbered keys to a cluster until a write fails, and sends the number of acknowledged
// ones. It calls pause after each.
func load(ctx context.Context, s *pairtest.Side, prefix string, pause func(context.Context), counts chan<- int) {
	n := 0
	for ctx.Err() == nil && pairtest.Set(ctx, s, fmt.Sprintf("%s:%d", prefix, n), fmt.Sprint(n)) == nil {
		n++
		pause(ctx)
	}
	counts <- n
}

// roam adds numbers to a set until ctx ends, in whichever cluster is open to clients. It returns how
// many were acknowledged.
func (w *world) roam(ctx context.Context, t *testing.T, key string) (written int) {
	at, other := w.A, w.B
	last, longest := time.Now(), time.Duration(0)
	for ctx.Err() == nil {
		err := at.Client.SAdd(context.WithoutCancel(ctx), key, written).Err()
		switch {
		case err == nil:
			written++
			longest = max(longest, time.Since(last))
			last = time.Now()
			w.breathe(ctx)
		case strings.Contains(err.Error(), "only allowing syncer write"):
			at, other = other, at
		default:
			t.Errorf("%s: %v", at.ID, err)
			return written
		}
	}
	t.Logf("%s: %d writes, the longest pause was %s", key, written, longest)
	return written
}
