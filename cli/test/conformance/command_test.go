package conformance

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command/commandtest"
	"github.com/zankv/zankv/cluster/command/script"
)

// layer is the pure command layer as a Target.
type layer struct{ *commandtest.Executor }

func newLayer(t *testing.T, resp3 bool) *layer {
	e := commandtest.NewExecutor(func() int64 { return time.Now().UnixMilli() }, func(problem string) { t.Error(problem) })
	e.RESP3 = resp3
	inner := commandtest.NewExecutor(e.Now, nil)
	inner.Store = e.Store
	e.Scripts = &layerScripts{known: map[string]*script.Script{}, inner: inner, libraries: script.Libraries{}}
	return &layer{e}
}

func TestCommandLayerRESP2(t *testing.T) {
	ours, oracle := withoutChanges(newLayer(t, false), Dial(t, startOracle(t)), changes)
	Run(t, ours, oracle, testkit.Seed(t))
}

func TestCommandLayerRESP3(t *testing.T) {
	ours, oracle := withoutChanges(newLayer(t, true), Dial(t, startOracle(t), "hello 3"), changes)
	Run(t, ours, oracle, testkit.Seed(t))
}
