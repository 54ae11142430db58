package scrub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
)

// The defaults of Settings.
const (
	DefaultPeriod         = 24 * time.Hour
	DefaultBytesPerSecond = 16 << 20
)

const (
	// warmUp is the time after a node's start in which it begins no pass of its own accord.
	warmUp = 5 * time.Minute
	// lookEvery is the longest time between two looks for work. While a record is urgent, the node
	// looks every lookUrgently, because it may become the leader.
	lookEvery    = time.Minute
	lookUrgently = time.Second
	// largestPart bounds the time for which a replica's store is held.
	largestPart = 8 << 20
	// A turn counts as at least 1/leastShare of a part.
	leastShare = 8
)

// Settings are the operator's choices. The zero value has the defaults.
type Settings struct {
	// Off lets the node compare its partitions only on request. It still answers other leaders.
	Off bool
	// Period is the time from the end of a partition's pass to the beginning of the next.
	Period time.Duration
	// BytesPerSecond bounds the pace of all passes that the node leads, together.
	BytesPerSecond int64
}

// Replica is a replica on this node, with its namespace's magic code.
type Replica struct {
	*partition.Replica
	Magic int64
}

// Options connect a Scrubber with its node. All but Settings and Dial are required.
type Options struct {
	Settings
	Node meta.NodeID
	// Replicas returns the node's open replicas.
	Replicas func() []Replica
	// Address returns the address of a node's HTTP port, or "".
	Address func(meta.NodeID) string
	// Copy returns a name that changes with each snapshot that a replica receives; "" before the first.
	Copy func(Replica) string
	// Rebuild replaces a replica of this node by a copy of the leader's. It must not block.
	Rebuild func(r *partition.Replica, reason error)
	// Save writes the file that Load reads. Load returns nothing if there is none.
	Save   func([]byte) error
	Load   func() ([]byte, error)
	Peers  *http.Client // for the other nodes' HTTP APIs
	Logger *slog.Logger
}

// Scrubber is a node's part in comparing replicas.
type Scrubber struct {
	opts   Options
	asks   chan ask
	wake   chan struct{}
	silent sync.Map // by node: the time of its last timeout

	bytes, differences atomic.Int64

	mu struct {
		sync.Mutex
		records   map[string]*record
		unsaved   bool
		instances map[string]instance
	}

	// The goroutine of Run owns the fields below.
	schedules  map[string]*schedule
	background time.Time // when passes may begin without a request
	saved      time.Time
}

// Open reads the saved records.
func Open(opts Options) *Scrubber {
	opts.Period = cmp.Or(opts.Period, DefaultPeriod)
	opts.BytesPerSecond = cmp.Or(opts.BytesPerSecond, DefaultBytesPerSecond)
	s := &Scrubber{
		opts: opts, asks: make(chan ask), wake: make(chan struct{}, 1),
		schedules: map[string]*schedule{},
	}
	s.mu.records, s.mu.instances = s.load(), map[string]instance{}
	return s
}

// partBytes returns the size of a part: half a second's worth.
func (s *Scrubber) partBytes() int64 { return min(max(s.opts.BytesPerSecond/2, 1), largestPart) }

// Run compares the partitions that the node leads, until ctx ends. Call it when the replicas are
// open.
func (s *Scrubber) Run(ctx context.Context) {
	defer s.save()
	s.background = time.Now().Add(min(warmUp, s.opts.Period))
	var rested time.Time // the end of the pause after the last turn
	for ctx.Err() == nil {
		if !time.Now().Before(rested) {
			if r, ok := s.next(); ok {
				rested = s.serve(ctx, r)
			}
		}
		wait := s.maybeSave()
		if rest := time.Until(rested); rest > 0 {
			wait = rest
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-s.wake:
		case a := <-s.asks:
			a.done <- s.begin(ctx, a)
		}
		timer.Stop()
	}
}

// unasked reports whether the node works without a request.
func (s *Scrubber) unasked(now time.Time) bool { return !s.opts.Off && !now.Before(s.background) }

