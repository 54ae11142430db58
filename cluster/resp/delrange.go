package resp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/cursors"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// The front end removes a range of keys in rounds. A round runs the next command.RangeStep of some
// partitions. If clients write to one of them, a pause follows.
const (
	// rangesAtOnce bounds the partitions of a round.
	rangesAtOnce = 16
	// A pause is rangeRest times as long as the round, so writers have three fifths of the time alone.
	// A round may have waited for an election, hence longestRest.
	rangeRest   = 1.5
	longestRest = time.Second
)

// Error texts about ranges.
const (
	noRanges     = "ERR the partition's leader runs an older release, which can't delete by prefix"
	rangeStopped = "ERR the node stops"
	rangeGarbled = "ERR the partition's leader gave an answer that this node doesn't know"
	rangeBegun   = "%s (%d keys were removed before that; repeat the command for the rest)"
)

// Range is a request to remove the keys in [Start, End).
type Range struct {
	// Start isn't empty. An empty End is after all keys.
	Start, End []byte
	// DryRun only counts the keys.
	DryRun bool
	// Report is called after each round, unless it is nil.
	Report func(RangeProgress)
}

// RangeProgress says how far the removal of a Range is.
type RangeProgress struct {
	// Keys have been removed, or counted by a dry run. Tallied have been counted, and go at once when
	// their partition's count is complete.
	Keys, Tallied int64
	// Partitions is the number of partitions that are done.
	Partitions int
}

// rangePart is one partition's part of a Range.
type rangePart struct {
	partition int
	last      command.RangeResult // names the next step
	asked     bool
	call      call
}

// DeleteRange removes a range of keys from all partitions of a namespace, wherever they are led. It
// returns the number of keys, which is exact unless an error says that an outcome is unknown. An
// error has the text of a Redis error. Some partitions may be done then, and the call can be repeated.
func (s *Server) DeleteRange(ctx context.Context, ns *Namespace, r Range) (keys int64, err error) {
	if !s.beginStream() {
		return 0, errors.New(rangeStopped)
	}
	defer s.group.Done()
	return s.deleteRange(ctx, ns, r, nil, nil)
}

func (s *Server) deleteRange(
	ctx context.Context, ns *Namespace, r Range, only cursors.Selection, end *pipelineEnd,
) (int64, error) {
	first := command.RangeResult{Next: command.RemoveKeys, From: r.Start}
	if r.DryRun {
		first.Next = command.CountKeys
	}
	var left []*rangePart
	for p := range ns.Partitions {
		if only.Has(p) {
			left = append(left, &rangePart{partition: p, last: first})
		}
	}
	var ls lanes
	ls.init(s, false, end)
	var progress RangeProgress
	for len(left) > 0 {
		began, before := s.now(), len(left)
		busy, err := ls.rangeRound(ns, left[:min(before, rangesAtOnce)], r.End, &progress)
		left = slices.DeleteFunc(left, func(p *rangePart) bool { return p.last.Next == command.RangeDone })
		if progress.Partitions += before - len(left); r.Report != nil {
			r.Report(progress)
		}
		if err == nil && len(left) > 0 {
			err = s.restFromRange(ctx, busy, s.now().Sub(began))
		}
		if err != nil {
			return progress.Keys, err
		}
	}
	return progress.Keys, nil
}

// rangeRound runs the next step of each part. busy says that others have written to one of the
// partitions since its last step.
func (ls *lanes) rangeRound(ns *Namespace, parts []*rangePart, end []byte, sum *RangeProgress) (busy bool, err error) {
	defer ls.reset()
	for _, p := range parts {
		p.call = call{ns: ns, partition: p.partition, inspected: true}
		p.call.Spec, p.call.Args = p.last.Next.Command(p.last.From, end)
		ls.add(&p.call)
	}
	ls.relay = true
	ls.run()
	for _, p := range parts {
		result, failed := rangeResult(p.call.Reply.Buf)
		if failed != nil {
			err = failed
			continue
		}
		busy = busy || p.asked && result.Events != p.last.Events
		sum.Keys, sum.Tallied = sum.Keys+result.Keys, sum.Tallied+result.Tallied-p.last.Tallied
		if p.call.isWrite() && result.Keys > 0 {
			result.Events++ // the step's own event
		}
		p.last, p.asked = result, true
	}
	return busy, err
}

func rangeResult(reply []byte) (command.RangeResult, error) {
	if reply[0] == '-' {
		return command.RangeResult{}, errors.New(string(bytes.TrimSpace(reply[1:])))
	}
	result, ok := command.ParseRangeResult(bulkOf(reply))
	if !ok {
		return result, errors.New(rangeGarbled)
	}
	return result, nil
}

// restFromRange ends a round. It returns an error if no further one may begin.
func (s *Server) restFromRange(ctx context.Context, busy bool, took time.Duration) error {
	if busy {
		s.pause(min(time.Duration(rangeRest*float64(took)), longestRest))
	}
	if s.stopping.Load() {
		return errors.New(rangeStopped)
	}
	return ctx.Err()
}

// delPrefix answers DELPREFIX outside a transaction. Like FLUSHDB it covers the selected database, and
// on a cluster port the partitions that this node leads.
func (c *conn) delPrefix(args [][]byte) (problem string) {
	start, end, problem := command.PrefixRange(args[1], &c.srv.opt.Limits)
	if problem != "" {
		return problem
	}
	c.round.finish()
	c.flush()
	who := &c.session
	c.round.wrote = who.ns
	only, problem := who.covered(true)
	if problem != "" {
		return problem
	}
	keys, err := c.srv.deleteRange(context.Background(), who.ns, Range{Start: start, End: end}, only, c.lanes.end)
	switch {
	case err != nil && keys > 0:
		return fmt.Sprintf(rangeBegun, err, keys)
	case err != nil:
		return err.Error()
	}
	r := c.replies.begin()
	r.Int(keys)
	c.replies.end(r)
	return ""
}

// Followed reports whether a replica of Redis follows a namespace through some node of the cluster. No
// command tells it of a range of keys.
func (s *Server) Followed(ns *Namespace) bool {
	return s.channels.Subscribers(followers(ns.Name))+s.channels.Subscribers(followers(ns.home())) > 0
}

func followers(namespace string) pubsub.Topic {
	return pubsub.Topic{Namespace: namespace, Kind: pubsub.Replicas}
}

// follower is a replica of Redis, as a subscriber that gets no messages.
type follower struct{ id *conn }

// Receive implements pubsub.Subscriber.
func (follower) Receive(*pubsub.Message) {}

// announceReplica tells all nodes that the client follows a namespace, until end is called.
func (c *conn) announceReplica(namespace string) (end func()) {
	who, topic := follower{id: c}, followers(namespace)
	c.srv.channels.Subscribe(who, topic)
	c.srv.channels.Settle()
	return func() { c.srv.channels.Unsubscribe(who, topic) }
}
