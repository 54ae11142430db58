package syncer

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/monitoring/writestats"
	"github.com/zankv/zankv/replay"
)

// sinks holds the open sinks of this process and measures their latency.
type sinks struct {
	// received has the age of events when they arrive, written their age when the target has them.
	received, written writestats.Latency
	// pending is signalled when there are events to time.
	pending chan struct{}
	mu      struct {
		sync.Mutex
		open map[*sink]bool
	}
}

func (s *sinks) init() {
	s.pending = make(chan struct{}, 1)
	s.mu.open = map[*sink]bool{}
}

// counted is a sink that writes into a cluster, or into a link's topic.
type counted interface {
	changefeed.Sink
	Stats() replay.Stats
}

// sink is a sink that is observed.
type sink struct {
	counted
	id   string // the changefeed's
	all  *sinks
	mu   sync.Mutex
	open map[uint32]*writer // by partition
	// prepare makes the target ready for a namespace, before each writer is opened. attach starts
	// what runs beside a writer. Both may be nil.
	prepare func(ctx context.Context, namespace string) error
	attach  func(ctx context.Context, t changefeed.Target) (detach func(), err error)
}

func (s *sinks) watch(spec *changefeed.Spec, opened counted) *sink {
	one := &sink{counted: opened, id: spec.ID, all: s, open: map[uint32]*writer{}}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.open[one] = true
	return one
}

// each calls visit for every open sink.
func (s *sinks) each(visit func(*sink)) {
	s.mu.Lock()
	all := slices.Collect(maps.Keys(s.mu.open))
	s.mu.Unlock()
	for _, one := range all {
		visit(one)
	}
}

// Close implements changefeed.Sink.
func (s *sink) Close() error {
	s.all.mu.Lock()
	delete(s.all.mu.open, s)
	s.all.mu.Unlock()
	return s.counted.Close()
}

// Open implements changefeed.Sink.
func (s *sink) Open(ctx context.Context, t changefeed.Target) (_ changefeed.Writer, err error) {
	if s.prepare != nil {
		if err := s.prepare(ctx, t.Spec.Namespace); err != nil {
			return nil, err
		}
	}
	one := &writer{sink: s, partition: t.Partition}
	if s.attach != nil {
		if one.detach, err = s.attach(ctx, t); err != nil {
			return nil, err
		}
	}
	if one.Writer, err = s.counted.Open(ctx, t); err != nil {
		one.endAttached()
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[t.Partition] = one
	return one, nil
}

func (s *sink) writers() []*writer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.open))
}

// maxSamples is how many events of a partition are timed at the same time. Further events aren't
// timed until there is room.
const maxSamples = 64

// writer is a changefeed.Writer that is observed.
type writer struct {
	changefeed.Writer
	sink      *sink
	partition uint32
	detach    func() // may be nil

	mu struct {
		sync.Mutex
		samples []sample
		full    *FullSync
	}
}

// sample is the position and time of an event that is being timed.
type sample struct {
	position event.Position
	time     int64
}

// FullSync is the progress of a partition's full sync.
type FullSync struct {
	Position event.Position `json:"position"` // of the snapshot
	Since    time.Time      `json:"since"`
	Keys     uint64         `json:"keys"` // read so far
	// TotalKeys is the approximate number of keys. It is 0 if this process continues a full sync
	// that another one began.
	TotalKeys uint64 `json:"total_keys"`
	Bytes     uint64 `json:"bytes"` // keys and values read so far
	// BytesPerSecond is the average since the beginning. ETASeconds is -1 if unknown.
	BytesPerSecond float64 `json:"bytes_per_second"`
	ETASeconds     float64 `json:"eta_seconds"`
}

// Hurry implements changefeed.HurriedWriter.
func (w *writer) Hurry() {
	if h, ok := w.Writer.(changefeed.HurriedWriter); ok {
		h.Hurry()
	}
}

// Wants implements changefeed.StateWriter.
func (w *writer) Wants() changefeed.Want {
	if s, ok := w.Writer.(changefeed.StateWriter); ok {
		return s.Wants()
	}
	return changefeed.Want{}
}

// GoOn implements changefeed.StateWriter.
func (w *writer) GoOn(base event.Position) event.Position {
	if s, ok := w.Writer.(changefeed.StateWriter); ok {
		return s.GoOn(base)
	}
	return base
}