// next returns the partition whose turn it is: an urgent one before the others, and then the one
// that has waited longest.
func (s *Scrubber) next() (best Replica, ok bool) {
	now, all := time.Now(), s.opts.Replicas()
	s.forgetOthers(all)
	var urgent bool
	var served time.Time
	for _, r := range all {
		rec, at := s.recordOf(r), s.scheduleOf(r)
		wanted, newTerm := rec.urgent(), r.Leading() && at.term != r.Leadership().Term
		if r.Leading() {
			wanted = wanted && (rec.Asked || !s.opts.Off) ||
				s.unasked(now) && (newTerm || rec.Running || rec.due(s.opts.Period, now))
		}
		if !wanted || now.Before(at.notBefore) && !newTerm {
			continue
		}
		if !ok || rec.urgent() && !urgent || rec.urgent() == urgent && at.served.Before(served) {
			best, ok, urgent, served = r, true, rec.urgent(), at.served
		}
	}
	return best, ok
}

// serve gives a partition its turn, and returns the end of the pause after it. The pause keeps the
// pace. It is also as long as the turn, which spares replicas that are slower than the pace.
func (s *Scrubber) serve(ctx context.Context, r Replica) time.Time {
	began, read := time.Now(), s.partBytes()/leastShare+1
	s.scheduleOf(r).served = began
	if !r.Leading() {
		s.refresh(ctx, r)
	} else if t, err := s.newTurn(ctx, r); err == nil {
		due := !t.rec.Running && s.unasked(began) && t.rec.due(s.opts.Period, began)
		if due {
			t.rec.begin(t.voters, false, began)
		}
		changed := false
		if t.rec.Running {
			changed = t.advance(ctx)
		} else if len(t.rec.Found) > 0 {
			changed = t.repair(ctx)
		}
		if changed || due {
			t.publish(ctx)
		}
		if read = max(read, t.read); t.rec.Unpaced && t.rec.Running {
			read = 0
		}
	}
	paced := time.Duration(float64(read) / float64(s.opts.BytesPerSecond) * float64(time.Second))
	return began.Add(max(paced, 2*time.Since(began)))
}

func (s *Scrubber) scheduleOf(r Replica) *schedule {
	if s.schedules[r.Name()] == nil {
		s.schedules[r.Name()] = new(schedule)
	}
	return s.schedules[r.Name()]
}

// forgetOthers forgets the partitions that have no replica here. A replica that comes back gets its
// record from the others.
func (s *Scrubber) forgetOthers(all []Replica) {
	held := make(map[string]bool, len(all))
	for _, r := range all {
		held[r.Name()] = true
	}
	maps.DeleteFunc(s.schedules, func(name string, _ *schedule) bool { return !held[name] })
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.records, func(name string, _ *record) bool { return !held[name] })
	maps.DeleteFunc(s.mu.instances, func(name string, _ instance) bool { return !held[name] })
}

// ErrNoVoter means that the node to keep has no voting replica of the partition.
var ErrNoVoter = errors.New("it has no voting replica of the partition")

type ask struct {
	Replica
	keep    meta.NodeID
	unpaced bool
	done    chan error
}

// Ask begins a pass over a partition that this node leads, in place of a running one. It returns
// when the pass has begun. If keep isn't 0, that node's replica is right wherever replicas differ.
func (s *Scrubber) Ask(ctx context.Context, r Replica, keep meta.NodeID) error {
	return s.request(ctx, ask{Replica: r, keep: keep})
}

func (s *Scrubber) request(ctx context.Context, a ask) error {
	a.done = make(chan error, 1)
	select {
	case s.asks <- a:
		return <-a.done
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Scrubber) begin(ctx context.Context, a ask) error {
	t, err := s.newTurn(ctx, a.Replica)
	if err != nil {
		return err
	}
	if a.keep != 0 && !slices.Contains(t.voters, a.keep) {
		return fmt.Errorf("node %d: %w", a.keep, ErrNoVoter)
	}
	t.rec.begin(t.voters, true, time.Now())
	t.rec.Keep, t.rec.Unpaced, t.pauses, t.notBefore = a.keep, a.unpaced, 0, time.Time{}
	t.publish(ctx)
	s.opts.Logger.Info("a comparison of replicas was requested", "partition", a.Name(), "keep", uint64(a.keep))
	return nil
}
