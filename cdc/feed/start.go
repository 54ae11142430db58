package feed

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// start returns a cursor before the first event that the request asks for. want is the position
// that the request named. The entries that follow are checked against it.
func (s *subscription) start(ctx context.Context, st State) (c *logScanner, want event.Position, err error) {
	if err := s.followGrowth(&st); err != nil {
		return nil, want, err
	}
	switch from := s.req.From.(type) {
	case *feedpb.SubscribeRequest_Earliest:
		c, err = s.startStretch(st)
		return c, want, err
	case *feedpb.SubscribeRequest_Latest:
		return s.scanFrom(st, st.Head), want, nil
	case *feedpb.SubscribeRequest_After:
		if err := sameHistory(s.name(), from.After.GetPosition().Event(), event.History(from.After.GetHistory()), st.History); err != nil {
			return nil, want, err
		}
		return s.startAfter(ctx, st, from.After.GetPosition().Event(), from.After.GetChain())
	case *feedpb.SubscribeRequest_At:
		want = from.At.Event()
		if err := sameHistory(s.name(), want, event.History(s.req.History), st.History); err != nil {
			return nil, want, err
		}
		if want.Index > st.Applied.Index {
			return nil, want, beyond(s.name(), want, st.Applied)
		}
		c, err = s.seek(ctx, st, max(want.Index, 1), want)
		return c, want, err
	case *feedpb.SubscribeRequest_Time:
		c, err = s.startAtTime(ctx, st, from.Time)
		return c, want, err
	}
	return nil, want, status.Error(codes.InvalidArgument, "feed: subscribe: no starting point: give one of earliest, latest, after, at, time")
}

func (s *subscription) scanFrom(st State, from Mark) *logScanner {
	c := newLogScanner(s.src, s.req.Namespace, s.req.Partition, from, &st)
	if from.Index == st.Applied.Index {
		c.at = st.Applied
	}
	return c
}

func (s *subscription) startAfter(ctx context.Context, st State, want event.Position, chain []byte) (*logScanner, event.Position, error) {
	if want.Index > st.Applied.Index {
		return nil, want, beyond(s.name(), want, st.Applied)
	}
	c, err := s.seek(ctx, st, want.Index+1, want)
	if err != nil {
		return nil, want, err
	}
	if len(chain) > 0 && string(chain) != string(c.stamp.Chain[:]) {
		c.close()
		return nil, want, mismatch(s.name(), want, fmt.Sprintf("the chain there is %s, not %x", c.stamp.Chain, chain))
	}
	return c, want, nil
}

// seek returns a cursor from which every event at index first or later is still to come. That is
// possible if no such event was truncated. Truncated entries that are no events don't matter.
func (s *subscription) seek(ctx context.Context, st State, first uint64, want event.Position) (*logScanner, error) {
	wanted := "position " + want.String()
	has := func(r *feedpb.StatusResponse) bool { return r.Oldest.GetIndex() < first }
	from, ok, err := s.src.Mark(first - 1)
	if err != nil {
		return nil, err
	}
	if !ok || from.Index < st.Oldest.Index {
		if from = st.Oldest; from.LastEvent.Index >= first {
			return nil, s.missingError(ctx, st, wanted, has)
		}
	}
	c := s.scanFrom(st, from)
	if err = c.check(want); err == nil {
		err = c.skipTo(first-1, want)
	}
	if err == nil {
		return c, nil
	}
	c.close()
	if truncated(err) {
		return nil, s.missingError(ctx, st, wanted, has)
	}
	return nil, err
}

