package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/zankv/zankv/cdc/changefeed"
)

// ledger has a receipt for each Kafka partition that holds state records of one partition of the namespace. It
// replaces a receipt only while the broker still has that batch, so later records never hide a loss. DESIGN.md has
// the reasons. Its methods may be called from any goroutine.
type ledger struct {
	cluster *cluster
	meter   *changefeed.Meter

	mu struct {
		sync.Mutex
		receipts map[place]sinkReceipt
		order    int64  // of the newest receipt
		text     string // the formatted receipts; "" after a change
	}
}

func newLedger(cl *cluster, meter *changefeed.Meter, receipts map[place]sinkReceipt) *ledger {
	l := &ledger{cluster: cl, meter: meter}
	l.mu.receipts = map[place]sinkReceipt{}
	maps.Copy(l.mu.receipts, receipts)
	return l
}

// Receipts implements changefeed.ReceiptWriter.
func (l *ledger) Receipts() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.text == "" {
		l.mu.text = formatReceipts(l.mu.receipts)
	}
	return l.mu.text
}

// byTopic returns a copy of the receipts.
func (l *ledger) byTopic() map[string]map[place]sinkReceipt {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string]map[place]sinkReceipt{}
	for at, r := range l.mu.receipts {
		if all[at.topic] == nil {
			all[at.topic] = map[place]sinkReceipt{}
		}
		all[at.topic][at] = r
	}
	return all
}

// add takes a new receipt, unless the partition has lost the batch of the one before.
func (l *ledger) add(ctx context.Context, at place, r sinkReceipt) error {
	l.mu.Lock()
	before, known := l.mu.receipts[at]
	l.mu.Unlock()
	if known {
		if err := l.verify(ctx, at, before, r.topic); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.next > l.mu.receipts[at].next {
		l.putLocked(at, r)
	}
	return nil
}

func (l *ledger) putLocked(at place, r sinkReceipt) {
	l.mu.order++
	r.order = l.mu.order
	l.mu.receipts[at], l.mu.text = r, ""
}

func (l *ledger) forget(at place) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.receipts, at)
	l.mu.text = ""
}

// verify returns an error with CodeSinkBehind if a receipt's batch is lost. topic is the hash of the topic's present
// id. It asks the broker only after a disruption.
func (l *ledger) verify(ctx context.Context, at place, r sinkReceipt, topic uint32) error {
	if r.topic != topic {
		return l.lose(at, r, fmt.Sprintf("topic %s was deleted and recreated", at.topic))
	}
	disruptions := l.cluster.disruptions.Load()
	if r.checked == disruptions {
		return nil
	}
	switch lost, err := l.cluster.hasLost(ctx, at, r, l.meter); {
	case errors.Is(err, errNoTopic):
		return l.loseTopic(at, r)
	case err != nil:
		return problem(err, "partition %d of topic %s: looking for acknowledged records", at.partition, at.topic)
	case lost:
		return l.lose(at, r, fmt.Sprintf("partition %d of topic %s lost records, although it had acknowledged "+
			"everything up to offset %d", at.partition, at.topic, r.next-1))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.receipts[at] == r {
		r.checked = disruptions
		l.mu.receipts[at] = r
	}
	return nil
}

func (l *ledger) loseTopic(at place, r sinkReceipt) error {
	return l.lose(at, r, fmt.Sprintf("topic %s was deleted", at.topic))
}

// lose returns the error for a lost batch. Its receipt becomes the newest, so that the next writer surely gets it.
func (l *ledger) lose(at place, r sinkReceipt, what string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.checked = unchecked
	l.putLocked(at, r)
	return &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeSinkBehind, What: what, Action: actionReopen,
	}
}
