package wallclock

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

const (
	day   = 24 * time.Hour
	round = time.Second
)

// machine is a node whose system clock is off by offset.
type machine struct {
	offset atomic.Int64
	guard  atomic.Pointer[Guard] // nil while it is down
	stop   context.CancelFunc
}

type world struct {
	t        *testing.T
	machines []*machine
	delay    atomic.Int64 // of the messages in one direction
	running  sync.WaitGroup
}

func newWorld(t *testing.T, size int) *world {
	w := &world{t: t}
	for range size {
		w.machines = append(w.machines, &machine{})
	}
	t.Cleanup(w.running.Wait)
	return w
}

func (w *world) set(i int, offset time.Duration) { w.machines[i].offset.Store(int64(offset)) }

// start starts the first machines with these offsets.
func (w *world) start(offsets ...time.Duration) {
	for i, offset := range offsets {
		w.startOne(i, offset)
	}
}

func (w *world) startOne(i int, offset time.Duration) {
	m := w.machines[i]
	w.set(i, offset)
	var peers []uint64
	for id := range w.machines {
		if id != i {
			peers = append(peers, uint64(id))
		}
	}
	g := New(Options{
		System: func() time.Time { return time.Now().Add(time.Duration(m.offset.Load())) },
		Peers:  func() []uint64 { return peers }, Round: round,
		Send: func(to uint64, message Message) {
			w.running.Go(func() {
				if to < uint64(i) {
					time.Sleep(time.Duration(w.delay.Load()))
				}
				time.Sleep(time.Millisecond)
				if peer := w.machines[to].guard.Load(); peer != nil {
					peer.Receive(uint64(i), message)
				}
			})
		},
	})
	m.guard.Store(g)
	ctx, stop := context.WithCancel(w.t.Context())
	m.stop = stop
	w.running.Go(func() { g.Run(ctx, func(Status) {}) })
}

func (w *world) kill(i int) {
	w.machines[i].stop()
	w.machines[i].guard.Store(nil)
}

// want lets time pass, and checks for each running machine by how many hours its time is off, and its
// status.
func (w *world) want(after time.Duration, want string) {
	w.t.Helper()
	time.Sleep(after)
	var all []string
	for _, m := range w.machines {
		g := m.guard.Load()
		if g == nil {
			continue
		}
		text := fmt.Sprint(int(time.Until(g.Now()).Round(time.Hour).Hours()))
		switch s := g.Status(); {
		case !g.Checked():
			text += " unchecked"
		case s.Outlier:
			text += " outlier"
		case s.Disputed:
			text += " disputed"
		}
		all = append(all, text)
	}
	if got := strings.Join(all, ", "); got != want {
		w.t.Errorf("got %q, want %q", got, want)
	}
}

func TestGuard(t *testing.T) {
	const soon, long = 10 * time.Millisecond, 20 * round
	for _, story := range []struct {
		name string
		size int
		run  func(w *world)
	}{
		{"a start takes one round trip", 3, func(w *world) {
			w.start(0)
			w.want(long, "0 unchecked")
			w.startOne(1, 0)
			w.want(soon, "0, 0")
		}},
		{"a wrong clock at the start", 3, func(w *world) {
			w.start(0, day, 0)
			w.want(round, "0, 0 outlier, 0")
			w.kill(2)
			w.want(long, "0 disputed, 0 outlier")
			w.set(1, 0)
			w.want(2*round, "0, 0")
		}},
		{"a jump is never used", 3, func(w *world) {
			w.start(0, 0, 0)
			time.Sleep(round)
			w.set(0, -day)
			for range 100 {
				if time.Sleep(soon); time.Until(w.machines[0].guard.Load().Now()).Abs() > jump {
					w.t.Fatal("the node uses the new time")
				}
			}
			w.want(round, "0 outlier, 0, 0")
		}},
		{"a jump without an answer", 3, func(w *world) {
			w.start(0, 0, 0)
			time.Sleep(round)
			w.kill(1)
			w.kill(2)
			w.set(0, day)
			w.want(long, "0 disputed")
		}},
		{"one node", 1, func(w *world) {
			w.start(day)
			w.want(0, "24")
			w.set(0, 0)
			w.want(round, "0")
		}},
		{"two nodes", 2, func(w *world) {
			w.start(0, 0)
			time.Sleep(round)
			w.set(1, day)
			w.want(long, "0 disputed, 0 disputed")
			w.kill(1)
			w.startOne(1, day)
			w.want(soon, "0 disputed, 0 disputed")
			w.set(0, day)
			w.want(2*round, "24, 24")
		}},
		{"all are stepped, or were suspended", 3, func(w *world) {
			w.start(0, 0, 0)
			time.Sleep(round)
			for i := range 3 {
				w.set(i, day)
			}
			w.want(round, "24, 24, 24")
		}},
		{"all differ", 3, func(w *world) {
			w.start(0, day)
			w.want(long, "0 unchecked, 24 unchecked")
			w.startOne(2, -day)
			w.want(round, "0 disputed, 24 disputed, -24 disputed")
		}},
		{"two of five are no majority", 5, func(w *world) {
			w.start(0, 0, 0, 0, 0)
			time.Sleep(round)
			w.kill(3)
			w.kill(4)
			w.set(1, day)
			w.set(2, day)
			w.want(long, "0 disputed, 0 disputed, 0 disputed")
		}},
		{"slow answers aren't wrong", 3, func(w *world) {
			w.delay.Store(int64(4 * Tolerance))
			w.start(0, 0, 0)
			w.want(long, "0, 0, 0")
		}},
		{"an outlier has to come close", 3, func(w *world) {
			w.start(0, 0, Tolerance*5/4)
			time.Sleep(round)
			w.set(2, Tolerance*3/4)
			w.want(long, "0, 0, 0 outlier")
			w.set(2, Tolerance*3/8)
			w.want(2*round, "0, 0, 0")
		}},
	} {
		t.Run(story.name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) { story.run(newWorld(t, story.size)) })
		})
	}
}
