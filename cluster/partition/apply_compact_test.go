package partition

import (
	"context"
	"errors"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store"
)

// endlessCompacter is an engine whose compactions end only with their contexts.
type endlessCompacter struct {
	engine.Engine
	began chan<- engine.Engine
}

func (endlessCompacter) Pieces(r engine.Range, _ uint64) ([]engine.Piece, error) {
	return []engine.Piece{{Range: r}}, nil
}

func (e endlessCompacter) Compact(ctx context.Context, _ engine.Range) error {
	e.began <- e.Engine
	<-ctx.Done()
	return ctx.Err()
}

func TestCompactionHoldsUpNeitherSnapshotNorClose(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		began := make(chan engine.Engine, 2)
		c := newCluster(t, 3, func(o *Options) {
			open := o.OpenEngine
			o.OpenEngine = func(dir string) (engine.Engine, error) {
				e, err := open(dir)
				return endlessCompacter{e, began}, err
			}
		})
		m := c.behind(seeded(t))
		r, ended := m.replica, make(chan error, 1)
		go func() { ended <- r.Compact(t.Context(), store.AllRows()[0]) }()
		first, old := <-began, m.applied()

		c.isolate(m, false)
		testkit.Eventually(t, "the snapshot is installed", func() bool { return m.applied().Index > old.Index })
		if second := <-began; second == first {
			t.Error("the compaction continues with the old store")
		}
		m.shutdown()
		if err := <-ended; !errors.Is(err, ErrClosed) {
			t.Errorf("got %v, want ErrClosed", err)
		}
		m.start()
	})
}
