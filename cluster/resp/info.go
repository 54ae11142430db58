package resp

import (
	"fmt"
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/memory"
)

// redisVersion is the version of Redis that INFO and HELLO report. Clients choose features by it.
const redisVersion = "7.4.0"

// infoSections lists INFO's sections in order. Those in infoOnDemand are left out by default.
var infoSections = []string{
	"server", "clients", "memory", "persistence", "stats", "replication", "raft", "cdc", "cpu", "modules", "commandstats", "errorstats",
	"latencystats", "cluster", "keyspace",
}

var infoOnDemand = map[string]bool{"commandstats": true, "latencystats": true}

// title returns a section's heading.
func title(section string) string {
	if section == "cpu" || section == "cdc" {
		return strings.ToUpper(section)
	}
	return strings.ToUpper(section[:1]) + section[1:]
}

func info(who *session, r *command.Reply, args [][]byte) {
	var text strings.Builder
	for _, section := range wantedSections(args[1:]) {
		if text.Len() > 0 {
			text.WriteString("\r\n")
		}
		text.WriteString("# " + title(section) + "\r\n")
		for _, f := range infoFields(who, section) {
			text.WriteString(f.Name + ":" + f.Value + "\r\n")
		}
	}
	r.Verbatim(text.String())
}

func wantedSections(args [][]byte) []string {
	byDefault := func(section string) bool { return !infoOnDemand[section] }
	wanted := make(map[string]bool)
	if len(args) == 0 {
		args = [][]byte{[]byte("default")}
	}
	for _, a := range args {
		name := strings.ToLower(string(a))
		for _, section := range infoSections {
			switch name {
			case "default":
				wanted[section] = wanted[section] || byDefault(section)
			case "all":
				wanted[section] = wanted[section] || section != "modules"
			case "everything", section:
				wanted[section] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(infoSections), func(s string) bool { return !wanted[s] })
}

// infoFields returns a section's lines: the front end's own, then the backend's.
func infoFields(who *session, section string) []InfoField {
	var f []InfoField
	switch section {
	case "server":
		f = who.srv.infoServer(who.kind)
	case "clients":
		f = who.srv.infoClients()
	case "memory":
		f = who.srv.infoMemory()
	case "persistence":
		f = who.srv.infoSaves()
	case "stats":
		f = who.srv.infoStats()
	case "replication":
		f = infoRole(who)
	case "modules":
		f = infoModules()
	case "cluster":
		f = []InfoField{{"cluster_enabled", flag(who.kind == ClusterPort)}}
	case "keyspace":
		return infoKeyspace(who)
	case "cpu":
		f = infoCPU()
	case "commandstats":
		f = who.srv.infoCommands()
	case "errorstats":
		f = infoErrors(who)
	case "latencystats":
		f = who.srv.infoLatencies()
	}
	return append(f, who.srv.backend.Info(who.home, section)...)
}

func flag(b bool) string {
	if b {
		return "1"
	}
	return "0"
}

func (s *Server) infoServer(kind PortKind) []InfoField {
	mode := "standalone"
	if kind == ClusterPort {
		mode = "cluster"
	}
	up := int64(s.now().Sub(s.started).Seconds())
	s.mu.Lock()
	port := s.mu.ports[SharedPort]
	s.mu.Unlock()
	return []InfoField{
		{"redis_version", redisVersion}, {"zankv_version", s.opt.Version}, {"redis_mode", mode},
		{"os", runtime.GOOS + " " + runtime.GOARCH}, {"arch_bits", strconv.Itoa(strconv.IntSize)},
		{"go_version", runtime.Version()}, {"process_id", strconv.Itoa(os.Getpid())},
		{"run_id", s.runID}, {"node_id", strconv.FormatUint(s.opt.NodeID, 10)}, {"tcp_port", strconv.Itoa(port)},
		{"server_time_usec", strconv.FormatInt(s.now().UnixMicro(), 10)},
		{"uptime_in_seconds", strconv.FormatInt(up, 10)}, {"uptime_in_days", strconv.FormatInt(up/86400, 10)},
	}
}

func (s *Server) infoClients() []InfoField {
	st := s.Stats()
	return []InfoField{
		{"connected_clients", strconv.Itoa(st.Clients)}, {"maxclients", strconv.FormatInt(s.settings.maxClients.Load(), 10)},
		{"blocked_clients", strconv.Itoa(st.Blocked)}, {"tracking_clients", strconv.FormatInt(s.tracked.active.Load(), 10)}, {"pubsub_clients", strconv.FormatInt(s.stats.subscribers.Load(), 10)}, {"client_buffer_bytes", strconv.FormatInt(st.BufferBytes, 10)},
	}
}

func (s *Server) infoMemory() []InfoField {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	s.peak.note(m.HeapAlloc)
	peak, system := s.peak.Load(), systemMemory()
	return []InfoField{
		{"used_memory", strconv.FormatUint(m.HeapAlloc, 10)}, {"used_memory_human", human(m.HeapAlloc)},
		{"used_memory_rss", strconv.FormatUint(rss(), 10)}, {"used_memory_rss_human", human(rss())},
		{"used_memory_peak", strconv.FormatUint(peak, 10)}, {"used_memory_peak_human", human(peak)},
		{"used_memory_peak_perc", fmt.Sprintf("%.2f%%", 100*float64(m.HeapAlloc)/float64(peak))},
		{"total_system_memory", strconv.FormatUint(system, 10)}, {"total_system_memory_human", human(system)},
		{"mem_fragmentation_ratio", strconv.FormatFloat(float64(rss())/float64(m.HeapAlloc), 'f', 2, 64)},
		{"go_heap_sys", strconv.FormatUint(m.HeapSys, 10)}, {"go_gc_cycles", strconv.FormatUint(uint64(m.NumGC), 10)},
		{"maxmemory", strconv.FormatInt(s.opt.MemoryBound, 10)}, {"maxmemory_human", human(uint64(s.opt.MemoryBound))},
		{"maxmemory_policy", "noeviction"}, {"client_buffer_limit", strconv.FormatInt(s.opt.MemoryBudget, 10)},
		{"mem_clients_normal", strconv.FormatInt(s.clientBytes(), 10)},
	}
}

// rss returns the process's resident memory in bytes, or 0 if the system doesn't provide it.
func rss() uint64 { return uint64(memory.Resident()) }

// systemMemory returns the machine's memory in bytes, or 0 if the system doesn't provide it.
func systemMemory() uint64 {
	b, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0
	}
	var kilobytes uint64
	fmt.Sscanf(string(b), "MemTotal: %d kB", &kilobytes)
	return kilobytes << 10
}

// peak is the greatest size that the heap had when it was looked at.
type peak struct{ atomic.Uint64 }

func (p *peak) note(heap uint64) {
	for was := p.Load(); heap > was && !p.CompareAndSwap(was, heap); was = p.Load() {
	}
}

// sample looks at the heap. It is cheap enough for every tick.
func (p *peak) sample() {
	heap := [1]metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap[:])
	p.note(heap[0].Value.Uint64())
}

