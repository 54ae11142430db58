package resp

import (
	"bytes"
	"context"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// A partition's change events can be read as a stream, under a key that begins with
// command.FeedPrefix. Each entry is one complete event, so it can be checked against its
// chain. The entry's id is the event's position. Its fields are the numbers of the event's
// mutations, from 0; their values are the mutations as lines of JSON, as zankv-cdc tail prints
// them, without the line feed.

const (
	// feedCount is the number of entries returned when no COUNT is given. feedBytes ends a reply
	// whatever COUNT says. An entry is returned whole, so one may be larger.
	feedCount = 1000
	feedBytes = 4 << 20
	// feedCharge is the amount that is reserved from the node's budget at a time.
	feedCharge = 256 << 10

	feedOfOther     = "ERR the connection is bound to namespace '%s': its partitions' change events are read here, key '%s' isn't one of them"
	feedNoPartition = "ERR no such partition: namespace '%s' has %d, key '%s'"
	feedOff         = "ERR this node doesn't serve change events"
)

// FeedEvent is a change event of a partition.
type FeedEvent struct {
	Stamp *event.Stamp
	Event *event.Event
	Names event.Names
}

// FeedReader reads a partition's committed change events. It is for one goroutine.
type FeedReader interface {
	// Next returns the next event, or nil if there is none yet. The event is valid until the next
	// call. An error of type FeedError is meant for the client.
	Next() (*FeedEvent, error)
	// Wait returns when there may be more events, or with ctx's error.
	Wait(ctx context.Context) error
	Close()
}

// FeedError says why reading can't begin or continue. It is an error reply with its code.
type FeedError string

func (e FeedError) Error() string { return string(e) }

// Feed reads change events from this node's replica, or from other nodes if it has none. OpenFeed
// doesn't block. When ctx ends, every call of the reader returns.
type Feed interface {
	OpenFeed(ctx context.Context, namespace string, partition int, from command.FeedFrom) FeedReader
	FeedEnds(ctx context.Context, namespace string, partition int) (FeedEnds, error)
}

// feedPartition returns the partition whose events a key names. ok is false for a key without the
// prefix. problem is the error for a partition that can't be read on this connection or doesn't
// exist.
func feedPartition(who *session, key []byte) (partition int, ok bool, problem string) {
	rest, ok := bytes.CutPrefix(key, []byte(command.FeedPrefix))
	if !ok {
		return 0, false, ""
	}
	namespace, number, _ := bytes.Cut(rest, []byte{':'})
	if string(namespace) != who.mu.bound {
		return 0, true, fmt.Sprintf(feedOfOther, who.mu.bound, key)
	}
	n, err := strconv.Atoi(string(number))
	if err != nil || n < 0 || n >= who.ns.Partitions || strconv.Itoa(n) != string(number) {
		return 0, true, fmt.Sprintf(feedNoPartition, who.mu.bound, who.ns.Partitions, key)
	}
	return n, true, ""
}

// feedKey returns the first of a command's keys that names a stream of events, or nil.
func feedKey(args [][]byte, keys *keyList) []byte {
	for i := range keys.n {
		if key := args[keys.pos(i)]; command.IsFeedKey(key) {
			return key
		}
	}
	return nil
}

// feedSpec returns the spec with which a command runs: another one if it reads streams of events.
func (c *conn) feedSpec(spec *command.Spec, args [][]byte) *command.Spec {
	if spec == nil {
		return nil
	}
	feed := spec.FeedVariant()
	if feed == nil {
		return spec
	}
	if keys := c.router.keysOf(spec, args); feedKey(args, &keys) == nil {
		return spec
	}
	return feed
}

// refuseFeed returns the error for a command that writes to a stream of events, else "". Reads are
// allowed; those other than XREAD, XRANGE, XINFO, TYPE and EXISTS see an absent key. Commands about
// consumer groups come here only if they can't run.
func refuseFeed(spec *command.Spec, key []byte) string {
	if spec.HasGroups() {
		return feedGroupsAlone + "'" + string(key) + "'"
	}
	if spec.Flags&command.Write == 0 {
		return ""
	}
	return command.ErrFeedReadOnly + "'" + string(key) + "'"
}

// answerFeedKey answers a read of a stream of events. It returns false if the command is to see an
// absent key.
func answerFeedKey(c *conn, spec *command.Spec, args [][]byte, key []byte) bool {
	q := &c.replies
	info := spec.Name == "xinfo|stream" && len(args) == 3
	if q.session.ns == nil || !info && (len(args) != 2 || spec.Name != "type" && spec.Name != "exists") {
		return false
	}
	partition, _, problem := feedPartition(q.session, key)
	if problem != "" {
		return false
	}
	if info {
		if problem = describeFeed(c, partition, key); problem == "" {
			return true
		}
	}
	r := q.begin()
	switch {
	case info:
		r.Error(problem)
	case spec.Name == "exists":
		r.Int(1)
	default:
		r.Status("stream")
	}
	q.end(r)
	return true
}

func feedProblem(err error) string {
	if e, ok := err.(FeedError); ok {
		return string(e)
	}
	return "ERR reading change events failed: " + err.Error()
}
