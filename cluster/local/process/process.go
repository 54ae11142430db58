// Package process assembles the memory that the data nodes of one process share: the parts of the bound,
// RocksDB's resources and the guard.
package process

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"syscall"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/engine/iobudget"
	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/cluster/memory"
)

// Options configures Memory.
type Options struct {
	memory.Settings
	// Guest says that the process belongs to another program. Then the nodes keep to their parts, but
	// Go's memory limit and the bound of all scripts stay as they are.
	Guest bool
	// LargestValue is max_value_bytes; 0 means its default.
	LargestValue int
	// MemtableBytes and WriteBytesPerSecond are those of rocks.SharedOptions, unless they are 0.
	MemtableBytes, WriteBytesPerSecond uint64
	Logger                             *slog.Logger
}

// Memory is what the nodes of a process share.
type Memory struct {
	Parts memory.Parts
	Rocks *rocks.Shared
	Disk  *iobudget.Budget
	Gauge memory.Gauge
	Guard *memory.Guard // nil for a guest

	stop    context.CancelFunc
	running sync.WaitGroup
}

// Start divides the bound, logs the settings that don't fit together, and starts to watch the memory.
func Start(o Options) (*Memory, error) {
	parts, warnings, err := memory.Plan(o.Settings, memory.Detect())
	if err != nil {
		return nil, err
	}
	for _, w := range warnings {
		o.Logger.Warn("the settings don't fit the memory", "problem", w)
	}
	engine := rocks.Within(parts, engineDescriptors(), cmp.Or(o.LargestValue, command.DefaultLimits.Value))
	engine.WriteBytesPerSecond, engine.Disk = o.WriteBytesPerSecond, iobudget.New(engine.MissesAtOnce)
	if o.MemtableBytes != 0 {
		engine.MemtableBytes, engine.MostMemtableBytes = o.MemtableBytes, max(engine.MostMemtableBytes, 2*o.MemtableBytes)
		parts.Memtables = int64(engine.MostMemtableBytes)
	}
	ctx, stop := context.WithCancel(context.Background())
	m := &Memory{
		Parts: parts, Rocks: rocks.NewShared(engine), Disk: engine.Disk, Gauge: memory.NewGauge(parts.Limit.Bytes),
		stop: stop,
	}
	m.running.Go(func() { m.Rocks.Run(ctx) })
	m.running.Go(func() { memory.Lend(ctx, m.Rocks, parts.Loans.BlockCache, m.Gauge) })
	if !o.Guest {
		if parts.Limit.Bytes != 0 && parts.Limit.Bytes < memory.Ample {
			rocks.KeepMallocSmall()
		}
		script.LimitMemory(parts.Scripts)
		m.Guard = memory.NewGuard(parts.Limit.Bytes, rocks.TrimMalloc, script.Ration)
		m.running.Go(func() { m.Guard.Run(ctx) })
	}
	return m, nil
}

// engineDescriptors returns the file descriptors that a node's connections and its log leave: an eighth.
func engineDescriptors() int {
	limit := syscall.Rlimit{Cur: 1024}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) // the node warns of an error
	return int(min(limit.Cur, 1<<24) / 8)
}

// Close ends the watch and frees RocksDB's resources. Close the nodes first.
func (m *Memory) Close() error {
	m.stop()
	m.running.Wait()
	return m.Rocks.Close()
}
