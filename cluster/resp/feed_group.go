package resp

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// The leader of a partition keeps the consumer groups of its events, and answers their commands with
// ids alone (command.FeedEntry). This node reads those events from the feed and puts them into the
// reply. So no partition waits while lines are made.

const (
	feedGroupsAlone = "ERR consumer groups of change events need a connection that is bound to their namespace, and no MULTI: key "
	feedWithOthers  = "ERR XREADGROUP can't read change events together with another stream: key '%s'"
	// feedSkip is the distance in the log from which a new reader is cheaper than reading on.
	feedSkip = 256
	// feedGroupAgain is how often a waiting XREADGROUP asks although there is no new event. A change of its
	// group is no event.
	feedGroupAgain = time.Second
)

// feedGroup answers a command about a consumer group of change events.
func feedGroup(c *conn, spec *command.Spec, args [][]byte) (problem string) {
	if problem = cantReadFeeds(&c.session); problem != "" {
		return problem
	}
	if spec.Name == "xreadgroup" {
		return xreadgroup(c, spec, args)
	}
	partition, _, problem := feedPartition(&c.session, args[spec.FirstKey])
	if problem != "" {
		return problem
	}
	if spec.Name == "xgroup|create" { // a leader of an earlier release would make a key
		args = append(args[:5:5], slices.DeleteFunc(slices.Clone(args[5:]), func(a []byte) bool { return bytes.EqualFold(a, []byte("mkstream")) })...)
	}
	reply := askGroups(c, partition, spec, args)
	var whole feedEntries
	defer func() { c.srv.budget.reserve(-whole.charged) }()
	if spec.Name != "xclaim" && spec.Name != "xautoclaim" {
		whole.buf = reply
	} else if problem = whole.complete(&c.session, partition, reply); problem != "" {
		return problem
	}
	if whole.buf[0] == '-' {
		return errorText(whole.buf)
	}
	replyEntries(&c.replies, whole.buf)
	return ""
}

func errorText(reply []byte) string { return string(bytes.TrimSpace(reply[1:])) }

// askGroups runs a command at a partition's leader. It forwards even on a cluster port, because the
// key's slot doesn't tell a client where that is.
func askGroups(c *conn, partition int, spec *command.Spec, args [][]byte) []byte {
	c.round.finish()
	c.lanes.relay = c.lanes.cluster
	k := c.replies.newCall() // never stale, not even after READONLY
	k.Spec, k.Args, k.ns, k.partition = spec, args, c.session.ns, partition
	return bytes.Clone(c.round.askCall(k))
}

// countGroups asks a partition's leader for the number of its groups.
func countGroups(c *conn, partition int, key []byte) (n int64, problem string) {
	args := [][]byte{[]byte("xinfo"), []byte("groups"), key}
	spec, _, _ := command.Resolve(args, &c.srv.opt.Limits)
	head, _, _ := bytes.Cut(askGroups(c, partition, spec, args), []byte("\r\n"))
	if head[0] == '-' && errorText(head) != command.ErrNoKey { // a leader of an earlier release has no groups
		return 0, errorText(head)
	}
	n, _ = strconv.ParseInt(string(head[1:]), 10, 64)
	return n, ""
}

// groupReading is a running XREADGROUP. Its streams' readers only tell that there are new events.
type groupReading struct {
	feedReading
	spec *command.Spec
	asks [][][]byte // the command for each stream
}

func xreadgroup(c *conn, spec *command.Spec, args [][]byte) (problem string) {
	g := groupReading{feedReading: feedReading{c: c, again: feedGroupAgain}, spec: spec}
	g.line = command.Queued{Spec: spec, Args: args}
	if g.q, g.asks, problem = command.SplitXReadGroup(args); problem != "" {
		return problem
	}
	for _, key := range g.q.Keys {
		if !command.IsFeedKey(key) {
			return fmt.Sprintf(feedWithOthers, key)
		}
	}
	g.look = g.deliver
	return g.run()
}

// deliver asks each stream's leader for entries. Once some are delivered they have to reach the client,
// so another stream's refusal isn't reported. But if delivered entries can't be read, the command fails.
// The client then reads its pending entries, as after a reply that was lost.
func (g *groupReading) deliver() (problem string) {
	for i := range g.streams {
		failed, delivered := g.deliverOf(&g.streams[i], g.asks[i])
		if failed != "" && delivered {
			return failed
		}
		problem = cmp.Or(problem, failed)
	}
	if g.found() > 0 {
		return ""
	}
	return problem
}

// deliverOf fills one stream. delivered says that the leader has given entries out, or may have.
func (g *groupReading) deliverOf(s *feedStream, args [][]byte) (problem string, delivered bool) {
	// No replica is ahead of the leader. So an event that the leader doesn't have yet wakes the reader
	// that is at its end now.
	for g.q.Block >= 0 {
		if ev, err := s.in.Next(); err != nil {
			return feedProblem(err), false
		} else if ev == nil {
			break
		}
	}
	partition, _, _ := feedPartition(&g.c.session, s.key)
	reply := askGroups(g.c, partition, g.spec, args)
	switch {
	case reply[0] == '-':
		return errorText(reply), bytes.HasPrefix(reply, []byte("-UNKNOWN"))
	case isNullArray(reply):
		return "", false
	}
	_, entries, _ := bytes.Cut(reply, append(bytes.Clone(s.key), "\r\n*"...))
	count, entries, _ := bytes.Cut(entries, []byte("\r\n"))
	if problem = s.complete(&g.c.session, partition, entries); problem != "" {
		return problem, true
	}
	s.n, _ = strconv.Atoi(string(count))
	s.listed = true
	return "", true
}

// bareEntry matches an entry that lacks its event.
var bareEntry = regexp.MustCompile(`\*2\r\n\$\d+\r\n(\d+-\d+)\r\n` + regexp.QuoteMeta(command.FeedEntry))

// complete appends a leader's reply, with the events in place of the entries that lack them.
func (e *feedEntries) complete(who *session, partition int, reply []byte) (problem string) {
	ctx, cancel := context.WithTimeout(context.Background(), who.srv.opt.ForwardTimeout)
	defer cancel()
	var in FeedReader
	var last event.Position
	done := 0
	for _, match := range bareEntry.FindAllSubmatchIndex(reply, -1) {
		at, _ := event.ParsePosition(string(reply[match[2]:match[3]]))
		if in == nil || at.Index <= last.Index || at.Index > last.Index+feedSkip {
			if in != nil {
				in.Close()
			}
			in = who.feed().OpenFeed(ctx, who.mu.bound, partition, command.FeedFrom{Position: at, Inclusive: true})
		}
		e.buf, done, last = append(e.buf, reply[done:match[0]]...), match[1], at
		if problem = e.appendAt(ctx, who.srv, in, at); problem != "" {
			break
		}
	}
	if in != nil {
		in.Close()
	}
	e.buf = append(e.buf, reply[done:]...)
	return problem
}

// appendAt reads on to a position and appends its event. It waits if the replica is behind the leader.
func (e *feedEntries) appendAt(ctx context.Context, s *Server, in FeedReader, at event.Position) (problem string) {
	for {
		ev, err := in.Next()
		if err == nil && ev == nil {
			err = in.Wait(ctx)
		}
		switch {
		case err != nil:
			return feedProblem(err)
		case ev == nil || ev.Stamp.Position.Index < at.Index:
		case ev.Stamp.Position != at:
			return fmt.Sprintf("ERR %s is pending, but no event: acknowledge it", at)
		case !e.appendEvent(s, ev):
			return "ERR " + errBuffersAreFull.Error()
		default:
			return ""
		}
	}
}
