package pubsub

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

const (
	maxQueue    = 64 << 20 // the default of Options.QueueBytes
	frameTarget = 1 << 20  // bytes after which a frame takes no further message
	frameTopics = 4096     // the most topics in a frame
	retryAfter  = 100 * time.Millisecond
	// pingEvery is the time between two pings, and the time for an answer.
	pingEvery = 2 * time.Second
	// patience is the number of pings without an answer after which a node's messages are given up. Pings are
	// counted instead of time, so that a sender that was frozen gives up nothing when it thaws.
	patience = 15
	// retryMisdirected is the pause after the address has led to another process.
	retryMisdirected = time.Second
	// retryOlder is the pause after a node has said that it doesn't know the service. When it does,
	// it connects here, which ends the pause.
	retryOlder = 10 * time.Second
)

// link sends this node's messages and interests to another node.
type link struct {
	b     *Broker
	node  Node
	conn  *grpc.ClientConn
	stop  context.CancelFunc
	kick  chan struct{} // there is something to send
	again chan struct{} // the other node has connected here, so it can be reached
	// down says that the last stream has failed for lack of a connection, or that a ping got no answer in time.
	down, pinged atomic.Bool
	refused      atomic.Bool           // the node's machine has refused the last connection
	lease        atomic.Pointer[lease] // never nil
	renewing     atomic.Bool           // a lease was asked for, and the answer hasn't come
	mu           struct {
		sync.Mutex
		out       outbox
		peer      peer
		silent    int                        // pings since the node's last sign of life
		asking    bool                       // the next frame with a version asks for a lease
		reports   map[route]*pubsubpb.Report // to be sent
		changed   map[Topic]struct{}         // topics to report; nil without a stream
		announced uint64                     // the latest version that was sent
		known     uint64                     // the latest version that the node has
		behind    bool                       // the node failed or was slow, so that nobody waits for it
		granted   time.Time                  // when the lease that the node holds has surely ended
		unheard   uint64                     // a version that Settle gave up on while Changes had subscribers
		progress  chan struct{}              // closed when the node answers, or behind changes
	}
}

// peer is what the first answer on a stream has shown about the other node.
type peer uint8

const (
	unanswered peer = iota // messages wait, because the answer says where to continue
	forgetful              // release 1.4.0 confirms no messages, so none may be sent twice
	confirming
)

// SetNodes replaces the other nodes of the cluster. It may contain this node.
func (b *Broker) SetNodes(nodes []Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wanted := make(map[uint64]Node)
	for _, n := range nodes {
		if n.ID != b.opt.Node {
			wanted[n.ID] = n
		}
	}
	former := b.links
	b.links = make(map[uint64]*link, len(wanted))
	for id, l := range former {
		if wanted[id] == l.node {
			b.links[id] = l
		} else {
			l.stop()
		}
	}
	for id, n := range wanted {
		if b.links[id] == nil && b.ctx.Err() == nil {
			b.connectLocked(n, former[id])
		}
	}
	b.countChangesLocked()
}

// Unreachable returns the nodes that this one has no connection to, or that don't answer on it.
func (b *Broker) Unreachable() map[uint64]bool { return b.down(true) }

// Silent is Unreachable without the nodes whose machines refuse connections.
func (b *Broker) Silent() map[uint64]bool { return b.down(false) }

func (b *Broker) down(withRefusing bool) map[uint64]bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	down := map[uint64]bool{}
	for id, l := range b.links {
		if l.down.Load() && (withRefusing || !l.refused.Load()) {
			down[id] = true
		}
	}
	return down
}

// connectLocked starts a link. If the node had another address, the link takes over the messages of former.
func (b *Broker) connectLocked(n Node, former *link) {
	conn, err := b.opt.Dial(n.Addr)
	if err != nil {
		b.opt.Logger.Warn("a node has an invalid address, so it gets no published messages", "node", n.ID, "address", n.Addr, "error", err)
		return
	}
	l := &link{b: b, node: n, conn: conn, kick: make(chan struct{}, 1), again: make(chan struct{}, 1)}
	l.lease.Store(new(lease))
	l.mu.out, l.mu.progress = newOutbox(), make(chan struct{})
	l.mu.reports = make(map[route]*pubsubpb.Report)
	if former != nil {
		former.progress(func() { l.mu.out, former.mu.out = former.mu.out, l.mu.out })
		l.mu.out.rewind()
	}
	ctx, stop := context.WithCancel(direct.ToNode(b.ctx, n.ID))
	l.stop = stop
	b.links[n.ID] = l
	b.group.Go(func() { l.run(ctx) })
	b.group.Go(func() { l.watch(ctx) })
}

