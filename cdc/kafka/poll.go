package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// maxPolls bounds the Fetch requests that wait at one broker.
	maxPolls = 8
	// followWait is how long they wait for new records, and shortWait how long the last of them does.
	followWait, shortWait = 500 * time.Millisecond, 5 * time.Millisecond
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
	quota   readQuota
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

// unknownEnd makes a poll end with the first answer that a quota doesn't delay.
const unknownEnd = -1

// poll is a reader's wish for records. It is answered once: with records, with an error, or with an
// end that the reader doesn't know.
type poll struct {
	wanted
	end       int64 // of the partition, as the reader knows it
	lastBatch int   // the size of the reader's last batch, or 0

	answer    chan fetched
	delays    chan time.Duration // those that a quota imposes before the answer; only the first unread one stays
	refusals  atomic.Int32       // their number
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

// add begins a poll at its leader.
func (p *poller) add(added *poll) {
	added.answer, added.delays = make(chan fetched, 1), make(chan time.Duration, 1)
	leader := added.leader.addr
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		added.answer <- fetched{err: net.ErrClosed}
		return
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
		maxWait, long := shortWait, 0
		if q.long < maxPolls-1 && !slices.ContainsFunc(polls, func(w *poll) bool { return w.end == unknownEnd }) {
			maxWait, long = followWait, 1
		}
		q.long += long
		p.mu.Unlock()
		open := p.request(leader, polls, maxWait)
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
	taken := make(map[place]bool, len(q.waiting))
	for _, w := range q.waiting {
		switch {
		case w.abandoned.Load():
		case taken[w.place]:
			later = append(later, w)
		default:
			taken[w.place] = true
			polls = append(polls, w)
		}
	}
	q.waiting = later
	return polls
}

// request sends one request and answers polls. It returns those that have to go on waiting.
func (p *poller) request(leader string, polls []*poll, maxWait time.Duration) (open []*poll) {
	wants, total := p.wants(polls)
	err := p.cluster.run(p.ctx, leader, func(c *conn) error {
		all, delay, err := c.fetch(p.ctx, wants, total, maxWait)
		if err != nil {
			return err
		}
		if len(all) == 0 && delay == 0 { // the polls would be repeated without a pause
			return errors.New("an answer to a fetch has neither a partition nor a delay")
		}
		if open = answerPolls(polls, all); delay > 0 {
			// The broker reads nothing from this connection meanwhile. In the pool, it would be replaced.
			p.sitOut(open, max(delay, leastDelay))
		}
		return nil
	})
	if err != nil {
		for _, w := range polls {
			w.answer <- fetched{err: err}
		}
	}
	return open
}

// wants returns what to ask for, and the limit for all partitions together.
func (p *poller) wants(polls []*poll) (wants []wanted, total int) {
	for _, w := range polls {
		wants = append(wants, w.wanted)
	}
	if p.quota.delaying() == 0 {
		return wants, pollBytes
	}
	for i, w := range polls {
		wants[i].bytes = sparingSize(w.bytes, w.lastBatch, int(w.refusals.Load()))
		total = max(total, wants[i].bytes)
	}
	return wants, total
}

// sitOut waits for a quota's delay, and tells the readers.
func (p *poller) sitOut(polls []*poll, delay time.Duration) {
	p.quota.note(delay)
	for _, w := range polls {
		w.refusals.Add(1)
		select {
		case w.delays <- delay:
		default:
		}
	}
	_ = wait.For(p.ctx, delay) // the next request reports the end
}

// answerPolls passes the parts of an answer to their polls, and returns the polls that go on waiting.
func answerPolls(polls []*poll, all map[place]fetched) (open []*poll) {
	first := true
	for _, w := range polls {
		got, ok := all[w.place]
		whole := beginsWhole(got.batches)
		crowdedOut := !first && got.end > w.offset // its reader must not conclude that there are no records
		switch {
		case first && !whole && len(got.batches) > 0:
			got.err = fmt.Errorf("%w: the broker's answer has part of a batch only", errCorrupt)
		case !ok || got.err == nil && !whole && (got.end == w.end || crowdedOut):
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
