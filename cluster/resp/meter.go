package resp

import (
	"bytes"
	"net"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// meter counts and times a connection's commands for INFO, SLOWLOG and LATENCY. A command's time
// runs from the end of the connection's previous command, or from when its bytes were read, to its
// outcome. For a write that is the commit, including retries and forwarding. Redis counts
// execution alone. Writing the reply isn't included.
//
// Commands in lanes all end with their round. Commands that may wait for keys or replicas are
// counted but not timed, because the waiting can't be told apart. The cost is one reading of the
// clock per command.
type meter struct {
	srv       *Server
	session   *session
	client    net.Conn
	addr      string        // of client, once the slow log needed it
	began     int64         // start of the current command, in ns since the server's start
	took      time.Duration // the dispatch of the previous one
	tally     tally
	spec      *command.Spec // the latest command
	specCalls uint64        // its consecutive calls that aren't in the server's figures yet
	counts    connCounts    // this round's

	last     atomic.Pointer[command.Spec] // the latest command of the rounds before
	commands atomic.Uint64                // number of commands in the rounds before
	// readOnly says that a write was refused as by a replica. conn.dismissMisled clears it.
	readOnly bool
}

type connCounts struct{ commands, in, out uint64 }

// tally sums up consecutive calls of one command, so that the shared counters are updated once for
// all of them.
type tally struct {
	spec          *command.Spec
	stats, tenant *specStats
	nanos, timed  uint64
	bucket        int
	inBucket      uint64
	failing       uint64
}

// publish lets CLIENT LIST show the current command.
func (m *meter) publish() { m.last.Store(m.spec) }

// account adds the round's figures to the server's.
func (m *meter) account() {
	if m.spec != nil {
		m.publish()
		m.srv.stats.called(m.spec, m.specCalls)
		m.specCalls = 0
	}
	m.tally.flush()
	m.srv.stats.add(&m.counts)
	m.session.tenant.stats.calls.Add(m.counts.commands)
	m.commands.Add(m.counts.commands)
	m.counts = connCounts{}
}

// sinceStart is never 0, which in call.begun stands for a call that the meter hasn't seen.
func (s *Server) sinceStart() int64 { return int64(time.Since(s.started)) + 1 }

// restart lets the next command's time begin now.
func (m *meter) restart() { m.began = m.srv.sinceStart() }

// timed records the time of the command that was just dispatched. k is the latest call in the
// queue of replies, or nil. If it is this command's and isn't answered yet, noteCall does that
// later.
func (m *meter) timed(spec *command.Spec, args [][]byte, k *call, failed bool) {
	begun := m.began
	m.restart()
	m.took = time.Duration(m.began - begun)
	switch {
	case k == nil || k.Spec == nil || k.begun != 0:
		m.note(spec, m.began-begun, args, failed)
	case k.Outcome != command.Answered || len(k.parts) > 0 || k.isLarge:
		k.begun = begun
	default:
		k.begun = begun
		m.noteCall(k, m.began)
	}
}

// noteCall records the time of an answered call in the queue.
func (m *meter) noteCall(k *call, now int64) {
	m.readOnly = m.readOnly || string(k.Reply.Buf) == "-"+readOnly+"\r\n"
	if k.begun <= 0 {
		return
	}
	failed := len(k.Reply.Buf) > 0 && k.Reply.Buf[0] == '-'
	if failed {
		m.session.countError(k.Reply.Buf)
	}
	m.note(k.Spec, now-k.begun, k.Args, failed)
	k.begun = -1
}

func (m *meter) note(spec *command.Spec, ns int64, args [][]byte, failed bool) {
	t := &m.tally
	if tenant := &m.session.tenant.stats; spec != t.spec || tenant != t.tenant {
		t.flush()
		t.spec, t.stats, t.tenant = spec, m.srv.stats.specs[spec], tenant
	}
	if failed {
		t.failing++
	}
	if t.stats.untimed {
		return
	}
	if b := timeBucket(ns); b != t.bucket {
		t.flushBucket()
		t.bucket = b
	}
	t.inBucket++
	t.timed++
	t.nanos += uint64(ns)
	if ns >= m.srv.slowFrom.Load() {
		m.slow(spec, ns, args)
	}
}

func (t *tally) flush() {
	if t.timed > 0 {
		t.stats.nanos.Add(t.nanos)
		t.tenant.nanos.Add(t.nanos)
		t.stats.timed.Add(t.timed)
		t.nanos, t.timed = 0, 0
		t.flushBucket()
	}
	if t.failing > 0 {
		t.stats.failed.Add(t.failing)
		t.failing = 0
	}
}

func (t *tally) flushBucket() {
	if t.inBucket > 0 {
		t.stats.times[t.bucket].Add(t.inBucket)
		t.tenant.times[t.bucket].Add(t.inBucket)
		t.inBucket = 0
	}
}

// rejected counts a command that was refused before it ran.
func (m *meter) rejected(args [][]byte) {
	m.restart()
	if spec := command.ResolveName(args); spec != nil {
		m.srv.stats.specs[spec].rejected.Add(1)
	}
}

// slow adds a slow command to the slow log and to the latency events.
func (m *meter) slow(spec *command.Spec, ns int64, args [][]byte) {
	s := m.srv
	if from := s.settings.slowlogSlowerThan.Load(); from >= 0 && ns/1000 >= from && spec.Flags&command.SkipSlowlog == 0 {
		if m.addr == "" {
			m.addr = m.client.RemoteAddr().String()
		}
		s.slowlog.add(slowEntry{
			at: s.now().Unix(), micros: ns / 1000, addr: m.addr, name: m.session.mu.name, owner: m.session.owner(),
		}, redacted(spec, args), int(s.settings.slowlogMaxLen.Load()))
	}
	if from := s.settings.latencyThreshold.Load(); from > 0 && ns/1e6 >= from {
		event := "command"
		if spec.Flags&command.Fast != 0 {
			event = "fast-command"
		}
		s.latency.add(event, s.now().Unix(), ns/1e6)
	}
}

// waited adds a command that may block to the slow log. As in Redis, waiting isn't counted, and a command that
// has waited in vain isn't logged.
func (m *meter) waited(w *wait, spec *command.Spec, args [][]byte) {
	ns := m.srv.sinceStart() - m.began
	if w.client != nil {
		ns = 0 // the command itself took less than anybody looks for
		if c := w.k.Reply.Buf; len(c) == 0 || c[0] == '_' || bytes.HasPrefix(c[1:], []byte("-1\r\n")) {
			return
		}
	}
	if ns >= m.srv.slowFrom.Load() {
		m.slow(spec, ns, args)
	}
}

// count counts a call. Repeated calls of one command, the usual case, cost an addition.
func (m *meter) count(spec *command.Spec) {
	if spec != m.spec {
		if m.spec != nil {
			m.srv.stats.called(m.spec, m.specCalls)
		}
		m.spec, m.specCalls = spec, 0
	}
	m.specCalls++
}
