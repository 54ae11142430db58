package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// The pause between two audits is auditEvery, plus auditPerTopic for each topic.
const (
	auditEvery    = 3 * time.Second
	auditPerTopic = 50 * time.Millisecond
)

// auditor compares a ledger with the brokers: when a writer of state records opens, and then every few seconds.
// State records have no heartbeats, so an idle writer wouldn't notice a loss otherwise.
type auditor struct {
	*ledger
	sink *Sink
	// lost describes a loss from before the writer opened, or is "". resumed says that it got receipts.
	lost    string
	resumed bool
}

// openAuditor checks the receipts of a checkpoint, unless they are of another store than the writer's.
func (s *Sink) openAuditor(ctx context.Context, t *changefeed.Target, store string) (*auditor, error) {
	a := &auditor{sink: s}
	var receipts map[place]sinkReceipt
	var err error
	if t.Store == store {
		if receipts, err = parseReceipts(t.Receipts); err != nil {
			a.lost = fmt.Sprintf("records may be lost, because the checkpoint has an %v", err)
		}
	}
	a.ledger, a.resumed = newLedger(s.cluster, t.Meter, receipts), len(receipts) > 0
	var first atomic.Pointer[changefeed.Error]
	err = a.audit(ctx, time.Now(), func(at place, loss *changefeed.Error) error {
		first.CompareAndSwap(nil, loss)
		a.forget(at)
		return nil
	})
	if loss := first.Load(); loss != nil {
		a.lost = loss.What
	}
	return a, err
}

// attach gives a writer the auditor and its findings. With receipts, a partition without a record is no sign of a
// loss: compaction removes everything once all keys are deleted.
func (a *auditor) attach(o *message.Options) {
	o.Auditor, o.Tail.Lost = a, a.lost
	o.Tail.Expired = o.Tail.Expired || a.resumed && o.Tail.Last.Kind == ""
}

// Watch implements message.Auditor.
func (a *auditor) Watch(ctx context.Context) error {
	for {
		since := time.Now()
		if err := wait.For(ctx, auditEvery+time.Duration(len(a.byTopic()))*auditPerTopic); err != nil {
			return err
		}
		if err := a.audit(ctx, since, func(_ place, loss *changefeed.Error) error { return loss }); err != nil {
			return err
		}
	}
}

// onLoss handles a lost receipt. An error ends the audit. Calls may overlap.
type onLoss func(at place, loss *changefeed.Error) error

// audit checks all receipts. It shares the lookups that other writers have made after since.
func (a *auditor) audit(ctx context.Context, since time.Time, lost onLoss) error {
	topics := a.byTopic()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(spreadAtOnce)
	for topic, receipts := range topics {
		group.Go(func() error {
			err := a.auditTopic(ctx, topic, receipts, since, lost)
			if a.sink.config.byTable() && errors.Is(err, kafkago.TopicAuthorizationFailed) {
				return nil // its table may have left the changefeed; otherwise the next write fails
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	a.noteUncompacted(slices.Sorted(maps.Keys(topics)))
	return nil
}

func (a *auditor) auditTopic(ctx context.Context, topic string, receipts map[place]sinkReceipt, since time.Time,
	lost onLoss) error {
	var trying *changefeed.Error
	found, err := a.sink.lookUp(ctx, topic, since, func(err error) {
		trying = problem(err, "topic %s can't be looked up", topic)
		a.meter.Trying.Store(trying)
	})
	a.meter.Trying.CompareAndSwap(trying, nil)
	missing := errors.Is(err, errNoTopic)
	if err != nil && !missing {
		return err
	}
	for at, r := range receipts {
		if missing {
			err = a.loseTopic(at, r)
		} else {
			err = a.verify(ctx, at, r, hashTopicID(found.id))
		}
		if loss, ok := errors.AsType[*changefeed.Error](err); ok && loss.Code == changefeed.CodeSinkBehind {
			err = lost(at, loss)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// noteUncompacted names the first topic whose retention removes records.
func (a *auditor) noteUncompacted(topics []string) {
	for _, topic := range topics {
		if a.sink.catalog.get(topic).shape.expires {
			a.meter.Uncompacted.Store(&topic)
			return
		}
	}
	a.meter.Uncompacted.Store(nil)
}
