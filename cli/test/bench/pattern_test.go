package bench

import (
	"io"
	"testing"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
)

func TestDeletePattern(t *testing.T) {
	t.Parallel()
	bin, err := processes.Build(false)
	if err != nil {
		t.Fatal(err)
	}
	o := &Options{Zankv: bin.Zankv, Dir: t.TempDir(), Keys: 1000, Progress: io.Discard}
	node := &raftGroup{o: o, nodes: 1}
	defer node.Stop()
	if err := node.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	addr := func() string { return node.serving().addr }
	if err := (keyload.Data{Keys: o.Keys, ValueBytes: 100}).Fill(t.Context(), addr()); err != nil {
		t.Fatal(err)
	}
	got, err := patternMeasurement(o, "m", addr, patternKeys).Run(t.Context())
	if err != nil || got["m.calls"] != 1 || got["m.us"] <= 0 || got["m.scan.us"] <= 0 {
		t.Errorf("got %v, %v; want one call, and its times", got, err)
	}
}
