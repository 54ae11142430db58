package kafka

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxPolls bounds the Fetch requests that wait at one broker.
	maxPolls = 8
	// shortWait is the wait of the last of them. The others wait for followWait.
	shortWait = 5 * time.Millisecond
	// pollBytes bounds an answer for all its partitions, unless one record batch is larger.
	pollBytes = 4 * fetchBytes
)

// poller lets any number of readers wait for records on a few connections.
//
// A Fetch request can't take further partitions while it waits at the broker. So a reader gets a
// request at once while fewer than maxPolls run, and otherwise queues for the next that returns.
// The last request waits only briefly, which bounds the time in the queue. A request takes the
// whole queue, so idle partitions gather in a few requests and busy ones get their own.
type poller struct {
	cluster *cluster
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu struct {
		sync.Mutex
		brokers map[string]*pollQueue
	}
}

// pollQueue has the polls of one broker. poller.mu guards it.
type pollQueue struct {
	waiting []*poll
	workers int
	long    int // the number of workers in a request that waits for followWait
}

// poll is a reader's wish for records. It is answered once: with records, with an error, or with an
// end that the reader doesn't know.
type poll struct {
	wanted
	end       int64
	answer    chan fetched
	abandoned atomic.Bool
}

func newPoller(cl *cluster) *poller {
	p := &poller{cluster: cl}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.mu.brokers = map[string]*pollQueue{}
	return p
}

// close fails all polls and waits for the workers.
func (p *poller) close() {
	p.mu.Lock()
	p.cancel()
	p.mu.Unlock()
	p.running.Wait()
}

// add begins a poll at a partition's leader. end is the partition's end as the reader knows it.
func (p *poller) add(leader string, w wanted, end int64) *poll {
	added := &poll{wanted: w, end: end, answer: make(chan fetched, 1)}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		added.answer <- fetched{err: net.ErrClosed}
		return added
	}
	q := p.mu.brokers[leader]
	if q == nil {
		q = &pollQueue{}
		p.mu.brokers[leader] = q
	}
	q.waiting = append(q.waiting, added)
	if q.workers < maxPolls {
		q.workers++
		p.running.Go(func() { p.work(leader, q) })
	}
	return added
}

// work sends requests until the queue is empty.
func (p *poller) work(leader string, q *pollQueue) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer func() { q.workers-- }()
	for {
		polls := q.take()
		if len(polls) == 0 {
			return
		}
		wait, long := shortWait, 0
		if q.long < maxPolls-1 {
			wait, long = followWait, 1
		}
		q.long += long
		p.mu.Unlock()
		open := p.request(leader, polls, wait)
		p.mu.Lock()
		q.long -= long
		// Unanswered polls go first, because only an answer's first batch may exceed the limits.
		q.waiting = append(open, q.waiting...)
		if long == 1 && len(open) == len(polls) && q.long == maxPolls-2 && q.workers == maxPolls {
			return // the worker with the short wait takes these polls, and may then wait long
		}
	}
}

// take removes the polls for one request from the queue. A request names a partition only once.
func (q *pollQueue) take() (polls []*poll) {
	var later []*poll
	taken := make(map[source]bool, len(q.waiting))
	for _, w := range q.waiting {
		switch {
		case w.abandoned.Load():
		case taken[w.source]:
			later = append(later, w)
		default:
			taken[w.source] = true
			polls = append(polls, w)
		}
	}
	q.waiting = later
	return polls
}

// request sends one request and answers polls. It returns those that have to go on waiting.
func (p *poller) request(leader string, polls []*poll, wait time.Duration) (open []*poll) {
	wants := make([]wanted, len(polls))
	for i, w := range polls {
		wants[i] = w.wanted
	}
	var all map[source]fetched
	err := p.cluster.run(p.ctx, leader, func(c *conn) (err error) {
		all, err = c.fetchAll(p.ctx, wants, pollBytes, wait, new([]byte))
		return err
	})
	first := true
	for _, w := range polls {
		got, ok := all[w.source] // a broker that enforces a quota answers without partitions
		whole := beginsWhole(got.batches)
		switch {
		case err != nil:
			got.err = err
		case first && !whole && len(got.batches) > 0:
			got.err = fmt.Errorf("%w: the broker's answer has part of a batch only", errCorrupt)
		case !ok || got.err == nil && !whole && got.end == w.end:
			open = append(open, w)
			continue
		case !whole:
			got.batches = nil
		case len(polls) > 1: // a slow reader must not keep the others' records in memory
			got.batches = bytes.Clone(got.batches)
		}
		first = first && !whole
		w.answer <- got
	}
	return open
}

// beginsWhole reports whether b begins with a record batch that isn't cut off.
func beginsWhole(b []byte) bool {
	return len(b) >= batchHeader && int64(be.Uint32(b[atLength:]))+atLeaderEpoch <= int64(len(b))
}
