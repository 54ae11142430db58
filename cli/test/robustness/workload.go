package robustness

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Workload is concurrent clients that compete for a few keys. After a number of commands, a new key
// replaces an old one, so that each key's history stays short enough for the checker.
type Workload struct {
	// Connect returns a client of a node. The node's number is taken modulo the number of nodes.
	// kind selects how keys reach the partition.
	Connect func(node, kind int) *Client
	Seed    uint64
	Clients int
	// Pause is each client's pause between commands while nobody waits for progress. It leaves the
	// CPU to the recovery from a fault. Clients keep their full speed for spare more commands after
	// Progress has returned, so that the next fault meets commands in flight.
	Pause time.Duration

	began time.Time
	// acked counts answered commands. changed is signalled when it grows.
	acked   atomic.Int64
	changed chan struct{}
	wanted  atomic.Int64 // the value of acked up to which clients make no Pause
	keys    [keySlots]keySlot

	mu struct {
		sync.Mutex
		history History
		// kept are acknowledged writes to keys that only one client writes, and only once. They
		// must be there at the end.
		kept map[string]string
		// maybe are such writes of unknown outcome.
		maybe map[string]string
		// expiring counts the keys that were written with an expiry.
		expiring int
		// troubles counts the errors that clients met, by text.
		troubles map[string]int
	}
}

const (
	keySlots = 6   // keys in use at a time
	keyShare = 250 // commands for each key
	// unknownShare is how many commands an unknown outcome counts for. Such a command may take
	// effect at any later time, so a few of them already make a history hard to check.
	unknownShare = 25
	keptEvery    = 8   // one command in this many writes a key of its own
	spare        = 500 // see Pause
)

// keySlot holds one key in use. used counts the commands on all keys that the slot has held.
type keySlot struct{ used atomic.Int64 }

// NewWorkload returns a workload that isn't running yet.
func NewWorkload(seed uint64, clients int, connect func(node, kind int) *Client) *Workload {
	w := &Workload{Connect: connect, Seed: seed, Clients: clients, began: time.Now(), changed: make(chan struct{}, 1)}
	w.mu.kept, w.mu.maybe, w.mu.troubles = map[string]string{}, map[string]string{}, map[string]int{}
	return w
}

// now returns the nanoseconds since the start of the run, on the monotonic clock.
func (w *Workload) now() int64 { return time.Since(w.began).Nanoseconds() }

// Run runs the clients until ctx is done.
func (w *Workload) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for i := range w.Clients {
		wg.Go(func() { w.client(ctx, i) })
	}
	wg.Wait()
}

// client runs one client until ctx ends. It finishes a command that it has started.
func (w *Workload) client(ctx context.Context, id int) {
	rng := rand.New(rand.NewPCG(w.Seed, uint64(id)))
	rec := &Recorder{Client: id, Now: w.now}
	s := &session{Workload: w, rng: rng, rec: rec, id: id, node: id}
	s.connect()
	for n := 0; w.goesOn(ctx); n++ {
		if rng.IntN(keptEvery) == 0 {
			s.keep(n)
			continue
		}
		s.compete(n)
	}
	s.client.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.history = append(w.mu.history, rec.history...)
}

// goesOn makes a client's Pause, and reports whether it should send another command.
func (w *Workload) goesOn(ctx context.Context) bool {
	if w.Pause > 0 && w.acked.Load() >= w.wanted.Load() {
		return wait.For(ctx, w.Pause) == nil
	}
	return ctx.Err() == nil
}

// session is a client with its current connection. It moves from node to node.
type session struct {
	*Workload
	rng    *rand.Rand
	rec    *Recorder
	id     int
	node   int
	client *Client
}

func (s *session) connect() {
	if s.client != nil {
		s.client.Close()
	}
	s.client = s.Connect(s.node, s.id)
	s.node++
}

// compete runs one command on a key that other clients use too.
func (s *session) compete(n int) {
	slot := s.rng.IntN(keySlots)
	s.keys[slot].used.Add(1)
	in := Input{Op: drawOp(s.rng), Key: s.currentKey(slot)}
	if in.Op == Set || in.Op == SetNX {
		in.Value = strconv.Itoa(s.id*1_000_000 + n) // a unique number, so that INCR works on it
		if s.rng.IntN(4) == 0 {
			in.Value = "v" + in.Value
		}
	}
	_ = s.rec.Do(in, func(in Input) (Output, error) { // a command that wasn't run isn't in the history
		out, err := s.send(in)
		if out.Unknown {
			s.keys[slot].used.Add(unknownShare)
		}
		return out, err
	})
}

// currentKey returns the key that a slot holds at the moment.
func (w *Workload) currentKey(slot int) string {
	return fmt.Sprintf("r:%d:%d", slot, w.keys[slot].used.Load()/keyShare)
}

