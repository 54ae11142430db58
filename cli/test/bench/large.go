package bench

import (
	"context"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// The sections that need Kvrocks.
const largeName, largeMemoryName, sustainedName = "kvrocks", "kvrocks-memory", "kvrocks-sustained"

// largeData is a set of keys, with the aim for SET against a Kvrocks that doesn't sync.
type largeData struct {
	keyload.Data
	name     string
	unsynced float64
}

// largeSections compare one node with Kvrocks, on a gigabyte or two of data.
func largeSections(o *Options) []Section {
	usual := Section{Name: largeName, About: "one node against Kvrocks, both with their defaults, 50 clients"}
	equal := Section{Name: largeMemoryName, About: "the same with caches of a tenth of the data for both"}
	var usualStores, equalStores []*largeStore
	for _, data := range []largeData{
		{keyload.Data{Keys: 4 * o.Keys, ValueBytes: 200}, "200 B", 1},
		{keyload.Data{Keys: 4 * o.Keys / 10, ValueBytes: 4 << 10}, "4 KiB", 0.7},
	} {
		store := func(name string, s largeServer) *largeStore {
			return &largeStore{o: o, name: name + strconv.Itoa(data.ValueBytes), server: s, data: data.Data}
		}
		ours, theirs := store("large", &raftGroup{o: o, nodes: 1}), store("kvrocks", &kvrocksServer{o: o})
		syncs := store("kvrocks-sync", &kvrocksServer{o: o, syncs: true})
		usualStores = append(usualStores, ours, theirs, syncs)
		usual.compareLarge(data.name+": GET", largeGet, ours, theirs, aims{1.1, 1.3})
		usual.compareLarge(data.name+": SET, Kvrocks syncs", largeSet, ours, syncs, aims{1.5, 2})
		usual.compareLarge(data.name+": SET, it doesn't", largeSet, ours, theirs, aims{data.unsynced, data.unsynced})
		usual.compareSizes(data.name, ours, theirs, 0.6)

		node, kvrocks := tenthCached(o, data.Data)
		ours, theirs = store("tenth", node), store("kvrocks-tenth", kvrocks)
		equalStores = append(equalStores, ours, theirs)
		equal.compareLarge(data.name+": GET", largeGet, ours, theirs, aims{1, 1})
		equal.compareLarge(data.name+": SET, cold page cache", largeColdSet, ours, theirs, aims{})
		equal.compareSizes(data.name, ours, theirs, 0)
	}
	usual.addLarge(usualStores)
	equal.addLarge(equalStores)
	return []Section{usual, equal, sustainedSection(o)}
}

// tenthCached returns both servers with caches of a tenth of the data.
func tenthCached(o *Options, data keyload.Data) (node *raftGroup, kvrocks *kvrocksServer) {
	const leastMiB = 64 // our row cache takes at least 32
	cacheMiB := max(data.Keys*data.ValueBytes/10>>20, leastMiB)
	node = &raftGroup{o: o, nodes: 1, configure: func(_ int, c *config.Config) {
		c.RowCacheBytes, c.RocksDB.BlockCache = int64(cacheMiB)<<20/2, int64(cacheMiB)<<20/2
	}}
	return node, &kvrocksServer{o: o, settings: []string{"--rocksdb.block_cache_size", strconv.Itoa(cacheMiB)}}
}

// sustainedSection writes for long enough that compactions must keep up: a minute with the default --each.
func sustainedSection(o *Options) Section {
	s := Section{Name: sustainedName, About: "the same with writes that last a minute"}
	data := keyload.Data{Keys: 4 * o.Keys / 10, ValueBytes: 4 << 10}
	ours := &largeStore{o: o, name: "sustained", server: &raftGroup{o: o, nodes: 1}, data: data}
	theirs := &largeStore{o: o, name: "kvrocks-sustained", server: &kvrocksServer{o: o}, data: data}
	const pipeline = 16
	of, over := ours.measurement(largeLongSet, pipeline), theirs.measurement(largeLongSet, pipeline)
	s.compareLoads("4 KiB: SET, pipeline 16, /s", of, over, 0)
	s.addLarge([]*largeStore{ours, theirs})
	return s
}

// addLarge adds the servers of some stores, and fills them before the first round.
func (s *Section) addLarge(stores []*largeStore) {
	for _, store := range stores {
		s.Systems = append(s.Systems, store.server)
	}
	s.Prepare = func(ctx context.Context) error {
		for _, store := range stores {
			if err := store.fill(ctx); err != nil {
				return fmt.Errorf("fill %s: %w", store.name, err)
			}
		}
		return nil
	}
}

func (s *Section) compareLarge(what string, op largeOp, ours, theirs *largeStore, rate aims) {
	for i, pipeline := range durablePipelines {
		of, over := ours.measurement(op, pipeline), theirs.measurement(op, pipeline)
		s.compareLoads(fmt.Sprintf("%s, pipeline %d, /s", what, pipeline), of, over, rate[i])
	}
}

func (s *Section) compareLoads(what string, of, over Measurement, atLeast float64) {
	s.addOnce(over, of)
	row := func(what, sample string) Row { return Row{What: what, Of: of.Name + sample, Over: over.Name + sample} }
	throughput := row(what, ".rps")
	throughput.AtLeast = atLeast
	s.Rows = append(s.Rows, throughput, row("  CPU time, µs", ".us"), row("  99th percentile, ms", ".p99ms"))
}

func (s *Section) compareSizes(what string, ours, theirs *largeStore, tables float64) {
	of, over := ours.sizes(), theirs.sizes()
	s.addOnce(over, of)
	s.Rows = append(s.Rows,
		Row{What: what + ": table files, MiB", Of: of.Name + ".tables", Over: over.Name + ".tables", AtMost: tables},
		Row{What: what + ": resident memory, MiB", Of: of.Name + ".memory", Over: over.Name + ".memory"})
}
