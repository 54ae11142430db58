package config

import (
	"cmp"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/memory"
)

// Memory returns the settings that concern the node's memory.
func (c *Config) Memory() memory.Settings {
	return memory.Settings{
		Bytes: c.MemoryBytes, Event: int64(c.MaxEventBytes),
		Fixed: memory.Parts{
			RowCache: c.RowCacheBytes, BlockCache: c.RocksDB.BlockCache,
			Changefeeds: c.ChangefeedMemoryBytes, Replay: c.ReplayMemoryBytes,
		},
	}
}

// LimitsWithin is Limits for a node with this memory, which may lower the default of MaxBatch.
func (l *CommandLimits) LimitsWithin(p memory.Parts) command.Limits {
	all := l.Limits()
	all.Batch = cmp.Or(l.MaxBatch, p.Elements(all.Batch))
	return all
}
