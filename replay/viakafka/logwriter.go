package viakafka

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/replay"
)

// Sink is the changefeed.Sink that writes a namespace's log to its topic.
type Sink struct {
	p     *Producer
	limit wait.Rate
	sent  atomic.Uint64
}

// Sink returns the sink of one of the producer's changefeeds.
func (p *Producer) Sink() *Sink {
	s := &Sink{p: p}
	s.limit.PerSecond = p.o.Bandwidth
	return s
}

// Stats returns the bytes that were given to Kafka, before its compression.
func (s *Sink) Stats() replay.Stats {
	return replay.Stats{BytesSent: s.sent.Load(), BytesPlain: s.sent.Load()}
}

// Close implements changefeed.Sink.
func (s *Sink) Close() error { return nil }

// Open continues a partition where its topic ends. It doesn't fence an earlier owner, whose records
// readers skip as repetitions.
func (s *Sink) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	p, name := s.p, t.Spec.Namespace
	if err := p.refuseRestored(ctx, name, t.Partition); err != nil {
		return nil, err
	}
	places, err := p.places(ctx, name, t.Partition)
	if err != nil {
		return nil, err
	}
	entries, err := p.describe(ctx, []string{name})
	if err != nil {
		return nil, err
	}
	if n := entries[0].Partitions; n != t.Partitions { // the history may be that of a partition with other keys
		return nil, sourceDown(nil, "%s has %d partitions, not %d", name, n, t.Partitions)
	}
	log, err := p.logShelf(ctx, entries[0], t.Partition)
	if err != nil {
		return nil, err
	}
	head := header{
		cluster: p.o.Cluster, namespace: name, hash: entries[0].Hash, partition: t.Partition, partitions: t.Partitions,
		history: event.History(places.History), born: places.Born, written: time.Now().UnixNano(),
	}
	tail, err := p.ownTail(ctx, log, places, t.Partitions)
	if err == nil && tail != nil {
		tail, err = log.furthest(ctx, tail)
	}
	if err != nil {
		return nil, err
	}
	if tail == nil && entries[0].growthTo(t.Partitions) != nil {
		if err := announceGrowth(ctx, p, entries[0]); err != nil {
			return nil, err
		}
	}
	if t.Partition != 0 { // watchRoom answers for all
		t.Meter.Room.CompareAndSwap(nil, new(changefeed.Room))
	}
	at := changefeed.Reached{History: head.history}
	if tail != nil {
		head.last, head.written, at.Position = tail.last, tail.written, tail.reached
	} else {
		// A peer may have a checkpoint from another link, or from a topic that was deleted.
		from := map[bool]string{true: "earliest", false: "latest"}[len(places.Peers) > 0]
		first, err := p.beginning(ctx, name, t.Partition, from)
		if err != nil {
			return nil, sourceDown(err, "the feed of %s-%d can't be read", name, t.Partition)
		}
		if first.Stamp.History.Differs(head.history) { // the first frame would pair one's position with the other's id
			return nil, sourceDown(nil, "%s-%d has got another history meanwhile, as in a growth", name, t.Partition)
		}
		head.last, at.Position = first.Stamp.Position, first.Stamp.Position
	}
	t.Meter.Reset.Store(new(fmt.Sprintf("let the targets apply topic %s, delete it, and make each target forget the "+
		"source: curl -X POST 'http://NODE-OF-TARGET:12380/syncer/forget/%s?namespace=%s'",
		log.name, p.o.Cluster, name)))
	w := &logWriter{sink: s, target: t, identity: head, acks: make(chan ack, maxAcks)}
	w.own.PerSecond = t.Spec.BandwidthBytes
	w.resume = changefeed.Resume{Known: true, Decides: true, Lags: true, After: at.Position, History: at.History,
		Store: log.ID()}
	w.appender = w.newAppender(log)
	w.mu.at, w.mu.durable = at, at
	if err := w.start(ctx, head); err != nil {
		return nil, err
	}
	// An empty frame tells consumers the history at once. A failure comes back with the next call.
	_ = w.put(nil, 0, func(b []byte) []byte { return b })
	w.serve(ctx)
	return w, nil
}

// logWriter is the changefeed.Writer of a partition's log.
type logWriter struct {
	*appender
	sink   *Sink
	target changefeed.Target
	// identity has the fields of a header that name the partition and its history.
	identity header
	resume   changefeed.Resume
	own      wait.Rate // the changefeed's bandwidth

	acks        chan ack
	stopServing context.CancelFunc
	serving     sync.WaitGroup
}

func (w *logWriter) newAppender(to *shelf) *appender {
	return &appender{
		shelf: to, budget: w.target.Budget, meter: w.target.Meter, limits: []*wait.Rate{&w.own, &w.sink.limit},
		sent: func(bytes int) { w.sink.sent.Add(uint64(bytes)) },
	}
}

func (w *logWriter) Resume() changefeed.Resume { return w.resume }

func (w *logWriter) Event(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error {
	if err := w.checkHistory(st.History); err != nil {
		return err
	}
	large, err := w.reserve(ctx, ev)
	if err != nil {
		return err
	}
	w.meter.Events.Add(1)
	w.meter.Mutations.Add(uint64(len(ev.Mutations)))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.followLocked(st.Prev, st.PrevChain)
	return w.putLocked(names, large, func(b []byte) []byte {
		w.mu.head.last, w.mu.head.written = st.Position, time.Now().UnixNano()
		w.mu.at.Position, w.mu.at.Chain, w.mu.at.Time = st.Position, st.Chain, ev.Time
		return appendEvent(b, st, ev)
	})
}

func (w *logWriter) Heartbeat(_ context.Context, position event.Position, last *event.Stamp, clock int64) error {
	if err := w.checkHistory(last.History); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.followLocked(last.Position, last.Chain)
	return w.putLocked(nil, 0, func(b []byte) []byte {
		w.mu.at.Position, w.mu.at.Time, w.mu.head.written = position, clock, time.Now().UnixNano()
		return appendBookmark(b, position, clock)
	})
}

// followLocked makes the next item follow an event. Only a frame's header can name another event
// than the last one written.
func (w *logWriter) followLocked(last event.Position, chain event.Chain) {
	if w.mu.head.last != last || w.mu.at.Chain != chain {
		w.mu.open, w.mu.head.last, w.mu.at.Chain = nil, last, chain
	}
}

func (w *logWriter) checkHistory(h event.History) error {
	if !h.Differs(w.identity.history) {
		return nil
	}
	return w.fail(&changefeed.Error{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeNeedsSync,
		What: fmt.Sprintf("%s-%d has grown, or was rebuilt or restored", w.identity.namespace, w.identity.partition),
	})
}

// BeginSnapshot does nothing: see Producer.Source.
func (w *logWriter) BeginSnapshot(context.Context, *changefeed.Base) error { return nil }
func (w *logWriter) Rows(context.Context, *event.Event, event.Names) error { return nil }
func (w *logWriter) EndSnapshot(context.Context) error                     { return nil }

// Flush does nothing, because frames are sent without being asked.
func (w *logWriter) Flush(context.Context) error { return nil }

func (w *logWriter) Durable() changefeed.Reached {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.durable
}

func (w *logWriter) Close() error {
	w.stopServing()
	w.serving.Wait()
	w.close()
	return nil
}
