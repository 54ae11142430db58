package memory

import (
	"math"
	"strings"
	"testing"
)

func plan(t *testing.T, s Settings, system Limit) Parts {
	t.Helper()
	p, warnings, err := Plan(s, system)
	if err != nil || len(warnings) > 0 {
		t.Fatalf("%+v under %+v: %q, %v", s, system, warnings, err)
	}
	return p
}

func TestPartsOfOneGiB(t *testing.T) {
	got := plan(t, Settings{Event: 64 * mib}, Limit{gib, Container})
	want := Parts{
		Limit: Limit{gib, Container}, BlockCache: 64 * mib, Memtables: 128 * mib, Tables: 32 * mib, Gathered: 16 * mib,
		Scripts: 128 * mib, RowCache: 64 * mib, Rankings: 32 * mib, LogCache: 16 * mib, LogIndex: 8 * mib,
		Clients: 192 * mib, Searches: 64 * mib, Changefeeds: 64 * mib, Replay: 64 * mib, Writes: 32 * mib, Queue: 32 * mib,
	}
	if got != want || got.Elements(1<<21) != 131072 {
		t.Errorf("got %+v and %d elements, want %+v", got, got.Elements(1<<21), want)
	}
}

// With ample memory that nobody has promised to the nodes, each part has exactly its usual size.
func TestUsualSizes(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, system := range []Limit{{int64(nodes) * Ample, Container}, {1024 * gib, Machine}} {
			p := plan(t, Settings{Nodes: nodes, Event: 64 * mib}, system)
			for i, r := range rules {
				if got := *r.size(&p); r.usual != unbounded && got != r.usual || got < 32*mib {
					t.Errorf("%d nodes under %+v: part %d has %d bytes, want %d", nodes, system, i, got, r.usual)
				}
			}
			if got := p.Elements(1 << 21); got != 1<<21 {
				t.Errorf("%d elements under %+v", got, system)
			}
		}
	}
}

func TestCachesGrowUnderSetBound(t *testing.T) {
	p := plan(t, Settings{Bytes: 32 * gib}, Limit{64 * gib, Machine})
	if p.RowCache != 2*gib || p.BlockCache != 2*gib || p.Clients != 6*gib || p.Limit != (Limit{32 * gib, Setting}) {
		t.Errorf("got %+v", p)
	}
}

func TestNodesShareBound(t *testing.T) {
	p := plan(t, Settings{Bytes: 2 * gib, Nodes: 4}, Limit{})
	if p.RowCache != 32*mib || p.Clients != 96*mib || p.BlockCache != 128*mib {
		t.Errorf("got %+v", p)
	}
}

func TestFixedPartTakesFromOthers(t *testing.T) {
	p := plan(t, Settings{Fixed: Parts{RowCache: 576 * mib, Changefeeds: mib}}, Limit{gib, Container})
	if p.RowCache != 576*mib || p.Changefeeds != mib || p.Clients != 96*mib {
		t.Errorf("got %+v", p)
	}
}

func TestSettingsThatDontFit(t *testing.T) {
	large := Parts{RowCache: gib / 2, BlockCache: gib / 2}
	for _, c := range []struct {
		s            Settings
		system       Limit
		warns, fails string
	}{
		{Settings{Fixed: large}, Limit{gib, Container}, "rocksdb_opts.block_cache, row_cache_bytes: 1073741824 bytes", ""},
		{Settings{Fixed: Parts{Replay: math.MaxInt64}, Nodes: 3}, Limit{gib, Machine}, "replay_memory_bytes", ""},
		{Settings{Fixed: large, Bytes: gib}, Limit{8 * gib, Machine}, "", "or raise memory_bytes"},
		{Settings{Bytes: 2 * gib}, Limit{gib, Container}, "the cgroup has only 1073741824", ""},
		{Settings{Bytes: gib, Event: 256 * mib}, Limit{}, "give a node 4294967296 bytes, or lower max_event_bytes", ""},
		{Settings{Event: 64 * mib}, Limit{64 * mib, Container}, "lower max_event_bytes", ""},
		{Settings{Bytes: 1024}, Limit{gib, Machine}, "", "want at least 268435456"},
		{Settings{Bytes: -1}, Limit{gib, Machine}, "", "want at least"},
		{Settings{}, Limit{}, "set memory_bytes", ""},
	} {
		p, warnings, err := Plan(c.s, c.system)
		if (err != nil) != (c.fails != "") || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%+v: %v, want %q", c.s, err, c.fails)
		}
		if err == nil && (len(warnings) != 1 || !strings.Contains(warnings[0], c.warns) || p != p.OrUsual()) {
			t.Errorf("%+v: %q and %+v, want %q", c.s, warnings, p, c.warns)
		}
	}
}
