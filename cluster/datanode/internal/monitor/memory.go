package monitor

import (
	"strconv"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
)

var (
	memoryBound     = metric.Desc("memory_bound_bytes", "The most memory that the process may take", "source")
	memoryShort     = metric.Desc("memory_short", "1 while memory is short, so that the node takes less work")
	memoryPartLimit = metric.Desc("memory_part_limit_bytes", "The most that a part of the memory may take", "part")
	memoryPartUsed  = metric.Desc("memory_part_used_bytes", "What it takes", "part")
)

// memoryPart is one part of the memory, in bytes.
type memoryPart struct {
	name        string
	limit, used int64
}

// memoryParts returns the parts with their use. It reads no store, so it returns while a disk hangs.
func (st *Stats) memoryParts() []memoryPart {
	p, log := &st.Memory, st.Log.Stats()
	var engine memory.Parts
	if st.EngineMemory != nil {
		engine = st.EngineMemory()
	}
	var backlog int64
	st.Table.EachOf(nil, func(r *partition.Replica) { backlog = max(backlog, r.Backlog()) })
	replay, replayLimit := st.Clusters.Server.Memory()
	peers := int64(max(len(st.Meta.View().Nodes)-1, 1))
	connections, connectionsLimit := st.Front.ConnectionBytes()
	heap, heapLimit := memory.Heap()
	return []memoryPart{
		{"row_cache", p.RowCache + p.Loans.RowCache, int64(st.Cache.Stats().Bytes)},
		{"block_cache", p.BlockCache + p.Loans.BlockCache, engine.BlockCache},
		{"memtables", p.Memtables, engine.Memtables},
		{"table_readers", p.Tables, engine.Tables},
		{"scripts", p.Scripts, script.MemoryUsed()},
		{"go_heap", heapLimit, heap},
		{"clients", p.Clients, st.Front.Stats().BufferBytes},
		{"connections", connectionsLimit, connections},
		{"searches", p.Searches, st.Front.SearchBytes()},
		{"rankings", p.Rankings, st.Cache.RankingBytes()},
		{"gathered", p.Gathered, engine.Gathered},
		{"log_cache", p.LogCache, log.CacheBytes},
		{"log_index", p.LogIndex, log.IndexBytes},
		{"changefeeds", p.Changefeeds, st.Feeds.MemoryUsed()},
		{"replay", replayLimit, replay},
		{"partition_writes", p.Writes, backlog},
		{"node_queues", p.Queue * peers, int64(st.Transport.Metrics().QueuedBytes)},
	}
}

func (st *Stats) memoryInfo() []resp.InfoField {
	number := func(name string, v int64) resp.InfoField {
		return resp.InfoField{Name: name, Value: strconv.FormatInt(v, 10)}
	}
	limit := st.Memory.Limit
	fields := []resp.InfoField{
		number("memory_bound", limit.Bytes), {Name: "memory_bound_source", Value: string(limit.Source)},
		number("memory_short", int64(metric.Bool(st.Guard.Short()))),
	}
	for _, p := range st.memoryParts() {
		fields = append(fields, number("memory_"+p.name+"_limit", p.limit), number("memory_"+p.name+"_used", p.used))
	}
	return fields
}

func (st *Stats) collectMemory(out metric.Scrape) {
	limit := st.Memory.Limit
	out.Gauge(memoryBound, float64(limit.Bytes), string(limit.Source))
	out.Gauge(memoryShort, metric.Bool(st.Guard.Short()))
	for _, p := range st.memoryParts() {
		out.Gauge(memoryPartLimit, float64(p.limit), p.name)
		out.Gauge(memoryPartUsed, float64(p.used), p.name)
	}
}
