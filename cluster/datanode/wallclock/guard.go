package wallclock

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
)

const (
	// looks is the number of times in a round that the system's clock is read.
	looks = 4
	// sampleRounds is the number of rounds for which a sample counts.
	sampleRounds = 5
	// noise is the change of a shift that comes from reading two clocks one after the other.
	noise = 50 * time.Microsecond
)

// Message is a question for a peer's clock, or the answer.
type Message struct {
	Answer bool
	// Life and Sent are the asker's, and the answer repeats them. Life changes when the asker starts
	// or its clock jumps. Sent is a time on its monotonic clock.
	Life uint64
	Sent time.Duration
	// Wall is the peer's system clock, in ns since 1970. Steady says that a majority has confirmed
	// that clock since its last jump.
	Wall   int64
	Steady bool
}

// Options configure a Guard. All are required. The Guard calls the functions with its lock held.
type Options struct {
	// System reads the system's clock.
	System func() time.Time
	// Peers returns the other nodes that take part.
	Peers func() []uint64
	// Send sends a message without waiting. It may be lost.
	Send func(to uint64, m Message)
	// Round is the interval between two questions to a peer.
	Round time.Duration
}

// Guard compares a node's clock with those of its peers.
type Guard struct {
	opts    Options
	zero    time.Time    // of the monotonic clock
	used    atomic.Int64 // judge.used
	checked atomic.Bool  // judge.checked
	changed chan struct{}

	mu struct {
		sync.Mutex
		judge
		life  uint64
		peers []uint64
		asked time.Duration // when the peers were asked last
	}
}

// New returns a Guard whose time is that of the system's clock.
func New(opts Options) *Guard {
	g := &Guard{opts: opts, zero: time.Now(), changed: make(chan struct{}, 1)}
	g.mu.samples, g.mu.life, g.mu.asked = map[uint64]sample{}, rand.Uint64(), -opts.Round
	g.mu.own, _ = g.read()
	g.mu.used = g.mu.own
	g.used.Store(int64(g.mu.used))
	return g
}

// Now returns the node's time. The result has no monotonic reading.
func (g *Guard) Now() time.Time { return time.Unix(0, g.used.Load()+int64(time.Since(g.zero))) }

// Checked reports whether the node has compared its clock since it started, or has no peers.
func (g *Guard) Checked() bool {
	if g.checked.Load() {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lookLocked()
	return g.mu.checked || len(g.mu.peers) == 0
}

// Status returns the result of the comparison.
func (g *Guard) Status() Status {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mu.status(len(g.mu.peers))
}

// Run compares the clocks until ctx ends. It calls changed soon after the node has become checked or
// an outlier, and after it has ceased to be one.
func (g *Guard) Run(ctx context.Context, changed func(Status)) {
	ticker := time.NewTicker(g.opts.Round / looks)
	defer ticker.Stop()
	for {
		g.mu.Lock()
		g.lookLocked()
		g.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-g.changed:
			changed(g.Status())
		case <-ticker.C:
		}
	}
}

// Receive handles a peer's message.
func (g *Guard) Receive(from uint64, m Message) {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer g.decideLocked(g.mu.checked, g.mu.outlier)
	g.observeLocked()
	now, counts := time.Since(g.zero), slices.Contains(g.mu.peers, from)
	if m.Answer {
		if counts && m.Life == g.mu.life {
			slack := (now - m.Sent) / 2
			g.mu.samples[from] = sample{shift: time.Duration(m.Wall) - now + slack, slack: slack, at: now, steady: m.Steady}
		}
		return
	}
	m.Answer, m.Wall, m.Steady = true, int64(g.mu.own+now), g.mu.steady()
	g.opts.Send(from, m)
	if _, known := g.mu.samples[from]; counts && !known { // it has just started, and an election may follow
		g.opts.Send(from, Message{Life: g.mu.life, Sent: now})
	}
}

// read returns the shift of the system's clock, and the most by which that may be wrong. The process
// may be paused between the readings.
func (g *Guard) read() (shift, slack time.Duration) {
	before := time.Since(g.zero)
	wall := g.opts.System()
	slack = (time.Since(g.zero) - before) / 2
	return time.Duration(wall.UnixNano()) - before - slack, slack
}

// observeLocked reads the system's clock and the list of peers, and drops the samples that don't count
// any more.
func (g *Guard) observeLocked() {
	m := &g.mu
	if own, slack := g.read(); (own-m.own).Abs() > slack+noise && m.observe(own) {
		m.life, m.asked = rand.Uint64(), -g.opts.Round
	}
	peers := g.opts.Peers()
	if !slices.Equal(peers, m.peers) {
		m.peers, m.asked = peers, -g.opts.Round
		maps.DeleteFunc(m.samples, func(id uint64, _ sample) bool { return !slices.Contains(peers, id) })
	}
	oldest := time.Since(g.zero) - sampleRounds*g.opts.Round
	maps.DeleteFunc(m.samples, func(_ uint64, s sample) bool { return s.at < oldest })
}

// lookLocked asks the peers if that is due: once a round, and at each look until the first comparison.
func (g *Guard) lookLocked() {
	m := &g.mu
	defer g.decideLocked(m.checked, m.outlier)
	g.observeLocked()
	every, now := g.opts.Round, time.Since(g.zero)
	if !m.checked {
		every /= 2 * looks
	}
	if now-m.asked < every {
		return
	}
	m.asked = now
	for _, id := range m.peers {
		g.opts.Send(id, Message{Life: m.life, Sent: now})
	}
}

// decideLocked publishes a new decision. The arguments are from the last one.
func (g *Guard) decideLocked(checked, outlier bool) {
	m := &g.mu
	m.decide(len(m.peers))
	g.used.Store(int64(m.used)) // first, so that whoever sees checked gets that time
	g.checked.Store(m.checked)
	if m.checked != checked || m.outlier != outlier {
		wakeup.Send(g.changed)
	}
}
