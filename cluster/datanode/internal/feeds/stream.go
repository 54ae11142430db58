package feeds

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp"
)

// feedPatience bounds the search for a node that has a partition's events.
const feedPatience = 5 * time.Second

// OpenFeed implements resp.Feed.
func (sv *Service) OpenFeed(ctx context.Context, namespace string, partition int,
	from command.FeedFrom) resp.FeedReader {
	return &stream{feeds: sv, ctx: ctx, namespace: namespace, partition: uint32(partition), from: feedFrom(from)}
}

// FeedEnds implements resp.Feed. It asks the partition's leader.
func (sv *Service) FeedEnds(ctx context.Context, namespace string, partition int) (resp.FeedEnds, error) {
	own := sv.o.Address
	asked := feed.NewConsumers([]string{own}, sv.o.Dial...)
	defer asked.Close()
	log, err := asked.Retained(ctx, namespace, uint32(partition))
	if err != nil {
		return resp.FeedEnds{}, readable(err)
	}
	return resp.FeedEnds{Before: log.Oldest, Last: log.Last}, nil
}

func feedFrom(f command.FeedFrom) feed.From {
	switch {
	case f.Newest:
		return feed.Latest()
	case f.Oldest:
		return feed.Earliest()
	case f.Inclusive:
		return feed.At(f.Position)
	}
	return feed.AfterPosition(f.Position)
}

// stream implements resp.FeedReader. It reads a partition's events from this node's replica as long
// as that has them, and then from other nodes.
type stream struct {
	feeds     *Service
	ctx       context.Context
	namespace string
	partition uint32
	from      feed.From // where to continue
	local     *feed.Local
	far       *feed.Reader
	nodes     []string // addresses for far
	stop      func()   // ends far, even while it waits
	follows   bool     // far also waits for new events at the end of the log
	pending   *feed.Item
	out       resp.FeedEvent
}

// Next implements resp.FeedReader.
func (s *stream) Next() (*resp.FeedEvent, error) {
	item, err := s.next()
	var problem *feed.Error
	if errors.As(err, &problem) {
		switch problem.Kind {
		case feed.Elsewhere:
			s.leave(problem.Addresses)
			item, err = s.nextFar()
		case feed.Ahead:
			return nil, nil
		}
	}
	if err != nil {
		return nil, readable(err)
	}
	if item == nil {
		return nil, nil
	}
	s.from = feed.After(item.Stamp.Position, item.Stamp.Chain).Of(item.Stamp.History)
	s.out = resp.FeedEvent{Stamp: item.Stamp, Event: item.Event, Names: item.Names}
	return &s.out, nil
}

// readable turns an error of the feed into an error reply for the client.
func readable(err error) error {
	var problem *feed.Error
	if !errors.As(err, &problem) {
		return err
	}
	if problem.Kind == feed.Compacted {
		return resp.FeedError("COMPACTED " + problem.What)
	}
	return resp.FeedError("ERR " + problem.What)
}

func (s *stream) next() (*feed.Item, error) {
	if s.nodes == nil && s.local == nil {
		if err := s.open(); err != nil {
			return nil, err
		}
	}
	if s.local != nil {
		return s.local.Next(s.ctx)
	}
	return s.nextFar()
}

// open starts at this node's replica, or finds the nodes that have one.
func (s *stream) open() (err error) {
	s.local, err = s.feeds.server.Local(s.namespace, s.partition, s.from)
	if !errors.Is(err, feed.ErrNotHere) {
		return err
	}
	parts, err := directory{s.feeds}.Partitions(s.ctx, s.namespace)
	if err != nil {
		return err
	}
	if int(s.partition) >= len(parts) || len(parts[s.partition].Replicas) == 0 {
		return feed.ErrUnknown
	}
	s.nodes = parts[s.partition].Replicas
	return nil
}

// leave makes the stream continue on other nodes.
func (s *stream) leave(nodes []string) {
	s.Close()
	s.local, s.far, s.nodes = nil, nil, nodes
}

// nextFar reads the next event from another node, or returns nil at the end of its log. If the
// stream follows the log, it returns only events that have already arrived.
func (s *stream) nextFar() (*feed.Item, error) {
	if item := s.pending; item != nil {
		s.pending = nil
		return item, nil
	}
	if s.follows && !s.far.Buffered() {
		return nil, nil
	}
	if s.far == nil {
		if err := s.connect(false); err != nil {
			return nil, err
		}
	}
	for {
		item, err := s.far.Next()
		switch {
		case errors.Is(err, io.EOF):
			// the log is empty, so every later event is wanted
			if at, _ := s.far.Position(); at.IsZero() {
				s.from = feed.Earliest()
			}
			s.disconnect()
			return nil, nil
		case err != nil:
			s.disconnect()
			return nil, err
		case item.Event != nil:
			return item, nil
		}
	}
}

func (s *stream) connect(follow bool) (err error) {
	ctx, stop := context.WithCancel(s.ctx)
	s.stop = stop
	s.far, err = feed.Open(ctx, feed.Config{
		Nodes: s.nodes, Namespace: s.namespace, Partition: s.partition,
		From: s.from, Follow: follow, Stale: true, GiveUp: feedPatience, Logger: s.feeds.o.Logger,
		Dial: s.feeds.o.Dial,
	})
	if err != nil {
		stop()
	}
	s.follows = follow
	return err
}

// disconnect stops reading from another node, and keeps the position.
func (s *stream) disconnect() {
	if s.far == nil {
		return
	}
	if at, _ := s.far.Position(); !at.IsZero() && s.pending == nil {
		s.from = s.far.Resume()
	}
	s.stop()
	_ = s.far.Close() // an error here affects nothing that was read
	s.far, s.follows, s.pending = nil, false, nil
}

// Wait implements resp.FeedReader.
func (s *stream) Wait(ctx context.Context) error {
	if s.local != nil {
		return s.local.Wait(ctx)
	}
	if !s.follows {
		s.disconnect()
		if err := s.connect(true); err != nil {
			return err
		}
	}
	defer context.AfterFunc(ctx, s.stop)()
	for {
		item, err := s.far.Next()
		switch {
		case ctx.Err() != nil:
			s.disconnect()
			return ctx.Err()
		case err != nil:
			s.disconnect()
			var problem *feed.Error
			if errors.As(err, &problem) && problem.Kind == feed.Ahead {
				return nil
			}
			return readable(err)
		case item.Event != nil:
			s.pending = item
			return nil
		}
	}
}

// Close implements resp.FeedReader.
func (s *stream) Close() {
	if s.local != nil {
		s.local.Close()
	}
	s.disconnect()
}
