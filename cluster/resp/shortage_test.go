package resp

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/memory"
)

// While the process is short of memory, a quarter of the budget holds.
func TestShortageLowersBudget(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "off") // keeps the guard from setting Go's limit
	testkit.Bubble(t, func(t *testing.T) {
		guard := memory.NewGuard(1, func() {}, func(bool) {})
		n := newCluster(t, 1, func(o *Options) { o.MemoryBudget, o.Memory = 16<<20, guard }, oneNamespace(1)).nodes[0]
		if !n.srv.budget.reserve(5 << 20) {
			t.Fatal("no room without a shortage")
		}
		n.srv.budget.reserve(-5 << 20)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { guard.Run(ctx) })
		synctest.Wait()
		if n.srv.budget.reserve(5 << 20) {
			t.Error("more than a quarter is reserved during a shortage")
		}
		n.dial(NamespacePort).want("+OK\r\n", "SET", "k", strings.Repeat("v", 100<<10))
	})
}
