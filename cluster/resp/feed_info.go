package resp

import (
	"context"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// FeedEnds are the positions between which a partition's change events can be read.
type FeedEnds struct {
	// Before is the event before the oldest one left; zero if the log has all.
	Before event.Position
	// Last is the last event; zero if there is none.
	Last event.Position
}

// describeFeed answers XINFO STREAM for a stream of events. It has the fields of Redis that the log
// knows; the number of entries isn't one of them.
func describeFeed(c *conn, partition int, key []byte) (problem string) {
	q, who := &c.replies, &c.session
	if problem := cantReadFeeds(who); problem != "" {
		return problem
	}
	var first, last feedEntries
	defer func() { who.srv.budget.reserve(-first.charged - last.charged) }()
	ends, problem := readEnds(who, partition, &first, &last)
	if problem != "" {
		return problem
	}
	groups, problem := countGroups(c, partition, key)
	if problem != "" {
		return problem
	}
	r := q.begin()
	r.Map(5)
	r.BulkString("last-generated-id")
	r.BulkString(ends.Last.String())
	r.BulkString("max-deleted-entry-id")
	r.BulkString(ends.Before.String())
	r.BulkString("groups")
	r.Int(groups)
	r.BulkString("first-entry")
	appendEntry(r, &first)
	r.BulkString("last-entry")
	appendEntry(r, &last)
	q.end(r)
	return ""
}

// readEnds returns the ends of a partition's log, and reads the events there. If that fails and the log
// was truncated meanwhile, it begins again.
func readEnds(who *session, partition int, first, last *feedEntries) (ends FeedEnds, problem string) {
	ctx, cancel := context.WithTimeout(context.Background(), who.srv.opt.ForwardTimeout)
	defer cancel()
	read := func(e *feedEntries, from command.FeedFrom) (problem string) {
		in := who.feed().OpenFeed(ctx, who.mu.bound, partition, from)
		defer in.Close()
		return e.fill(who.srv, in, maxPosition, 1, feedBytes)
	}
	for {
		now, err := who.feed().FeedEnds(ctx, who.mu.bound, partition)
		if err != nil {
			return ends, feedProblem(err)
		}
		if problem != "" && now.Before == ends.Before {
			return ends, problem
		}
		ends = now
		first.buf, first.n, last.buf, last.n = first.buf[:0], 0, last.buf[:0], 0
		if ends.Last.Index <= ends.Before.Index { // the log has no event left
			return ends, ""
		}
		if problem = read(first, command.FeedFrom{Position: ends.Before, Oldest: ends.Before.IsZero()}); problem == "" {
			problem = read(last, command.FeedFrom{Position: ends.Last, Inclusive: true})
		}
		if problem == "" {
			return ends, ""
		}
	}
}

func appendEntry(r *command.Reply, e *feedEntries) {
	if e.n == 0 {
		r.Null()
		return
	}
	r.Buf = append(r.Buf, e.buf...)
}
