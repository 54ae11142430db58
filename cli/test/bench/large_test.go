package bench

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
)

// The loads of the sections about Kvrocks run against a real node, for a moment. They fail if a key is missing.
func TestLargeStore(t *testing.T) {
	t.Parallel()
	bin, err := processes.Build(false)
	if err != nil {
		t.Fatal(err)
	}
	o := &Options{Zankv: bin.Zankv, Dir: t.TempDir(), Each: 20 * time.Millisecond, Progress: io.Discard}
	data := keyload.Data{Keys: 1001, ValueBytes: 200}
	s := &largeStore{o: o, name: "s", server: &raftGroup{o: o, nodes: 1}, data: data}
	defer s.server.Stop()
	if err := s.server.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.measurement(largeGet, 1).Run(t.Context()); err == nil || !strings.Contains(err.Error(), "$-1") {
		t.Errorf("GET before the fill: got %v, want an error about the missing key", err)
	}
	if err := s.fill(t.Context()); err != nil {
		t.Fatal(err)
	}
	taken := Results{}
	for _, m := range []Measurement{
		s.measurement(largeGet, 16), s.measurement(largeSet, 1), s.measurement(largeColdSet, 16), s.sizes(),
	} {
		samples, err := m.Run(t.Context())
		if err != nil {
			t.Fatalf("%s: %v", m.Name, err)
		}
		taken.add(samples)
	}
	for _, name := range []string{"s.get.p16.rps", "s.set.p1.p99ms", "s.cold-set.p16.rps", "s.memory"} {
		if got := taken[name]; len(got) != 1 || got[0] <= 0 {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestMissingKvrocks(t *testing.T) {
	o := Options{Zankv: "true", Dir: t.TempDir(), Only: []string{largeName}, Rounds: 1, Progress: io.Discard}
	if _, err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "--kvrocks") {
		t.Errorf("got %v, want an error that names the flag", err)
	}
}
