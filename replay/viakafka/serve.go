package viakafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
)

// maxAcks is the number of acks that wait for a partition. More are dropped: targets repeat them.
const maxAcks = 64

// answer is a snapshot that was begun for a target.
type answer struct {
	request uint64
	stop    context.CancelFunc
	done    chan struct{}
}

// serve starts the goroutines that answer the partition's targets.
func (w *logWriter) serve(ctx context.Context) {
	ctx, w.stopServing = context.WithCancel(context.WithoutCancel(ctx))
	p, key := w.sink.p, partitionKey{w.identity.namespace, w.identity.partition}
	p.writers.Store(key, w)
	w.serving.Go(func() {
		defer p.writers.CompareAndDelete(key, w)
		answers := map[string]*answer{} // by target
		for {
			select {
			case a := <-w.acks:
				w.handle(ctx, &a, answers)
			case <-ctx.Done():
				return
			}
		}
	})
	if key.partition == 0 {
		w.serving.Go(func() { p.watchLibraries(ctx, &w.target) })
	}
}

func (w *logWriter) handle(ctx context.Context, a *ack, answers map[string]*answer) {
	log := w.sink.p.log.With("namespace", a.Namespace, "partition", a.Partition, "target", a.Target)
	if a.Request == 0 {
		if err := w.confirm(ctx, a); err != nil && ctx.Err() == nil {
			log.Warn("the source isn't told what a target has, and keeps tombstones for longer", "err", err)
		}
		return
	}
	last := answers[a.Target]
	if a.Cancel {
		if last != nil && last.request == a.Request {
			last.stop()
		}
		return
	}
	if last != nil && last.request == a.Request {
		select {
		case <-last.done:
			a.Begun = true
		default:
			return
		}
	}
	if last != nil {
		last.stop()
	}
	ctx, stop := context.WithCancel(ctx)
	next := &answer{request: a.Request, stop: stop, done: make(chan struct{})}
	answers[a.Target] = next
	w.serving.Go(func() {
		defer close(next.done)
		defer stop()
		if err := w.answer(ctx, a); err != nil && ctx.Err() == nil {
			log.Warn("a snapshot for a target was interrupted; the target asks again", "err", err)
		}
	})
}

// confirm passes a target's time to the source, and writes the answer to the log.
func (w *logWriter) confirm(ctx context.Context, a *ack) error {
	if a.History.Differs(w.identity.history) {
		return fmt.Errorf("the target follows history %s, and the source has %s", a.History, w.identity.history)
	}
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()
	var moment *replaypb.ConfirmResponse
	req := &replaypb.ConfirmRequest{Namespace: a.Namespace, Partition: a.Partition, Peer: a.Target, Time: a.Time}
	call := client.Call{Namespace: a.Namespace, Partition: a.Partition}
	err := w.sink.p.source.AtLeader(ctx, call, func(ctx context.Context, n client.Node) (err error) {
		moment, err = replaypb.NewReplayClient(n.Conn).Confirm(ctx, req)
		return err
	})
	if err != nil {
		return err
	}
	if err := w.checkHistory(event.History(moment.History)); err != nil {
		return err
	}
	content, err := proto.Marshal(moment)
	if err != nil {
		return err
	}
	return w.put(nil, 0, func(b []byte) []byte { return appendBytes(b, tagMoment, content) })
}

// answer writes a snapshot to the state topic, or why there is none.
func (w *logWriter) answer(ctx context.Context, a *ack) error {
	state, err := w.sink.p.topics.shelf(ctx, address{kindState, a.Namespace}, a.Partition, w.target.Partitions)
	if err != nil {
		return err
	}
	head, to := w.identity, w.newAppender(state)
	head.request, head.last, head.written = a.Request, event.Position{}, time.Now().UnixNano()
	if err := to.start(ctx, head); err != nil {
		return err
	}
	defer to.close()
	// The target has waited for a while. If the snapshot's end is in the topic, it stops there.
	why := "the producer that began it has stopped"
	if !a.Begun {
		if err = w.copySnapshot(ctx, a, to); err == nil {
			return nil
		}
		why = err.Error()
	}
	abort := func(b []byte) []byte { return appendBytes(b, tagAbort, []byte(why)) }
	if ctx.Err() == nil && to.put(nil, 0, abort) == nil {
		err = errors.Join(err, to.drain(ctx))
	}
	return err
}

func (w *logWriter) copySnapshot(ctx context.Context, a *ack, to *appender) error {
	// The source has to keep tombstones for the target from before the snapshot on.
	if err := w.confirm(ctx, a); err != nil {
		return err
	}
	// The topic may lack the events after an older snapshot.
	want := changefeed.Want{AtLeast: a.AtLeast, AfterKey: a.AfterKey, Tombstones: true}
	w.mu.Lock()
	if w.mu.at.Position.Compare(want.AtLeast) > 0 {
		want.AtLeast = w.mu.at.Position
	}
	w.mu.Unlock()
	rows, err := w.sink.p.o.Feed.Snapshot(ctx, a.Namespace, a.Partition, want)
	if err != nil {
		return err
	}
	rows = w.meter.Copy(rows)
	defer rows.Close()
	if err := w.checkHistory(rows.Base().Stamp.History); err != nil {
		return err
	}
	log := w.sink.p.log.With("namespace", a.Namespace, "partition", a.Partition, "target", a.Target)
	log.Info("a target has asked for a snapshot", "position", rows.Base().Stamp.Position.String(), "keys",
		rows.Base().Keys)
	if err := writeRows(ctx, rows, to); err != nil {
		return err
	}
	w.meter.Snapshots.Add(1)
	log.Info("a target's snapshot is in the topic")
	return nil
}

// writeRows writes a whole snapshot, and waits until it is stored.
func writeRows(ctx context.Context, rows changefeed.Rows, to *appender) error {
	from := rows.Base()
	begin := base{
		Position: from.Stamp.Position, Chain: from.Stamp.Chain, Time: from.Time, Keys: from.Keys,
		Horizons: from.Horizons,
		Gaps:     map[string][2]int64{},
	}
	for cluster, gap := range from.Gaps {
		begin.Gaps[cluster] = [2]int64{gap.After, gap.Before}
	}
	if err := to.put(nil, 0, func(b []byte) []byte { return appendJSON(b, tagBase, &begin) }); err != nil {
		return err
	}
	var count uint64
	for {
		ev, names, err := rows.Next(ctx)
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		large, err := to.reserve(ctx, ev)
		if err != nil {
			return err
		}
		count += uint64(len(ev.Mutations))
		logged := func(b []byte) []byte { return appendLogged(b, ev) }
		if err := to.put(names, large, func(b []byte) []byte { return appendItem(b, tagRows, logged) }); err != nil {
			return err
		}
	}
	if err := to.put(nil, 0, func(b []byte) []byte {
		return appendBytes(b, tagEnd,
			le.AppendUint64(nil, count))
	}); err != nil {
		return err
	}
	return to.drain(ctx)
}
