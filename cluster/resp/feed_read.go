package resp

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// maxPosition is a position after all others.
var maxPosition = event.Position{Term: math.MaxUint64, Index: math.MaxUint64}

// feedStream is one stream of an XREAD.
type feedStream struct {
	key       []byte
	in        FeedReader // nil if the key doesn't exist
	partition int
	// listed says that the stream is in the reply even without entries.
	listed bool
	feedEntries
}

// cantReadFeeds returns the error for a client that can't read change events, or "".
func cantReadFeeds(who *session) (problem string) {
	switch {
	case who.mu.bound == "":
		return unboundCommand
	case who.ns == nil:
		return noNamespace
	case who.srv.opt.Feed == nil:
		return feedOff
	}
	return ""
}

// xrange answers XRANGE.
func xrange(c *conn, args [][]byte) (problem string) {
	q, problem := command.ParseXRange(args)
	if problem == "" {
		problem = cantReadFeeds(&c.session)
	}
	if problem != "" {
		return problem
	}
	partition, ok, problem := streamPartition(c, args[1])
	if problem != "" {
		return problem
	}
	if q.Counted && q.Count == 0 {
		r := c.replies.begin()
		r.NullArray()
		c.replies.end(r)
		return ""
	}
	c.round.finish()
	var found feedEntries
	defer func() { c.srv.budget.reserve(-found.charged) }()
	if ok {
		if problem = readRange(&c.session, partition, &q, &found); problem != "" {
			return problem
		}
	}
	r := c.replies.begin()
	r.Array(found.n)
	c.replies.end(r)
	replyEntries(&c.replies, found.buf)
	return ""
}

func readRange(who *session, partition int, q *command.XRange, found *feedEntries) (problem string) {
	ctx, cancel := context.WithTimeout(context.Background(), who.srv.opt.ForwardTimeout)
	defer cancel()
	in := who.feed().OpenFeed(ctx, who.mu.bound, partition, q.From)
	defer in.Close()
	return found.fill(who.srv, in, q.To, cmp.Or(q.Count, feedCount), feedBytes)
}

// replyEntries writes entries after the header of their array. Earlier replies may be pending only
// within EXEC.
func replyEntries(q *replies, b []byte) {
	if len(q.queue) > 0 {
		q.raw(b)
		return
	}
	q.rawLarge(b)
}

// streamPartition returns the partition whose events a key names. ok is false if the key doesn't
// exist. A key of another type is an error.
func streamPartition(c *conn, key []byte) (partition int, ok bool, problem string) {
	partition, ok, problem = feedPartition(&c.session, key)
	// While EXEC's replies are being written, no partition can be asked: treat the key as absent.
	if problem != "" || ok || c.tx.answering {
		return partition, ok, problem
	}
	reply := c.round.ask(c.session.ns.partition(key), typeSpec, [][]byte{[]byte("type"), key})
	switch {
	case bytes.HasPrefix(reply, []byte("-")):
		problem = string(bytes.TrimSpace(reply[1:]))
	case !bytes.HasPrefix(reply, []byte("+none")):
		problem = command.ErrWrongType
	}
	return 0, false, problem
}

var typeSpec, xreadSpec = command.Lookup([]byte("type")), command.Lookup([]byte("xread"))

// feedReading is a running XREAD or XREADGROUP.
type feedReading struct {
	c       *conn
	line    command.Queued
	q       command.XRead
	streams []feedStream
	// look fills the streams that have entries. It is called again after each wait.
	look func() (problem string)
	// again is the longest time between two looks. With 0 only an event ends a wait.
	again time.Duration
}

// xread answers XREAD.
func xread(c *conn, args [][]byte) (problem string) {
	f := feedReading{c: c, line: command.Queued{Spec: xreadSpec, Args: args}}
	f.q, problem = command.ParseXRead(args)
	if problem == "" && len(f.q.Keys) > c.srv.opt.Limits.Batch {
		problem = c.srv.opt.Limits.BatchError(len(f.q.Keys))
	}
	if problem == "" {
		problem = cantReadFeeds(&c.session)
	}
	if problem != "" {
		return problem
	}
	f.look = f.read
	return f.run()
}

// run looks for entries, waits for some if the command says so, and replies.
func (f *feedReading) run() (problem string) {
	c := f.c
	c.round.finish()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer f.close()
	if problem = f.open(ctx); problem == "" {
		problem = f.look()
	}
	if problem == "" && f.found() == 0 && f.stranded() {
		problem = noLeader
	}
	if problem == "" && f.found() == 0 && f.q.Block >= 0 && !c.tx.answering {
		problem = f.await()
	}
	if problem == "" {
		f.closeReaders() // they hold their last events, and the client may be slow
		f.reply()
	}
	return problem
}

func (f *feedReading) open(ctx context.Context) (problem string) {
	for i, key := range f.q.Keys {
		s := feedStream{key: key}
		partition, ok, problem := streamPartition(f.c, key)
		if problem != "" {
			return problem
		}
		if ok {
			from := f.q.From[i]
			if from.Last {
				if from, problem = lastEvent(&f.c.session, partition); problem != "" {
					return problem
				}
			}
			s.partition = partition
			s.in = f.c.session.feed().OpenFeed(ctx, f.c.session.mu.bound, partition, from)
		}
		f.streams = append(f.streams, s)
	}
	return ""
}