// send queues a message.
func (l *link) send(m kept) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if dropped := l.mu.out.add(m, l.b.opt.QueueBytes); dropped > 0 {
		l.b.dropped.Add(dropped)
	}
	wakeup.Send(l.kick)
}

// note marks a topic as changed.
func (l *link) note(at Topic) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.changed != nil { // otherwise the next stream begins with all topics
		l.mu.changed[at] = struct{}{}
		wakeup.Send(l.kick)
	}
}

// run keeps a stream to the node until ctx ends.
func (l *link) run(ctx context.Context) {
	defer l.conn.Close()
	for ctx.Err() == nil {
		err := l.stream(ctx)
		pause := retryAfter
		if status.Code(err) == codes.Unimplemented {
			pause = retryOlder
		} else if direct.Misdirected(err) {
			pause = retryMisdirected
		}
		// gRPC keeps only the text of a dial's error.
		l.refused.Store(strings.Contains(status.Convert(err).Message(), syscall.ECONNREFUSED.Error()))
		l.down.Store(status.Code(err) == codes.Unavailable)
		l.fail(err)
		retry := time.NewTimer(pause)
		select {
		case <-retry.C:
		case <-l.again:
		case <-ctx.Done():
		}
		retry.Stop()
	}
}

// stream opens a stream and sends frames until it breaks.
func (l *link) stream(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// run repeats a stream itself. gRPC's own retry would hold Send on a mutex for as long as it connects.
	stream, err := pubsubpb.NewPubSubClient(l.conn).Connect(ctx, grpc.MaxRetryRPCBufferSize(0))
	if err != nil {
		return err
	}
	l.begin()
	var answers error
	ended := make(chan struct{})
	go func() { answers = l.receive(stream); close(ended) }()
	// A late answer must not count for the next stream.
	defer func() { cancel(); <-ended }()
	for {
		for f := l.nextFrame(); f != nil; f = l.nextFrame() {
			if err := stream.Send(f); errors.Is(err, io.EOF) {
				<-ended
				return answers // the reason why the node has ended the stream
			} else if err != nil {
				return err
			}
		}
		select {
		case <-l.kick:
		case <-ended:
			return answers
		}
	}
}

// watch pings the node until ctx ends, and reports the messages that are lost while it is silent.
func (l *link) watch(ctx context.Context) {
	for turn := 0; wait.For(ctx, pingEvery) == nil; turn++ {
		if report := l.ping(); report != nil {
			l.b.sendAround(report, turn)
		}
	}
}

// ping announces the version again, which the node answers. gRPC's keepalive needs 15 s to find a silent line.
// If the node is silent, ping returns the losses that it may not know of.
func (l *link) ping() *pubsubpb.Report {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.changed != nil && l.pinged.Swap(true) {
		l.down.Store(true)
	}
	l.askLocked()
	if l.mu.silent++; l.mu.silent > patience {
		l.b.dropped.Add(l.mu.out.giveUpAll())
	}
	if l.mu.silent == 1 || len(l.mu.out.losses) == 0 {
		return nil
	}
	return &pubsubpb.Report{
		From: l.b.opt.Node, To: l.node.ID, Series: l.mu.out.series, Losses: l.mu.out.lostAfter(0, time.Now()),
	}
}

// askLocked makes the next frame one that the node answers.
func (l *link) askLocked() {
	l.mu.announced = 0
	wakeup.Send(l.kick)
}

// begin marks all topics as changed, because the node forgets them with each stream.
func (l *link) begin() {
	l.b.mu.RLock()
	defer l.b.mu.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pinged.Store(false)
	l.renewing.Store(false)
	l.mu.changed, l.mu.announced = make(map[Topic]struct{}), 0
	l.b.local.each(func(at Topic) { l.mu.changed[at] = struct{}{} })
}