func drawOp(rng *rand.Rand) Op {
	return [...]Op{Get, Get, Get, Get, Set, Set, SetNX, Incr, Incr, Incr, Del}[rng.IntN(11)]
}

// keep writes a key that no other client writes, sometimes with an expiry. The expiry is far off or
// passes during the run.
func (s *session) keep(n int) {
	key, value := fmt.Sprintf("w:%d:%d", s.id, n), "kept"+strconv.Itoa(s.rng.IntN(1000))
	if s.rng.IntN(3) == 0 {
		s.expiring(key, value)
		return
	}
	out, err := s.send(Input{Op: Set, Key: key, Value: value})
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if out.Unknown {
		s.mu.maybe[key] = value
	} else {
		s.mu.kept[key] = value
	}
}

func (s *session) expiring(key, value string) {
	after := 30 * time.Minute
	if s.rng.IntN(2) == 0 {
		after = time.Duration(50+s.rng.IntN(1500)) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	if err := s.client.redis.Set(ctx, s.client.prefix+"x"+key, value, after).Err(); err != nil {
		s.moveOn(err)
		return
	}
	s.count()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.expiring++
}

// send runs a command on the current node. If it fails, the client moves to the next node.
func (s *session) send(in Input) (Output, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*answerLimit)
	defer cancel()
	out, err := s.client.Run(ctx, in)
	switch {
	case err != nil:
		s.moveOn(err)
	case out.Unknown:
		s.trouble("unknown outcome: " + out.Why)
		s.connect()
	default:
		s.count()
	}
	return out, err
}

// moveOn connects to the next node after a short pause, so that clients don't overload a cluster
// without leaders.
func (s *session) moveOn(err error) {
	s.trouble(err.Error())
	timer := time.NewTimer(time.Duration(5+s.rng.IntN(20)) * time.Millisecond)
	<-timer.C
	s.connect()
}

func (w *Workload) count() {
	w.acked.Add(1)
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// Progress returns when the given number of further commands has been answered. If ctx ends first,
// the error says how many were. Only one goroutine may call it at a time.
func (w *Workload) Progress(ctx context.Context, commands int64) error {
	start := w.acked.Load()
	w.wanted.Store(start + commands + spare)
	for w.acked.Load() < start+commands {
		select {
		case <-w.changed:
		case <-ctx.Done():
			return fmt.Errorf("robustness: %d of %d commands were answered; what clients met:\n%s: %w", w.acked.Load()-start, commands, w.Troubles(), ctx.Err())
		}
	}
	return nil
}

// addresses matches the only part in which the texts of equal network errors differ.
var addresses = regexp.MustCompile(`127\.0\.0\.1:\d+`)

func (w *Workload) trouble(text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text, _, _ = strings.Cut(text, " : ERR handle command") // the rest differs by key
	w.mu.troubles[addresses.ReplaceAllString(text, "node")]++
}

// Troubles returns the errors that clients met, one a line, with their counts.
func (w *Workload) Troubles() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := ""
	for _, t := range slices.Sorted(maps.Keys(w.mu.troubles)) {
		text += fmt.Sprintf("%6d × %s\n", w.mu.troubles[t], t)
	}
	return text
}

// Keys returns the keys that clients competed for.
func (w *Workload) Keys() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(maps.Keys(w.mu.history.byKey()))
}

// ReadAll reads every key that clients competed for into the history, with an additional client. So
// the check covers the final values too. Call it after Run.
func (w *Workload) ReadAll(ctx context.Context, c *Client) error {
	rec := &Recorder{Client: w.Clients, Now: w.now}
	for _, key := range w.Keys() {
		err := wait.Until(ctx, func(ctx context.Context) error { // a read without an answer says nothing
			return rec.Do(Input{Op: Get, Key: key}, func(in Input) (Output, error) {
				out, err := c.Run(ctx, in)
				if err == nil && out.Unknown {
					err = fmt.Errorf("robustness: GET %s wasn't answered", key)
				}
				return out, err
			})
		})
		if err != nil {
			return err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.history = append(w.mu.history, rec.history...)
	return nil
}

// CheckKept checks content for the keys that only one client wrote. Each acknowledged write must be
// there unchanged, and no value that nobody wrote.
func (w *Workload) CheckKept(content map[string]Entry) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, value := range w.mu.kept {
		if got, ok := content[key]; !ok || got.Value != value || got.ExpireAt != 0 {
			return fmt.Errorf("robustness: an acknowledged write is lost: SET %s %s: the store has %+v (there: %v)", key, value, got, ok)
		}
	}
	for key, got := range content {
		value, mayBe := w.mu.maybe[key]
		_, certain := w.mu.kept[key]
		if len(key) > 2 && key[:2] == "w:" && !certain && (!mayBe || value != got.Value) {
			return fmt.Errorf("robustness: the store has %s = %q, which was refused or never written", key, got.Value)
		}
	}
	return nil
}
