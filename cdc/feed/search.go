package feed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// search finds a replica that can serve. It tries each replica once per round and pauses after each
// round. It is for one goroutine.
type search struct {
	ctx       context.Context
	nodes     []string
	namespace string
	partition uint32
	leader    bool // try the leader first, not last
	probes    int  // see isFar
	giveUp    time.Duration
	dial      []grpc.DialOption
	logger    *slog.Logger

	queue   []string // replicas still to be tried in this round
	current string
	unled   []string  // replicas that have refused in this round with errUnled
	served  bool      // a replica has delivered something in this round
	round   []error   // the errors of this round
	since   time.Time // time of the first failure since the last success
	rounds  int       // complete rounds since the last success
	refused int       // consecutive rounds in which every replica refused for a lasting reason
}

func (s *search) name() string { return fmt.Sprintf("%s-%d", s.namespace, s.partition) }

// succeeded resets the record of failures, because a replica has delivered something.
func (s *search) succeeded() {
	s.served = true
	if !s.since.IsZero() {
		s.queue, s.round, s.since, s.rounds, s.refused = nil, nil, time.Time{}, 0, 0
	}
}

// roundPauses are the pauses between rounds.
var roundPauses = wait.Backoff{First: 50 * time.Millisecond, Longest: 5 * time.Second, Jitter: true}

// refusals is the number of rounds in which every replica must refuse before the refusal is final. A
// replica may still start or catch up.
const refusals = 5

// next returns the next replica to try. At the start of a round it calls order for the list.
func (s *search) next(order func() ([]string, error)) (string, error) {
	if len(s.queue) == 0 {
		queue, err := order()
		if err != nil {
			return "", err
		}
		s.queue, s.unled, s.served = queue, nil, false
	}
	s.current, s.queue = s.queue[0], s.queue[1:]
	return s.current, nil
}

// failed handles a failed call. It returns nil if the next replica should be tried, or else the
// error for the user. passes reports whether a problem that every replica names goes away by
// itself. at is the requested position, for the log.
func (s *search) failed(err error, passes func(*Error) bool, at string) error {
	if ctxErr := s.ctx.Err(); ctxErr != nil {
		return ctxErr
	}
	if errors.Is(err, errUnled) && !slices.Contains(s.unled, s.current) {
		s.postpone()
		return nil
	}
	problem, named := fromStatus(err)
	if !named {
		named = errors.As(err, &problem)
	}
	if named {
		err = problem
		switch problem.Kind {
		case Compacted, Mismatch:
			return problem
		case Elsewhere:
			s.prefer(problem.Addresses)
		}
	}
	s.logger.Warn("feed: a replica can't serve", "replica", s.current, "namespace", s.namespace, "partition", s.partition, "after", at, "err", err)
	if s.since.IsZero() {
		s.since = time.Now()
	}
	s.round = append(s.round, err)
	if len(s.queue) > 0 {
		return nil
	}
	return s.endRound(passes)
}

// prefer moves the given replicas to the front of this round, because they are said to have the
// position.
func (s *search) prefer(addresses []string) {
	for _, address := range addresses {
		i := slices.Index(s.queue, address)
		if i > 0 {
			s.queue = slices.Insert(slices.Delete(s.queue, i, i+1), 0, address)
		}
	}
}

// endRound pauses before the next round, or gives up.
func (s *search) endRound(passes func(*Error) bool) error {
	problem := refusal(s.round)
	s.refused++
	if problem == nil || passes(problem) {
		s.refused = 0
	}
	if s.refused >= refusals {
		return problem
	}
	if silent := time.Since(s.since); s.giveUp > 0 && silent > s.giveUp {
		return fmt.Errorf("feed %s: no replica served for %s: %w", s.name(), silent.Round(time.Second), errors.Join(s.round...))
	}
	pause := roundPauses.Pause(s.rounds)
	s.rounds++
	s.round = nil
	return wait.For(s.ctx, pause)
}

// refusal returns one of the round's problems if every replica named one. That is the error for the
// user if nothing changes.
func refusal(round []error) *Error {
	var found *Error
	for _, err := range round {
		problem, ok := errors.AsType[*Error](err)
		if !ok {
			return nil
		}
		if found == nil || found.Kind == Elsewhere {
			found = problem
		}
	}
	return found
}