func human(n uint64) string {
	const units = "BKMGT"
	f, i := float64(n), 0
	for f >= 1024 && i < len(units)-1 {
		f /= 1024
		i++
	}
	if i == 0 {
		return strconv.FormatUint(n, 10) + "B"
	}
	return strconv.FormatFloat(f, 'f', 2, 64) + units[i:i+1]
}

func (s *Server) infoStats() []InfoField {
	st := s.Stats()
	commands, in, out := s.rates.perSecond()
	channels, patterns, shards := s.channels.Sizes()
	kilobytes := func(perSecond float64) string { return strconv.FormatFloat(perSecond/1024, 'f', 2, 64) }
	u := func(n uint64) string { return strconv.FormatUint(n, 10) }
	return []InfoField{
		{"total_connections_received", u(st.Accepted)}, {"total_commands_processed", u(st.Commands)},
		{"instantaneous_ops_per_sec", strconv.FormatFloat(commands, 'f', 0, 64)},
		{"total_net_input_bytes", u(st.NetInBytes)}, {"total_net_output_bytes", u(st.NetOutBytes)},
		{"instantaneous_input_kbps", kilobytes(in)}, {"instantaneous_output_kbps", kilobytes(out)},
		{"evicted_keys", "0"}, {"evicted_clients", "0"},
		{"pubsub_channels", strconv.Itoa(channels)}, {"pubsub_patterns", strconv.Itoa(patterns)}, {"pubsubshard_channels", strconv.Itoa(shards)},
		{"pubsub_messages_dropped", u(s.channels.Dropped())}, {"total_error_replies", u(s.stats.errors.Load())},
		{"rejected_connections", u(st.Rejected)}, {"idle_closed_connections", u(st.IdleClosed)},
		{"client_output_buffer_limit_disconnections", u(st.StuckClosed + st.Dropped)}, {"protocol_errors", u(st.ProtocolErrors)},
		{"forwarded_requests", u(st.Forwarded)}, {"forwarded_requests_lost", u(st.ForwardLost)},
		{"forwarded_requests_served", u(st.Served)}, {"confirmed_reads", u(st.Confirmed)}, {"scan_cursors", strconv.Itoa(s.cursors.Len())},
		{"scan_restarts", u(st.ScanRestarts)},
	}
}
