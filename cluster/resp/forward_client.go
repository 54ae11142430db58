package resp

import (
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

const (
	maxFrame     = limits.Message // the largest gRPC message
	frameTarget  = 1 << 20        // bytes after which a frame takes no further lane
	maxNodeQueue = 64 << 20       // bytes that may be queued for one stream
	largeLane    = 64 << 10       // lanes of this size have a stream of their own
	laneOverhead = 64
	// formerLeader is how long a write waits for the answer of a leader that has been replaced, before it is
	// recalled. A leader that handed the partition over answers within this time, and its answer has more than
	// the receipts: replies and messages of any size.
	formerLeader = 400 * time.Millisecond
)

var (
	errStreamEnded = errors.New("resp: forward: stream ended")
	errQueueFull   = errors.New("resp: forward: the queue for the node is full")
)

// forwarder sends lanes to other nodes. Each node has one stream for small lanes and, as soon as
// there are any, one for large ones. So a small command never waits until the large ones before it
// are sent. A connection has no lane that waits for another one, so the streams don't change its
// order.
type forwarder struct {
	srv   *Server
	ctx   context.Context
	end   context.CancelFunc
	group sync.WaitGroup

	// sender and a lane's id name the lane in the leader's log, so no other process may have this sender.
	sender   uint64
	lastID   atomic.Uint64
	recaller recaller

	mu struct {
		sync.Mutex
		peers  map[streamKey]*nodeStream
		askers map[uint64]*asker // by node
		closed bool
	}
}

type streamKey struct {
	node  uint64
	addr  string
	large bool
}

// nodeStream is a stream to one node, with the lanes that are queued or unanswered.
type nodeStream struct {
	f    *forwarder
	node Node
	addr string
	conn *grpc.ClientConn
	kick chan struct{} // there is something to send
	down atomic.Bool   // the stream broke and nothing was answered since
	// sending: a frame is being sent. Lanes that are overdue meanwhile had too much before them.
	sending atomic.Bool
	// ticketless: the node has answered on this stream like a release that knows no tickets.
	ticketless atomic.Bool

	mu struct {
		sync.Mutex
		queue      []*forwardedLane // lanes that wait to be sent
		bytes      int              // size of the queue
		cancels    []*forwardpb.Cancel
		unanswered map[uint64]*forwardedLane
		points     leaderPoints
		due        deadlines
	}
}

func newForwarder(s *Server) *forwarder {
	f := &forwarder{srv: s, sender: rand.Uint64()}
	f.recaller.f, f.recaller.mu.waiting = f, make(map[recallKey][]*forwardedLane)
	f.ctx, f.end = context.WithCancel(context.Background())
	f.mu.peers, f.mu.askers = make(map[streamKey]*nodeStream), make(map[uint64]*asker)
	return f
}

// send forwards a lane. done is called once when each of its requests has an outcome, usually from
// another goroutine. The outcome is Elsewhere for requests that took no effect, and Unknown for
// writes that the leader's log can't decide.
func (f *forwarder) send(to Node, l *lane, done func()) {
	fl := newForwardedLane(f.srv, l, done)
	p, err := f.streamTo(to, fl.size >= largeLane)
	if err == nil {
		if l.calls[0].blocks() {
			l.forwarded = fl
		}
		err = p.enqueue(fl)
	}
	if err != nil {
		f.srv.opt.Logger.Debug("forwarding failed", "node", to.ID, "error", err)
		l.jammed = errors.Is(err, errQueueFull)
		for _, k := range l.calls {
			k.Outcome = command.Elsewhere
		}
		done()
	}
}

func (p *nodeStream) poke() { wakeup.Send(p.kick) }

// streamTo returns the stream to a node for large or for small lanes, and makes it if needed.
func (f *forwarder) streamTo(to Node, large bool) (*nodeStream, error) {
	addr := net.JoinHostPort(to.Host, strconv.Itoa(to.GRPCPort))
	key := streamKey{to.ID, addr, large}
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.mu.peers[key]; p != nil {
		return p, nil
	}
	if f.mu.closed {
		return nil, errStreamEnded
	}
	conn, err := direct.GRPC(addr, f.dialOptions()...)
	if err != nil {
		return nil, err
	}
	p := &nodeStream{f: f, node: to, addr: addr, conn: conn, kick: make(chan struct{}, 1)}
	p.mu.unanswered, p.mu.points = make(map[uint64]*forwardedLane), make(leaderPoints)
	f.mu.peers[key] = p
	f.group.Go(p.run)
	return p, nil
}

func (f *forwarder) dialOptions() []grpc.DialOption {
	return append([]grpc.DialOption{
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(limits.Message), grpc.MaxCallSendMsgSize(limits.Message)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		// Reconnect soon after a node comes back. gRPC's default backoff grows to two minutes.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 500 * time.Millisecond},
			MinConnectTimeout: 2 * time.Second,
		}),
		grpc.WithInitialWindowSize(1 << 20), grpc.WithInitialConnWindowSize(4 << 20),
	}, f.srv.opt.DialOptions...)
}