// lastEvent returns the start of a read at a partition's last event. If the log has none, that is the
// next one.
func lastEvent(who *session, partition int) (from command.FeedFrom, problem string) {
	ctx, cancel := context.WithTimeout(context.Background(), who.srv.opt.ForwardTimeout)
	defer cancel()
	ends, err := who.feed().FeedEnds(ctx, who.mu.bound, partition)
	switch {
	case err != nil:
		return from, feedProblem(err)
	case ends.Last.Index <= ends.Before.Index:
		return command.FeedFrom{Position: ends.Before, Oldest: ends.Before.IsZero()}, ""
	}
	return command.FeedFrom{Position: ends.Last, Inclusive: true}, ""
}

func (f *feedReading) closeReaders() {
	for i := range f.streams {
		if s := &f.streams[i]; s.in != nil {
			s.in.Close()
			s.in = nil
		}
	}
}

func (f *feedReading) close() {
	f.closeReaders()
	for i := range f.streams {
		f.c.srv.budget.reserve(-f.streams[i].charged)
	}
}

// read reads the available events. Each stream has its share of the reply's bytes, so that one
// that is far behind doesn't crowd out the others.
func (f *feedReading) read() (problem string) {
	size := max(feedBytes/max(len(f.streams), 1), 1)
	for i := range f.streams {
		s := &f.streams[i]
		if s.in == nil {
			continue
		}
		count := cmp.Or(f.q.Count, feedCount)
		if f.q.From[i].Last {
			count = 1
		}
		if problem = s.fill(f.c.srv, s.in, maxPosition, count, size); problem != "" {
			return problem
		}
	}
	return ""
}

// stranded reports whether a stream's new events don't reach this node.
func (f *feedReading) stranded() bool {
	return slices.ContainsFunc(f.streams, func(s feedStream) bool {
		return s.in != nil && f.c.srv.contact.stillLost(f.c.session.ns, s.partition)
	})
}

// found returns the number of streams with events.
func (f *feedReading) found() (n int) {
	for i := range f.streams {
		if s := &f.streams[i]; s.n > 0 || s.listed {
			n++
		}
	}
	return n
}

func (f *feedReading) reply() {
	q, n := &f.c.replies, f.found()
	r := q.begin()
	switch {
	case n == 0:
		r.NullArray()
	case r.RESP3:
		r.Map(n)
	default:
		r.Array(n)
	}
	q.end(r)
	for i := range f.streams {
		s := &f.streams[i]
		if s.n == 0 && !s.listed {
			continue
		}
		r := q.begin()
		if !r.RESP3 {
			r.Array(2)
		}
		r.Bulk(s.key)
		r.Array(s.n)
		q.end(r)
		replyEntries(q, s.buf)
	}
}

// await waits until one of the streams has an event. Earlier commands are answered first. The wait
// also ends when the client disconnects or is unblocked.
func (f *feedReading) await() (problem string) {
	c := f.c
	if !c.beforeWait() {
		return ""
	}
	w := &wait{c: c, told: make(chan command.UnblockHow, 1)}
	w.remember(f.line.Spec, f.line.Args)
	w.begin()
	defer w.end()
	var late <-chan time.Time
	if f.q.Block > 0 {
		timer := time.NewTimer(time.Duration(f.q.Block) * time.Millisecond)
		defer timer.Stop()
		late = timer.C
	}
	for {
		problem, more := f.awaitOnce(w, late)
		if problem == "" && more {
			problem = f.look()
		}
		if problem != "" || !more || f.found() > 0 {
			return problem
		}
	}
}

// awaitOnce waits once. more is false if the whole wait is over.
func (f *feedReading) awaitOnce(w *wait, late <-chan time.Time) (problem string, more bool) {
	loss := f.c.srv.contact.nextLoss()
	if f.stranded() {
		return noLeader, false
	}
	ctx, cancel := context.WithCancel(context.Background())
	woken := make(chan error, len(f.streams))
	waiting := 0
	for i := range f.streams {
		if in := f.streams[i].in; in != nil {
			waiting++
			go func() { woken <- in.Wait(ctx) }()
		}
	}
	defer func() { // wait until no other goroutine uses the readers
		cancel()
		for range waiting {
			<-woken
		}
	}()
	var again <-chan time.Time
	if f.again > 0 {
		again = time.After(f.again)
	}
	select {
	case <-loss:
		if f.stranded() { // another look could wait for other nodes
			return noLeader, false
		}
		return "", true
	case <-again:
		return "", true
	case err := <-woken:
		if waiting--; err != nil {
			return feedProblem(err), false
		}
		return "", true
	case how := <-w.told:
		if w.how = how; how == command.UnblockError {
			return w.unblockedError(), false
		}
	case <-late:
	case <-w.client.gone:
		w.how = command.UnblockGone
	case <-f.c.srv.stop:
		w.how = command.UnblockGone
	}
	return "", false
}