// Event implements changefeed.Writer.
func (w *writer) Event(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error {
	at := sample{st.Position, ev.Time}
	w.sink.all.received.Observe(time.Since(time.Unix(0, at.time)))
	if err := w.Writer.Event(ctx, st, ev, names); err != nil {
		return err
	}
	w.mu.Lock()
	first := len(w.mu.samples) == 0
	if len(w.mu.samples) < maxSamples {
		w.mu.samples = append(w.mu.samples, at)
	}
	w.mu.Unlock()
	if first {
		wakeup.Send(w.sink.all.pending)
	}
	return nil
}

// BeginSnapshot implements changefeed.Writer.
func (w *writer) BeginSnapshot(ctx context.Context, base *changefeed.Base) error {
	full := &FullSync{Position: base.Stamp.Position, Since: time.Now(), TotalKeys: base.Keys}
	if len(w.Wants().AfterKey) > 0 {
		full.TotalKeys = 0
	}
	w.mu.Lock()
	w.mu.full = full
	w.mu.Unlock()
	return w.Writer.BeginSnapshot(ctx, base)
}

// Rows implements changefeed.Writer.
func (w *writer) Rows(ctx context.Context, ev *event.Event, names event.Names) error {
	keys, bytes := 0, 0
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		if m.WritesWhole() {
			keys++
			bytes += len(m.Key)
		}
		bytes += len(m.Value)
		for j := range m.Elements {
			bytes += len(m.Elements[j].Sub) + len(m.Elements[j].Value)
		}
	}
	w.mu.Lock()
	if f := w.mu.full; f != nil {
		f.Keys += uint64(keys)
		f.Bytes += uint64(bytes)
	}
	w.mu.Unlock()
	return w.Writer.Rows(ctx, ev, names)
}

// EndSnapshot implements changefeed.Writer.
func (w *writer) EndSnapshot(ctx context.Context) error {
	err := w.Writer.EndSnapshot(ctx)
	w.mu.Lock()
	w.mu.full = nil
	w.mu.Unlock()
	return err
}

// Close implements changefeed.Writer.
func (w *writer) Close() error {
	w.sink.mu.Lock()
	if w.sink.open[w.partition] == w {
		delete(w.sink.open, w.partition)
	}
	w.sink.mu.Unlock()
	w.endAttached()
	return w.Writer.Close()
}

func (w *writer) endAttached() {
	if w.detach != nil {
		w.detach()
	}
}

// fullSync returns the progress of the full sync, or nil if there is none.
func (w *writer) fullSync(now time.Time) *FullSync {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.full == nil {
		return nil
	}
	f := *w.mu.full
	elapsed := now.Sub(f.Since).Seconds()
	f.ETASeconds = -1
	if elapsed > 0 {
		f.BytesPerSecond = float64(f.Bytes) / elapsed
		if f.TotalKeys > 0 && f.Keys > 0 {
			f.ETASeconds = elapsed / float64(f.Keys) * float64(f.TotalKeys-min(f.Keys, f.TotalKeys))
		}
	}
	return &f
}

// measureEvery is the precision of the written latency.
const measureEvery = 5 * time.Millisecond

// measure times events until ctx is done.
func (s *sinks) measure(ctx context.Context) {
	tick := time.NewTicker(measureEvery)
	defer tick.Stop()
	for {
		select {
		case <-s.pending:
		case <-ctx.Done():
			return
		}
		for s.settle(time.Now()) {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	}
}

// settle counts the events that the target has by now. It returns true if others are still being
// timed.
func (s *sinks) settle(now time.Time) (more bool) {
	s.each(func(one *sink) {
		for _, w := range one.writers() {
			more = w.settle(now, &s.written) || more
		}
	})
	return more
}

func (w *writer) settle(now time.Time, written *writestats.Latency) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.mu.samples) == 0 {
		return false
	}
	reached, n := w.Durable().Position, 0
	for n < len(w.mu.samples) && w.mu.samples[n].position.Compare(reached) <= 0 {
		written.Observe(now.Sub(time.Unix(0, w.mu.samples[n].time)))
		n++
	}
	w.mu.samples = append(w.mu.samples[:0], w.mu.samples[n:]...)
	return len(w.mu.samples) > 0
}