func (p *nodeStream) enqueue(fl *forwardedLane) error {
	fl.carrier = p
	l := fl.lane
	ticketed := l.writes() && !p.ticketless.Load()
	var here command.ReadPoint
	if ticketed && l.replica != nil {
		here = l.replica.Progress()
	}
	p.mu.Lock()
	if p.mu.bytes+fl.size > maxNodeQueue && p.mu.bytes > 0 {
		p.mu.Unlock()
		return errQueueFull
	}
	fl.wire.Id = p.f.lastID.Add(1) // under the lock, so that the ids grow along the stream
	if ticketed {
		addTicket(fl.wire, p.mu.points.newest(l, here))
	}
	p.mu.unanswered[fl.wire.Id] = fl
	p.mu.queue = append(p.mu.queue, fl)
	p.mu.bytes += fl.size
	// Count it before it is sent, so that a client that has its reply finds it counted.
	if !isProbe(fl.wire) {
		p.f.srv.stats.forwarded.Add(uint64(len(l.calls)))
	}
	p.mu.Unlock()
	p.poke()
	return nil
}

// run opens a stream whenever there is something to send, and fails all lanes when the stream
// breaks.
func (p *nodeStream) run() {
	defer p.conn.Close()
	for {
		select {
		case <-p.f.ctx.Done():
			p.fail(false)
			return
		case <-p.kick:
		}
		err := p.stream()
		left := status.Code(err) == codes.FailedPrecondition // see errLeft
		// Log only the first failure. Until the node answers again, each attempt fails the same
		// way.
		if err != nil && !left && p.f.ctx.Err() == nil && !p.down.Swap(true) {
			p.f.srv.opt.Logger.Warn("forwarding to a node broke off", "address", p.addr, "error", err)
		}
		p.fail(left || direct.Misdirected(err))
	}
}

// stream opens a stream and sends frames until it breaks.
func (p *nodeStream) stream() error {
	ctx, cancel := context.WithCancel(direct.ToNode(p.f.ctx, p.node.ID))
	defer cancel()
	stream, err := forwardpb.NewForwardClient(p.conn).Exchange(ctx)
	if err != nil {
		return err
	}
	// An empty lane goes first, which every node refuses. Its answer has the node's clock. It also shows that the
	// connection still exists: if not, a write on it would have no known outcome. Recv returns the error of Send, too.
	_ = stream.Send(&forwardpb.Request{Lanes: []*forwardpb.Lane{{}}})
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	p.noteUptime(first, p.f.srv.now())
	ended := make(chan error, 1)
	go func() { ended <- p.receive(stream) }()
	var libraries carried
	for {
		for frame := p.nextFrame(); frame != nil; frame = p.nextFrame() {
			libraries.omit(frame)
			p.sending.Store(true)
			err := stream.Send(frame)
			p.sending.Store(false)
			if err != nil {
				if !errors.Is(err, io.EOF) { // with EOF the other node has ended the stream, and receive gets its reason
					cancel()
				}
				if got := <-ended; !errors.Is(got, io.EOF) {
					err = got
				}
				return err
			}
		}
		select {
		case <-p.kick:
		case err := <-ended:
			return err
		}
	}
}

// nextFrame removes queued lanes and returns them as one frame. It marks them as sent before they
// are, because from then on the other node may have run them.
func (p *nodeStream) nextFrame() *forwardpb.Request {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.mu.queue) == 0 && len(p.mu.cancels) == 0 {
		return nil
	}
	frame, size, n := &forwardpb.Request{Sender: p.f.sender}, 0, 0
	for ; n < len(p.mu.queue) && size <= frameTarget; n++ {
		size += p.mu.queue[n].size
	}
	now := p.f.srv.now()
	sent := p.mu.due.forFrame(size, p.f.srv.uptime(now))
	for _, fl := range p.mu.queue[:n] {
		if p.mu.unanswered[fl.wire.Id] == fl { // otherwise it has expired
			fl.sent = true
			p.mu.due.stamp(fl, now, sent)
			frame.Lanes = append(frame.Lanes, fl.wire)
		}
	}
	clear(p.mu.queue[:n])
	p.mu.queue = p.mu.queue[n:]
	p.mu.bytes -= size
	if len(p.mu.queue) == 0 { // every lane to cancel was sent before or is in this frame
		p.mu.queue = nil
		frame.Cancels, p.mu.cancels = p.mu.cancels, nil
	}
	return frame
}

