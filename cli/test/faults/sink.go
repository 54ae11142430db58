package faults

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/replay"
)

// sinkScheme is the scheme of the sinks that the nodes know.
const sinkScheme = "memory"

// Sinks are the sinks of all changefeeds. Like webhooks they can't tell where they are, so a changefeed depends
// on its checkpoints in etcd. An event that leaves a gap fails the test.
type Sinks struct {
	// Slow makes each event take a second. RefuseSnapshots makes each snapshot fail at its beginning.
	Slow, RefuseSnapshots atomic.Bool

	c  *Cluster
	mu struct {
		sync.Mutex
		ends map[stream]uint64 // the highest index that has arrived
		last map[string]time.Time
		// values has, for each KEY=VALUE, the positions at which it has arrived.
		values map[string]map[event.Position]bool
	}
}

// stream is a partition of a changefeed. created tells changefeeds with the same id apart.
type stream struct {
	id        string
	created   int64
	partition uint32
}

func newSinks(c *Cluster) *Sinks {
	s := &Sinks{c: c}
	s.mu.ends, s.mu.last = map[stream]uint64{}, map[string]time.Time{}
	s.mu.values = map[string]map[event.Position]bool{}
	return s
}

// Changes returns the number of different events that have written KEY=VALUE.
func (s *Sinks) Changes(value string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.values[value])
}

func (s *Sinks) options(p *process) datanode.Changefeeds {
	return datanode.Changefeeds{
		Registry: p.etcd.feeds,
		Sinks: map[string]worker.OpenSink{
			sinkScheme: func(*changefeed.Spec) (changefeed.Sink, error) { return sink{s, p}, nil },
		},
		Checks: map[string]func(context.Context, *changefeed.Spec) error{
			sinkScheme:    func(context.Context, *changefeed.Spec) error { return nil },
			replay.Scheme: func(_ context.Context, spec *changefeed.Spec) error { return replay.Check(spec) },
		},
	}
}

// Received reports whether an event has arrived at a changefeed's sink after a time.
func (s *Sinks) Received(id string, after time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.last[id].After(after)
}

// Changefeeds calls do with a client of the node's changefeeds.
func (n *Node) Changefeeds(do func(context.Context, *admin.Client) error) error {
	client, err := admin.Dial([]string{n.GRPCAddress()}, n.c.dialOption())
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(n.c.T.Context(), 2*requestTimeout)
	defer cancel()
	return do(ctx, client)
}

// Changefeed gives a command about a changefeed: create, pause, resume or remove.
func (n *Node) Changefeed(command, id string) error {
	return n.Changefeeds(func(ctx context.Context, client *admin.Client) (err error) {
		switch command {
		case "create":
			spec := changefeed.Spec{ID: id, Namespace: Namespace, SinkURI: sinkScheme + "://" + id, From: "latest"}
			_, err = client.Create(ctx, spec)
		case "pause":
			_, err = client.Pause(ctx, id)
		case "resume":
			_, err = client.Resume(ctx, id)
		case "remove":
			err = client.Remove(ctx, id)
		default:
			err = fmt.Errorf("no command %q", command)
		}
		return err
	})
}

type sink struct {
	*Sinks
	process *process
}

func (s sink) Close() error { return nil }

func (s sink) Open(_ context.Context, t changefeed.Target) (changefeed.Writer, error) {
	return &sinkWriter{sink: s, stream: stream{t.Spec.ID, t.Spec.Created, t.Partition}}, nil
}

// sinkWriter is a changefeed.Writer whose writes are durable at once. Sinks.mu guards durable.
type sinkWriter struct {
	sink
	stream  stream
	durable changefeed.Reached
	base    changefeed.Base
}

func (w *sinkWriter) Resume() changefeed.Resume { return changefeed.Resume{Expired: true} }

func (w *sinkWriter) Event(ctx context.Context, st *event.Stamp, ev *event.Event, _ event.Names) error {
	if w.Slow.Load() && wait.For(ctx, time.Second) != nil {
		return ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.process.killed.Load() {
		return nil
	}
	if end := w.mu.ends[w.stream]; end != 0 && st.Prev.Index > end {
		w.c.T.Errorf("changefeed %+v has a gap from %d to %s", w.stream, end, st.Prev)
	}
	w.mu.last[w.stream.id] = time.Now()
	for i := range ev.Mutations {
		value := fmt.Sprintf("%s=%s", ev.Mutations[i].Key, ev.Mutations[i].Value)
		if w.mu.values[value] == nil {
			w.mu.values[value] = map[event.Position]bool{}
		}
		w.mu.values[value][st.Position] = true
	}
	w.reachLocked(st.Position, st, ev.Time)
	return nil
}

func (w *sinkWriter) reachLocked(p event.Position, last *event.Stamp, time int64) {
	w.mu.ends[w.stream] = max(w.mu.ends[w.stream], p.Index)
	w.durable = changefeed.Reached{Position: p, Chain: last.Chain, History: last.History, Time: time}
}

func (w *sinkWriter) Heartbeat(_ context.Context, p event.Position, last *event.Stamp, time int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reachLocked(p, last, time)
	return nil
}

func (w *sinkWriter) BeginSnapshot(_ context.Context, base *changefeed.Base) error {
	if w.RefuseSnapshots.Load() {
		return errors.New("the sink refuses snapshots")
	}
	w.base = *base
	return nil
}

func (w *sinkWriter) EndSnapshot(ctx context.Context) error {
	return w.Heartbeat(ctx, w.base.Stamp.Position, &w.base.Stamp, w.base.Time)
}

func (w *sinkWriter) Durable() changefeed.Reached {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.durable
}

func (w *sinkWriter) Rows(context.Context, *event.Event, event.Names) error { return nil }
func (w *sinkWriter) Flush(context.Context) error                           { return nil }
func (w *sinkWriter) Failed() <-chan struct{}                               { return nil }
func (w *sinkWriter) Err() error                                            { return nil }