// startAtTime returns a cursor before the first event of time t or later. It finds the last mark
// before that event by binary search, because times rise along the log.
func (s *subscription) startAtTime(ctx context.Context, st State, t int64) (*logScanner, error) {
	wanted := time.Unix(0, t).UTC().Format(time.RFC3339Nano)
	has := func(r *feedpb.StatusResponse) bool {
		return r.Oldest.Event().IsZero() || r.OldestTime != 0 && r.OldestTime <= t
	}
	from := st.Oldest
	oldest, err := firstTime(s.src, s.req.Namespace, s.req.Partition, st, from)
	if err != nil {
		return nil, err
	}
	if whole := st.Growth != nil && from.LastEvent == st.Growth.Start; !whole && !from.LastEvent.IsZero() && oldest > t {
		return nil, s.missingError(ctx, st, wanted, has)
	}
	for low, high := from.Index, st.Applied.Index; low < high; {
		middle := low + (high-low+1)/2
		m, ok, err := s.src.Mark(middle)
		if err != nil {
			return nil, err
		}
		if !ok || m.Index <= from.Index {
			low = middle
			continue
		}
		at, err := firstTime(s.src, s.req.Namespace, s.req.Partition, st, m)
		if err != nil {
			return nil, err
		}
		if at != 0 && at < t {
			from, low = m, middle
		} else {
			high = m.Index - 1
		}
	}
	return s.passUntil(st, from, t)
}

// passUntil reads on from a mark. It returns a cursor just before the first event of time t or
// later.
func (s *subscription) passUntil(st State, from Mark, t int64) (*logScanner, error) {
	probe := s.scanFrom(st, from)
	defer probe.close()
	for {
		found, err := probe.next(st.Applied.Index)
		if err != nil {
			return nil, err
		}
		if found && probe.ev.Time < t {
			from = Mark{Index: probe.at.Index, LastEvent: probe.stamp.Position, Chain: probe.stamp.Chain}
			continue
		}
		return s.scanFrom(st, from), nil
	}
}

// missingError returns the error for a reader that wants data which this replica doesn't have. It names
// the replicas that have the data. If none has it, it names those that don't answer. If all
// answered, the data is compacted.
func (s *subscription) missingError(ctx context.Context, st State, wanted string, has func(*feedpb.StatusResponse) bool) error {
	replicas, err := s.server.replicas(ctx, s.req.Namespace, s.req.Partition)
	if err != nil {
		return err
	}
	answers := askStatus(ctx, replicas, &feedpb.StatusRequest{Namespace: s.req.Namespace, Partition: s.req.Partition}, s.server.opts.PeerDial)
	oldest := st.Oldest.LastEvent
	var have, silent []string
	for i, answer := range answers {
		switch {
		case answer.err != nil:
			silent = append(silent, replicas[i])
		case has(answer.status):
			have = append(have, replicas[i])
		case answer.status.Oldest.Event().Compare(oldest) < 0:
			oldest = answer.status.Oldest.Event()
		}
	}
	if len(have) == 0 {
		have = silent
	}
	if len(have) == 0 {
		return compacted(s.name(), wanted, oldest, st.AfterDamage)
	}
	return elsewhere(s.name(), wanted, oldest, have)
}

type statusAnswer struct {
	status *feedpb.StatusResponse
	err    error
}

// peerTimeout is the time in which a replica must answer.
const peerTimeout = 2 * time.Second

// askStatus asks all replicas for their status at once. The answers are in the order of the
// addresses. If a node has no replica of the partition, its answer is an empty log.
func askStatus(ctx context.Context, addresses []string, req *feedpb.StatusRequest, dial []grpc.DialOption) []statusAnswer {
	nodes := client.New(client.Options{GRPC: dial})
	defer nodes.Close()
	answers := make([]statusAnswer, len(addresses))
	var group sync.WaitGroup
	for i, address := range addresses {
		group.Go(func() {
			a := &answers[i]
			a.err = nodes.At(ctx, address, peerTimeout, func(ctx context.Context, n client.Node) (err error) {
				a.status, err = feedpb.NewFeedClient(n.Conn).Status(ctx, req)
				return err
			})
			if problem, ok := fromStatus(a.err); ok && (problem.Kind == Elsewhere || problem.Kind == Unknown) {
				nothing := &feedpb.Position{Term: ^uint64(0), Index: ^uint64(0)}
				*a = statusAnswer{status: &feedpb.StatusResponse{Oldest: nothing}}
			}
		})
	}
	group.Wait()
	return answers
}
