package bench

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// A real node notices by itself that RocksDB waits for the disk, serves all loads, and reports it.
func TestColdStore(t *testing.T) {
	t.Parallel()
	bin, err := processes.Build(false)
	if err != nil {
		t.Fatal(err)
	}
	o := &Options{Zankv: bin.Zankv, Dir: t.TempDir(), Keys: 200_000, Each: 20 * time.Millisecond, Progress: io.Discard}
	s := newColdNode(o, "cold")
	defer s.Stop()
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.run(t.Context(), o.coldMix(0, getString)); err == nil {
		t.Error("a load doesn't notice missing keys")
	}
	// With so long a delay, reads wait even if a busy machine sends few.
	if err := errors.Join(s.fillUsual(t.Context()), s.disk.SetDelay(20*coldRead)); err != nil {
		t.Fatal(err)
	}
	shown := regexp.MustCompile(`(?s)zankv_block_miss_seconds_sum [1-9].*` +
		`zankv_cache_misses_total\{cache="block"\} [1-9].*` +
		`zankv_cache_misses_total\{cache="row"\} [1-9].*zankv_health_finding\{code="disk-reads"`)
	load := o.coldMix(coldField, getString, getRecord, setField, "EVALSHA "+updateScript.Hash()+" 1 u:{k} {v}")
	testkit.Await(t, "the finding", func() error {
		if _, err := load.Run(t.Context(), s.serving().addr); err != nil {
			t.Fatal(err)
		}
		metrics, err := processes.Get(t.Context(), s.node().HTTP(), "/metrics")
		if err == nil && !shown.Match(metrics) {
			err = fmt.Errorf("the metrics don't match %s", shown)
		}
		return err
	})
}
