package pubsub

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

const (
	maxQueue    = 64 << 20 // the default of Options.QueueBytes
	frameTarget = 1 << 20  // bytes after which a frame takes no further message
	frameTopics = 4096     // the most topics in a frame
	overhead    = 128      // bytes that a waiting message costs beyond its content
	settleTime  = time.Second
	retryAfter  = 100 * time.Millisecond
	// pingEvery is the time between two pings, and the time for an answer.
	pingEvery = 2 * time.Second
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
	mu           struct {
		sync.Mutex
		open      bool // messages may wait: there is a stream, or an attempt to open one
		messages  []*pubsubpb.Message
		bytes     int
		changed   map[Topic]struct{} // topics to report
		missed    map[string]bool    // namespaces whose Changes found no room to wait
		announced uint64             // the latest version that was sent
		known     uint64             // the latest version that the node has
		behind    bool               // the node failed or was slow, so that nobody waits for it
		progress  chan struct{}      // closed when known or behind changes
	}
}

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
	for id, l := range b.links {
		if wanted[id] != l.node {
			l.stop()
			delete(b.links, id)
		}
	}
	for id, n := range wanted {
		if b.links[id] == nil && b.ctx.Err() == nil {
			b.connectLocked(n)
		}
	}
	b.countChangesLocked()
}

// Unreachable returns the nodes that this one has no connection to, or that don't answer on it.
func (b *Broker) Unreachable() map[uint64]bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	down := map[uint64]bool{}
	for id, l := range b.links {
		if l.down.Load() {
			down[id] = true
		}
	}
	return down
}

func (b *Broker) connectLocked(n Node) {
	conn, err := b.opt.Dial(n.Addr)
	if err != nil {
		b.opt.Logger.Warn("a node has an invalid address, so it gets no published messages", "node", n.ID, "address", n.Addr, "error", err)
		return
	}
	l := &link{b: b, node: n, conn: conn, kick: make(chan struct{}, 1), again: make(chan struct{}, 1)}
	l.mu.open, l.mu.progress, l.mu.missed = true, make(chan struct{}), make(map[string]bool)
	ctx, stop := context.WithCancel(direct.ToNode(b.ctx, n.ID))
	l.stop = stop
	b.links[n.ID] = l
	b.group.Go(func() { l.run(ctx) })
}

// send queues a message, or drops it if the node can't be reached or too many wait.
func (l *link) send(m *pubsubpb.Message) {
	size := len(m.Topic.Name) + len(m.Payload) + overhead
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !l.mu.open:
		return
	case l.mu.bytes > 0 && l.mu.bytes+size > cmp.Or(l.b.opt.QueueBytes, maxQueue):
		l.b.dropped.Add(1)
		if Kind(m.Topic.Kind) == Changes {
			l.mu.missed[m.Topic.Namespace] = true
			wakeup.Send(l.kick)
		}
		return
	}
	l.mu.messages = append(l.mu.messages, m)
	l.mu.bytes += size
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
		l.down.Store(status.Code(err) == codes.Unavailable)
		l.fail(err)
		retry := time.NewTimer(pause)
		select {
		case <-retry.C:
		case <-l.again:
		case <-ctx.Done():
		}
		retry.Stop()
		l.mu.Lock()
		l.mu.open = true
		l.mu.Unlock()
	}
}

// stream opens a stream and sends frames until it breaks.
func (l *link) stream(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pubsubpb.NewPubSubClient(l.conn).Connect(ctx)
	if err != nil {
		return err
	}
	l.begin()
	l.pinged.Store(false)
	pings := time.NewTicker(pingEvery)
	defer pings.Stop()
	ended := make(chan error, 1)
	go func() { ended <- l.receive(stream) }()
	for {
		for f := l.nextFrame(); f != nil; f = l.nextFrame() {
			if err := stream.Send(f); errors.Is(err, io.EOF) {
				return <-ended // the reason why the node has ended the stream
			} else if err != nil {
				return err
			}
		}
		select {
		case <-l.kick:
		case <-pings.C:
			l.ping()
		case err := <-ended:
			return err
		}
	}
}

