package resp

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/zankv/zankv/cluster/command"
)

func memoryPurge(_ *session, r *command.Reply, _ [][]byte) {
	debug.FreeOSMemory()
	r.OK()
}

// memoryStats answers MEMORY STATS with those of Redis's figures that exist here.
func memoryStats(who *session, r *command.Reply, _ [][]byte) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	fields := []struct {
		name  string
		value int64
	}{
		{"total.allocated", int64(m.HeapAlloc)},
		{"clients.normal", who.srv.clientBytes()},
		{"allocator.allocated", int64(m.HeapAlloc)},
		{"allocator.active", int64(m.HeapInuse)},
		{"allocator.resident", int64(m.HeapSys - m.HeapReleased)},
		{"rss", int64(rss())},
	}
	r.Map(len(fields))
	for _, f := range fields {
		r.BulkString(f.name)
		r.Int(f.value)
	}
}

func memoryMallocStats(_ *session, r *command.Reply, _ [][]byte) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	r.Verbatim(fmt.Sprintf("heap: %d bytes in %d objects, %d in use, %d idle, %d given back, %d from the system\nstacks: %d bytes\ngarbage collections: %d, %d ns of pauses\n",
		m.HeapAlloc, m.HeapObjects, m.HeapInuse, m.HeapIdle, m.HeapReleased, m.HeapSys, m.StackInuse, m.NumGC, m.PauseTotalNs))
}

func memoryDoctor(who *session, r *command.Reply, _ [][]byte) {
	used, limit := who.srv.budget.used.Load(), who.srv.budget.limit
	var text strings.Builder
	fmt.Fprintf(&text, "The buffers of clients hold %d of %d bytes.", used, limit)
	if who.srv.pressed() {
		text.WriteString(" That is much: look for large commands and replies, and slow clients, with CLIENT LIST.")
	}
	if dropped := who.srv.Stats().Dropped; dropped > 0 {
		fmt.Fprintf(&text, " %d connections were closed for want of memory.", dropped)
	}
	text.WriteByte('\n')
	r.Verbatim(text.String())
}