// nextFrame returns what waits as one frame, or nil if nothing does.
func (l *link) nextFrame() *pubsubpb.Frame {
	l.b.mu.RLock()
	defer l.b.mu.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	f := &pubsubpb.Frame{Node: l.b.opt.Node, Series: l.mu.out.series}
	l.addMessagesLocked(f)
	l.addInterestsLocked(f)
	for at, report := range l.mu.reports {
		f.Reports = append(f.Reports, report)
		delete(l.mu.reports, at)
		break // all together might exceed the size of a frame
	}
	if f.Last == 0 && len(f.Interests) == 0 && f.Version == 0 && len(f.Reports) == 0 {
		return nil
	}
	return f
}

func (l *link) addMessagesLocked(f *pubsubpb.Frame) {
	if l.mu.peer == unanswered {
		return
	}
	out := &l.mu.out
	out.fill(f, time.Now())
	if l.mu.peer == forgetful {
		out.confirm(out.sent)
		f.Messages, f.Losses = append(f.Messages, asChanges(f.Losses)...), nil
	} else if out.unasked > l.b.opt.QueueBytes/16 { // only an answer frees the room
		out.unasked, l.mu.announced = 0, 0
	}
}

func (l *link) addInterestsLocked(f *pubsubpb.Frame) {
	for at := range l.mu.changed {
		if len(f.Interests) == frameTopics {
			return
		}
		delete(l.mu.changed, at)
		f.Interests = append(f.Interests, &pubsubpb.Interest{
			Topic: wireTopic(at.Namespace, at.Kind, []byte(at.Name)), Subscribers: uint32(len(l.b.local.get(at))),
		})
	}
	if l.mu.announced != l.b.version {
		f.Version, l.mu.announced = l.b.version, l.b.version
		if l.mu.asking {
			f.Asked, l.mu.asking = l.b.clock(), false
		}
	}
}

// receive takes the node's answers until the stream ends.
func (l *link) receive(stream grpc.BidiStreamingClient[pubsubpb.Frame, pubsubpb.Known]) error {
	for {
		k, err := stream.Recv()
		if err != nil {
			return err
		}
		l.pinged.Store(false)
		l.down.Store(false)
		l.refused.Store(false)
		l.takeLease(k)
		caughtUp := false
		l.progress(func() {
			l.confirmLocked(k)
			l.mu.known, l.mu.behind, l.mu.silent = k.Version, false, 0
			if caughtUp = l.mu.unheard != 0 && l.mu.unheard <= k.Version; caughtUp {
				l.mu.unheard = 0
			}
		})
		if caughtUp {
			l.b.Lost("") // a node publishes no Changes while it knows of no subscriber
		}
	}
}

// confirmLocked frees the messages that the node has. After a stream's first answer the others are sent.
func (l *link) confirmLocked(k *pubsubpb.Known) {
	out := &l.mu.out
	if k.Series == out.series {
		out.confirm(k.Received)
	}
	if l.mu.peer != unanswered {
		return
	}
	if l.mu.peer = confirming; k.Series == 0 {
		// This node can't tell a message's age, so it would deliver old ones to new subscribers.
		l.mu.peer = forgetful
		l.b.dropped.Add(out.giveUpBefore(time.Now().Add(-settleTime)))
	}
	wakeup.Send(l.kick)
}

// progress changes the state that await looks at.
func (l *link) progress(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	close(l.mu.progress)
	l.mu.progress = make(chan struct{})
}

// fail notes that the stream has ended.
func (l *link) fail(err error) {
	first := false
	l.progress(func() {
		first = !l.mu.behind
		l.mu.peer, l.mu.behind, l.mu.changed, l.mu.known = unanswered, true, nil, 0
		l.mu.out.rewind()
		clear(l.mu.reports)
	})
	if first && l.b.ctx.Err() == nil {
		l.b.opt.Logger.Warn("a node can't get published messages", "node", l.node.ID, "address", l.node.Addr, "error", err)
	}
}

// greet notes that the node has connected here, so it is probably back.
func (l *link) greet() {
	l.mu.Lock()
	l.mu.silent = 0
	l.mu.Unlock()
	wakeup.Send(l.again)
}
