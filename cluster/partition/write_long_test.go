package partition

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/engine"
)

// slowWalks is an engine whose next iterator takes three seconds, once it is told so.
type slowWalks struct {
	engine.Engine
	slow *atomic.Bool
}

func (e slowWalks) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	if e.slow.Swap(false) {
		pause(3000)
	}
	return e.Engine.NewIterator(lower, upper)
}

func TestLongCommandIsShownForAMinute(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var slow atomic.Bool
		m := newCluster(t, 1, func(o *Options) {
			open := o.OpenEngine
			o.OpenEngine = func(dir string) (engine.Engine, error) {
				e, err := open(dir)
				return slowWalks{e, &slow}, err
			}
		}).leader()
		m.runLines("zadd window 1 a 2 b 3 c;zremrangebyscore window 1 1")
		shown := func(want LongCommand) {
			t.Helper()
			got, ok := m.replica.LongCommand()
			if got.Took = got.Took.Truncate(time.Second); ok != (want.Name != "") || ok && got != want {
				t.Errorf("got %+v, %t, want %+v", got, ok, want)
			}
		}
		shown(LongCommand{})
		slow.Store(true)
		done := m.pending(streamRequest("zremrangebyscore window 2 2"))
		pause(2500)
		shown(LongCommand{Name: "zremrangebyscore", Key: "window", Took: 2 * time.Second, Running: true})
		answered(t, "the removal", done)
		shown(LongCommand{Name: "zremrangebyscore", Key: "window", Took: 3 * time.Second})
		pause(int(longShownFor.Milliseconds()))
		shown(LongCommand{})
	})
}