// candidates returns the replicas in the order in which to try them.
func (s *search) candidates() ([]string, error) {
	p, err := s.ask()
	if err != nil {
		return nil, err
	}
	order := slices.Clone(p.Replicas)
	rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	rank := func(address string) int {
		if address == s.current && !s.leader { // it has just failed, and may be silent
			return 2
		}
		if (address == p.Leader) == s.leader {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(order, func(a, b string) int { return rank(a) - rank(b) })
	return order, nil
}

// ask asks the configured nodes for the partition's replicas. It keeps no
// connection: a process has a reader for each partition, and they rarely ask.
func (s *search) ask() (p *feedpb.Partition, err error) {
	nodes := client.New(client.Options{Nodes: s.nodes, AskWithin: peerTimeout, GRPC: s.dial})
	defer nodes.Close()
	p, err = client.Ask(s.ctx, nodes, func(ctx context.Context, n client.Node) (*feedpb.Partition, error) {
		return askPartition(ctx, n, s.namespace, s.partition)
	})
	if all, ok := errors.AsType[client.Unanswered](err); ok {
		s.current = all[len(all)-1].Address
	}
	return p, unanimous(err)
}

// unanimous turns the errors of nodes that were asked in vain into one. That is a problem only if
// every node named one, because a node that has just started knows no namespace. Other errors stay.
func unanimous(err error) error {
	all, ok := errors.AsType[client.Unanswered](err)
	if !ok {
		return err
	}
	var failures []error
	for _, e := range all {
		failures = append(failures, e.Err)
	}
	if problem := refusal(failures); problem != nil {
		return problem
	}
	// The errors aren't wrapped, so that the problem of one node doesn't count as an answer of all.
	return errors.New(errors.Join(failures...).Error())
}

// askPartition asks a node for the addresses of a partition's replicas. There is at least one. If the node
// knows no leader, they come with canvass.ErrIncomplete.
func askPartition(ctx context.Context, n client.Node, namespace string, partition uint32) (*feedpb.Partition, error) {
	resp, err := feedpb.NewFeedClient(n.Conn).Partitions(ctx, &feedpb.PartitionsRequest{Namespace: namespace})
	if problem, ok := fromStatus(err); ok {
		return nil, problem
	}
	if err != nil {
		return nil, fmt.Errorf("feed: ask %s for the partitions of %s: %w", n.Address, namespace, err)
	}
	for _, p := range resp.Partitions {
		switch {
		case p.Number != partition || len(p.Replicas) == 0:
		case p.Leader == "":
			return p, canvass.ErrIncomplete
		default:
			return p, nil
		}
	}
	return nil, &Error{Kind: Unknown,
		What: fmt.Sprintf("feed %s-%d: %s knows no such partition; the namespace has %d", namespace, partition, n.Address, len(resp.Partitions))}
}

// connection is a stream from one replica.
type connection[T any] struct {
	address string
	client  *client.Client // its own, so that streams share no flow control
	stream  grpc.ClientStream
	cancel  context.CancelFunc
	silent  *time.Timer
}

// connect calls a method of a replica. It makes the request once it is connected, and so knows whether the replica
// is far away. The stream is canceled if it delivers nothing for the duration silence.
func connect[T any](s *search, address string, silence time.Duration, method string,
	request func(far bool) any) (*connection[T], error) {
	own := client.New(client.Options{GRPC: streamOptions(s.dial)})
	conn, err := own.Conn(address)
	if err != nil {
		return nil, errors.Join(err, own.Close())
	}
	ctx, cancel := context.WithCancel(s.callContext(address))
	c := &connection[T]{address: address, client: own, cancel: cancel, silent: time.AfterFunc(silence, cancel)}
	began := time.Now()
	if c.stream, err = conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method); err == nil {
		err = c.stream.SendMsg(request(s.isFar(ctx, conn, time.Since(began))))
	}
	if err == nil {
		err = c.stream.CloseSend()
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// pinned returns dial options with which all connections of a reader stay with one cluster.
func pinned(dial []grpc.DialOption) []grpc.DialOption {
	return append(slices.Clip(dial), direct.PinIn(dial))
}

// streamOptions returns the dial options for a connection that carries a stream.
func streamOptions(more []grpc.DialOption) []grpc.DialOption {
	return append(slices.Clone(more),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(limits.Message)),
		grpc.WithInitialWindowSize(windowBytes), grpc.WithInitialConnWindowSize(windowBytes))
}

func (c *connection[T]) close() {
	c.silent.Stop()
	c.cancel()
	c.client.Close()
}

// receive waits for a message for at most the duration silence. That detects a replica that hangs
// without closing the connection.
func (c *connection[T]) receive(silence time.Duration) (*T, error) {
	c.silent.Reset(silence)
	m := new(T)
	err := c.stream.RecvMsg(m)
	if !c.silent.Stop() && err != nil {
		return nil, fmt.Errorf("feed: %s said nothing for %s", c.address, silence)
	}
	return m, err
}