// ping announces the version again, which the node answers. gRPC's keepalive needs 15 s to find a silent line.
func (l *link) ping() {
	if l.pinged.Swap(true) {
		l.down.Store(true)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.announced = 0
}

// begin marks all topics as changed, because the node forgets them with each stream.
func (l *link) begin() {
	l.b.mu.RLock()
	defer l.b.mu.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.changed, l.mu.announced = make(map[Topic]struct{}), 0
	l.b.local.each(func(at Topic) { l.mu.changed[at] = struct{}{} })
}

// nextFrame removes what waits and returns it as one frame, or nil if nothing does.
func (l *link) nextFrame() *pubsubpb.Frame {
	l.b.mu.RLock()
	defer l.b.mu.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	f := &pubsubpb.Frame{Node: l.b.opt.Node}
	for at := range l.mu.changed {
		if len(f.Interests) == frameTopics {
			break
		}
		delete(l.mu.changed, at)
		f.Interests = append(f.Interests, &pubsubpb.Interest{
			Topic: wireTopic(at.Namespace, at.Kind, []byte(at.Name)), Subscribers: uint32(len(l.b.local.get(at))),
		})
	}
	if len(l.mu.changed) == 0 && l.mu.announced != l.b.version {
		f.Version, l.mu.announced = l.b.version, l.b.version
	}
	n, size := 0, 0
	for ; n < len(l.mu.messages) && size < frameTarget; n++ {
		size += len(l.mu.messages[n].Topic.Name) + len(l.mu.messages[n].Payload) + overhead
	}
	f.Messages = l.mu.messages[:n:n]
	for namespace := range l.mu.missed {
		f.Messages = append(f.Messages, &pubsubpb.Message{Topic: wireTopic(namespace, Changes, nil)})
	}
	clear(l.mu.missed)
	l.mu.messages = l.mu.messages[n:]
	l.mu.bytes -= size
	if len(f.Messages) == 0 && len(f.Interests) == 0 && f.Version == 0 {
		return nil
	}
	return f
}

func wireTopic(namespace string, kind Kind, name []byte) *pubsubpb.Topic {
	return &pubsubpb.Topic{Namespace: namespace, Kind: uint32(kind), Name: name}
}

// receive notes which version the node has.
func (l *link) receive(stream grpc.BidiStreamingClient[pubsubpb.Frame, pubsubpb.Known]) error {
	for {
		k, err := stream.Recv()
		if err != nil {
			return err
		}
		l.pinged.Store(false)
		l.down.Store(false)
		l.progress(func() { l.mu.known, l.mu.behind = k.Version, false })
	}
}

// progress changes the state that await looks at.
func (l *link) progress(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	close(l.mu.progress)
	l.mu.progress = make(chan struct{})
}

// fail drops what waits after the stream has ended.
func (l *link) fail(err error) {
	first, lost := false, 0
	l.progress(func() {
		first, lost = !l.mu.behind, len(l.mu.messages)
		l.mu.open, l.mu.behind, l.mu.changed, l.mu.known = false, true, nil, 0
		l.mu.messages, l.mu.bytes = nil, 0
	})
	l.b.dropped.Add(uint64(lost))
	if first && l.b.ctx.Err() == nil {
		l.b.opt.Logger.Warn("a node can't get published messages", "node", l.node.ID, "address", l.node.Addr, "error", err)
	}
}

// Settle waits until the other nodes know all subscriptions made before. It doesn't wait for nodes
// that are slow or can't be reached.
func (b *Broker) Settle() {
	b.mu.RLock()
	version, links := b.version, slices.AppendSeq(make([]*link, 0, len(b.links)), maps.Values(b.links))
	b.mu.RUnlock()
	if len(links) == 0 {
		return
	}
	late := time.NewTimer(settleTime)
	defer late.Stop()
	for _, l := range links {
		l.await(version, late.C)
	}
}

func (l *link) await(version uint64, late <-chan time.Time) {
	for {
		l.mu.Lock()
		done, progress := l.mu.known >= version || l.mu.behind, l.mu.progress
		l.mu.Unlock()
		if done {
			return
		}
		select {
		case <-progress:
		case <-late:
			l.progress(func() { l.mu.behind = true })
			return
		case <-l.b.ctx.Done():
			return
		}
	}
}