// receive ends lanes as their answers arrive.
func (p *nodeStream) receive(stream grpc.BidiStreamingClient[forwardpb.Request, forwardpb.Response]) error {
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		p.down.Store(false)
		p.ticketless.Store(!resp.Tickets) // before a refused lane is sent again
		now := p.f.srv.now()
		p.noteUptime(resp, now)
		for _, a := range resp.Answers {
			if fl := p.removeLane(a, now); fl != nil {
				fl.answer(p.f.srv, a)
			}
		}
	}
}

func (p *nodeStream) noteUptime(resp *forwardpb.Response, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.due.note(resp.Uptime, p.f.srv.uptime(now))
}

// removeLane removes and returns the lane that an answer is for, or nil if that has ended.
func (p *nodeStream) removeLane(a *forwardpb.Answer, now time.Time) *forwardedLane {
	p.mu.Lock()
	defer p.mu.Unlock()
	fl := p.mu.unanswered[a.Id]
	if fl != nil {
		// Whoever removes a lane ends it. So an answer and a timeout can't both give it an
		// outcome.
		delete(p.mu.unanswered, a.Id)
		p.mu.points.note(fl.lane, a, now)
	}
	return fl
}

// fail ends all lanes after the stream has ended. unrun says that the other node ran none of them.
func (p *nodeStream) fail(unrun bool) {
	p.ticketless.Store(false) // the node may come back upgraded
	p.mu.Lock()
	lost := p.mu.unanswered
	p.mu.unanswered = make(map[uint64]*forwardedLane)
	p.mu.queue, p.mu.bytes, p.mu.cancels, p.mu.due = nil, 0, nil, deadlines{}
	p.mu.Unlock()
	for _, fl := range lost {
		// A write that was sent may have run. Without that proof it goes to a recall, not to another
		// node.
		fl.sent = fl.sent && !unrun
		fl.lose(p.f.srv)
	}
}

// expire ends lanes whose answer is overdue. An answer that comes later is ignored.
func (f *forwarder) expire(now time.Time) {
	f.mu.Lock()
	peers, askers := slices.Collect(maps.Values(f.mu.peers)), slices.Collect(maps.Values(f.mu.askers))
	f.mu.Unlock()
	for _, a := range askers {
		a.expire(now)
	}
	for _, p := range peers {
		for _, fl := range p.overdue(now, now.Add(-f.srv.opt.RetryFor)) {
			fl.lane.jammed = !fl.sent && p.sending.Load()
			fl.lose(f.srv)
		}
	}
}

// overdue removes and returns the lanes whose answer is overdue at now, and those that were
// queued before waiting and still aren't sent. If another node leads a lane's partition, it also
// returns the lane, unless that may have changed something: then it allows formerLeader for the
// answer.
func (p *nodeStream) overdue(now, waiting time.Time) (late []*forwardedLane) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.points.forgetOld(now)
	for id, fl := range p.mu.unanswered {
		if !fl.outrun && p.replaced(fl.lane.ns, fl.lane.partition) {
			fl.outrun = true
			if limit := now.Add(p.patienceAsFormer()); fl.until.IsZero() || fl.until.After(limit) {
				fl.until = limit
			}
		}
		due := !fl.until.IsZero() && fl.until.Before(now)
		if due || !fl.sent && fl.since.Before(waiting) || fl.outrun && fl.harmless() {
			delete(p.mu.unanswered, id)
			late = append(late, fl)
		}
	}
	return late
}

// replaced reports whether another node than this one is known to lead a partition, or the leader is lost.
func (p *nodeStream) replaced(ns *Namespace, partition int) bool {
	leader, known := p.f.srv.backend.Leader(ns, partition)
	return known && (leader.Host != p.node.Host || leader.GRPCPort != p.node.GRPCPort) ||
		p.f.srv.contact.stillLost(ns, partition)
}

// close ends all streams. No lane may be in flight.
func (f *forwarder) close() {
	f.mu.Lock()
	f.mu.closed = true
	f.mu.Unlock()
	f.end()
	f.group.Wait()
}
