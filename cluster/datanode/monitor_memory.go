package datanode

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
)

var (
	memoryBound     = desc("memory_bound_bytes", "The most memory that the process may take", "source")
	memoryShort     = desc("memory_short", "1 while memory is short, so that the node takes less work")
	memoryPartLimit = desc("memory_part_limit_bytes", "The most that a part of the memory may take", "part")
	memoryPartUsed  = desc("memory_part_used_bytes", "What it takes", "part")
)

// memoryPart is one part of the memory, in bytes.
type memoryPart struct {
	name        string
	limit, used int64
}

// memoryParts returns the parts with their use. It reads no store, so it returns while a disk hangs.
func (n *Node) memoryParts() []memoryPart {
	p, log := &n.opts.Memory, n.log.Stats()
	var engine memory.Parts
	if n.opts.EngineMemory != nil {
		engine = n.opts.EngineMemory()
	}
	var changefeeds, backlog int64
	if n.cdc.budget != nil {
		changefeeds = n.cdc.budget.Used()
	}
	n.table.eachOf(nil, func(r *partition.Replica) { backlog = max(backlog, r.Backlog()) })
	replay, replayLimit := n.clusters.server.Memory()
	peers := int64(max(len(n.opts.Meta.View().Nodes)-1, 1))
	connections, connectionsLimit := n.front.ConnectionBytes()
	heap, heapLimit := memory.Heap()
	return []memoryPart{
		{"row_cache", p.RowCache, int64(n.cache.Stats().Bytes)},
		{"block_cache", p.BlockCache, engine.BlockCache},
		{"memtables", p.Memtables, engine.Memtables},
		{"table_readers", p.Tables, engine.Tables},
		{"scripts", p.Scripts, script.MemoryUsed()},
		{"go_heap", heapLimit, heap},
		{"clients", p.Clients, n.front.Stats().BufferBytes},
		{"connections", connectionsLimit, connections},
		{"searches", p.Searches, n.front.SearchBytes()},
		{"rankings", p.Rankings, n.cache.RankingBytes()},
		{"gathered", p.Gathered, engine.Gathered},
		{"log_cache", p.LogCache, log.CacheBytes},
		{"log_index", p.LogIndex, log.IndexBytes},
		{"changefeeds", p.Changefeeds, changefeeds},
		{"replay", replayLimit, replay},
		{"partition_writes", p.Writes, backlog},
		{"node_queues", p.Queue * peers, int64(n.transport.Metrics().QueuedBytes)},
	}
}

func (n *Node) memoryInfo() []resp.InfoField {
	number := func(name string, v int64) resp.InfoField {
		return resp.InfoField{Name: name, Value: strconv.FormatInt(v, 10)}
	}
	limit := n.opts.Memory.Limit
	fields := []resp.InfoField{
		number("memory_bound", limit.Bytes), {Name: "memory_bound_source", Value: string(limit.Source)},
		number("memory_short", n.shortage()),
	}
	for _, p := range n.memoryParts() {
		fields = append(fields, number("memory_"+p.name+"_limit", p.limit), number("memory_"+p.name+"_used", p.used))
	}
	return fields
}

func (c collector) memory(gauge func(*prometheus.Desc, float64, ...string)) {
	limit := c.n.opts.Memory.Limit
	gauge(memoryBound, float64(limit.Bytes), string(limit.Source))
	gauge(memoryShort, float64(c.n.shortage()))
	for _, p := range c.n.memoryParts() {
		gauge(memoryPartLimit, float64(p.limit), p.name)
		gauge(memoryPartUsed, float64(p.used), p.name)
	}
}

// shortage is 1 while memory is short, else 0.
func (n *Node) shortage() int64 {
	if n.opts.Guard.Short() {
		return 1
	}
	return 0
}
