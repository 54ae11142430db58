package resp

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// Bounds of one stream: lanes that are running, and bytes of answers that the other node hasn't
// received. Further lanes stay unread in the stream.
const (
	maxServed = 4096
	maxUnsent = 64 << 20
	maxWaits  = 1 << 16 // blocking commands; more are refused
)

const tooManyWaits = "BUSY too many clients of one node are blocked at the partition's leader, try again later"

// RegisterForward registers the services for other nodes: one runs the commands that they forward, the
// other takes their published messages.
func (s *Server) RegisterForward(r grpc.ServiceRegistrar) {
	forwardpb.RegisterForwardServer(r, &forwardService{srv: s})
	s.channels.Register(r)
}

type forwardService struct {
	forwardpb.UnimplementedForwardServer
	srv *Server
}

// servedStream is the state of one stream from another node.
type servedStream struct {
	ctx    context.Context // the stream's
	srv    *Server
	member bool           // the other node is known by its address
	slots  chan struct{}  // holds one element per running lane until its answer is sent
	held   sync.WaitGroup // lanes that were submitted to executors
	kick   chan struct{}  // there is an answer to send
	mu     struct {
		sync.Mutex
		answers []queuedAnswer
		unsent  int // bytes of answers
		waits   map[uint64]*waiting
		closing bool // the server closes: no further lane is run
	}
	left leftLanes
	room chan struct{} // signals that unsent has shrunk
	last chan struct{} // closed when no further answer will come
}

// waiting is a blocking command that isn't answered yet.
type waiting struct {
	exec Executor
	req  *command.Request
}

// queuedAnswer is an answer that waits to be sent.
type queuedAnswer struct {
	*forwardpb.Answer
	slot    bool             // its lane holds a slot
	account *command.Account // pays for the replies; nil if there are none
}

// settle returns the memory of answers that are sent, or never will be.
func settle(answers []queuedAnswer) {
	for _, a := range answers {
		if a.account != nil {
			a.account.Clear()
		}
	}
}

// errLeft ends the streams of a closing server. It promises that a lane without an answer wasn't run.
// No other error of Exchange has this code.
var errLeft = status.Error(codes.FailedPrecondition, "the node closes, and has run only what it has answered")

// Exchange runs lanes until the other node ends the stream or the server closes. It returns when all
// lanes that it started are done.
func (f *forwardService) Exchange(stream grpc.BidiStreamingServer[forwardpb.Request, forwardpb.Response]) error {
	if !f.srv.beginStream() {
		return errLeft
	}
	defer f.srv.group.Done()
	v := &servedStream{
		ctx: stream.Context(),
		srv: f.srv, member: f.srv.isMember(stream.Context()), slots: make(chan struct{}, maxServed), kick: make(chan struct{}, 1), room: make(chan struct{}, 1), last: make(chan struct{}),
	}
	v.mu.waits = make(map[uint64]*waiting)
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	defer func() { settle(v.takeAnswers()) }()
	sent, received := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(sent)
		v.send(ctx, stream)
	}()
	go func() { received <- v.receive(ctx, stream) }()
	select {
	case err := <-received:
		v.left.all.Store(true)
		v.cancelAll()
		v.held.Wait()
		cancel()
		<-sent
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	case <-f.srv.stop:
		return v.leave(sent)
	}
}

// isMember reports whether a call comes from this machine or from a node of the cluster.
func (s *Server) isMember(ctx context.Context) bool {
	return s.opt.Guard == nil || s.opt.Guard.OfCall(ctx).Has(access.Member)
}

// beginStream counts a stream among the work that Close waits for. It returns false if the server
// closes already.
func (s *Server) beginStream() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Load() {
		return false
	}
	s.group.Add(1)
	return true
}

// leave ends the stream of a closing server after the running lanes are answered. It doesn't wait
// long for a node that takes no answers.
func (v *servedStream) leave(sent <-chan struct{}) error {
	v.mu.Lock()
	v.mu.closing = true
	v.mu.Unlock()
	v.cancelAll()
	// errLeft promises that a lane without an answer wasn't run, and the sender repeats it
	// elsewhere. So it needs all running lanes to end, and all their answers to be sent.
	v.held.Wait()
	close(v.last)
	late := time.NewTimer(lastWrite)
	defer late.Stop()
	select {
	case <-sent:
		return errLeft
	case <-late.C:
		return status.Error(codes.Unavailable, "the node closes, and its answers weren't taken")
	}
}

// hold counts a lane that is about to run. It returns false if the server closes.
func (v *servedStream) hold() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.closing {
		return false
	}
	v.held.Add(1)
	return true
}

func (v *servedStream) receive(ctx context.Context, stream grpc.BidiStreamingServer[forwardpb.Request, forwardpb.Response]) error {
	var libraries carried
	for {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, l := range req.Lanes {
			if err := v.waitForRoom(ctx); err != nil {
				return err
			}
			libraries.restore(l)
			v.run(req.Sender, l)
		}
		for _, c := range req.Cancels {
			v.cancel(c)
		}
	}
}

// waitForRoom waits until the bounds allow another lane, and takes a slot for it.
func (v *servedStream) waitForRoom(ctx context.Context) error {
	for v.backlog() > maxUnsent {
		select {
		case <-v.room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	select {
	case v.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (v *servedStream) backlog() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mu.unsent
}

// delivered frees n slots and size bytes of answers after a frame was sent.
func (v *servedStream) delivered(n, size int) {
	v.mu.Lock()
	v.mu.unsent -= size
	v.mu.Unlock()
	for range n {
		<-v.slots
	}
	wakeup.Send(v.room)
}

// send sends the answers as they come, several in a frame if possible.
func (v *servedStream) send(ctx context.Context, stream grpc.BidiStreamingServer[forwardpb.Request, forwardpb.Response]) {
	for ended := false; !ended; {
		select {
		case <-ctx.Done():
			return
		case <-v.last:
			ended = true
		case <-v.kick:
		}
		for answers := v.takeAnswers(); len(answers) > 0; {
			n, size, slots := 0, 0, 0
			frame := forwardpb.Response{Tickets: true, Uptime: uptimeOnWire(v.srv.uptime(v.srv.now()))}
			for n < len(answers) && size < frameTarget {
				size += len(answers[n].Replies) + laneOverhead
				if answers[n].slot {
					slots++
				}
				frame.Answers = append(frame.Answers, answers[n].Answer)
				n++
			}
			err := stream.Send(&frame)
			v.delivered(slots, size)
			if err != nil {
				settle(answers)
				return // the stream is broken, and receive gets the error too
			}
			settle(answers[:n])
			clear(answers[:n])
			answers = answers[n:]
		}
	}
}

func (v *servedStream) takeAnswers() []queuedAnswer {
	v.mu.Lock()
	defer v.mu.Unlock()
	a := v.mu.answers
	v.mu.answers = nil
	return a
}

// answer refuses a lane that holds a slot.
func (v *servedStream) answer(a *forwardpb.Answer) {
	v.queueAnswer(queuedAnswer{Answer: a, slot: true})
}

func (v *servedStream) queueAnswer(a queuedAnswer) {
	v.mu.Lock()
	v.mu.answers = append(v.mu.answers, a)
	v.mu.unsent += len(a.Replies) + laneOverhead
	v.mu.Unlock()
	wakeup.Send(v.kick)
}

// find returns this node's replica for a lane, or the reason for refusing the lane.
func (s *Server) find(namespace string, partition, partitions uint32) (Executor, forwardpb.Refusal) {
	ns, ok := s.backend.Namespace(namespace)
	if !ok || ns.Partitions != int(partitions) || partition >= partitions {
		return nil, forwardpb.Refusal_REFUSAL_NAMESPACE
	}
	exec := s.backend.Executor(ns, int(partition))
	if exec == nil {
		return nil, forwardpb.Refusal_REFUSAL_NOT_HERE
	}
	return exec, forwardpb.Refusal_REFUSAL_NONE
}

// run answers a lane of reads immediately if this replica may. It submits everything else.
func (v *servedStream) run(sender uint64, l *forwardpb.Lane) {
	// The lane is counted before it runs, or leave could end the stream while it takes effect.
	if !v.hold() {
		v.answer(&forwardpb.Answer{Id: l.Id, Refusal: forwardpb.Refusal_REFUSAL_CLOSING})
		return
	}
	defer v.held.Done()
	exec, refusal := v.srv.find(l.Namespace, l.Partition, partitionsOf(l))
	if exec == nil {
		v.answer(&forwardpb.Answer{Id: l.Id, Refusal: refusal})
		return
	}
	if ns, _ := v.srv.backend.Namespace(l.Namespace); !v.member && ns != nil && !v.srv.admitsLane(v.ctx, ns, l.Password) {
		v.answer(&forwardpb.Answer{Id: l.Id, Refusal: forwardpb.Refusal_REFUSAL_NAMESPACE})
		return
	}
	if isLate(l, v.srv) {
		v.answer(&forwardpb.Answer{Id: l.Id, Refusal: forwardpb.Refusal_REFUSAL_LATE})
		return
	}
	if isProbe(l) {
		p := exec.Progress()
		v.answer(&forwardpb.Answer{
			Id: l.Id, Refusal: forwardpb.Refusal_REFUSAL_PROBE, Term: p.Term, Index: p.Index, History: p.History,
		})
		return
	}
	var reqs []*command.Request
	if !decodes(v.srv.opt.Panics, func() { reqs = v.srv.decode(l) }) {
		reqs = undecoded(l)
		v.answer(answerOf(l.Id, exec, reqs, make([]bool, len(reqs))))
		return
	}
	if len(reqs) == 0 {
		v.answer(&forwardpb.Answer{Id: l.Id, Refusal: forwardpb.Refusal_REFUSAL_MALFORMED})
		return
	}
	v.srv.stats.served.Add(uint64(len(reqs)))
	account, ticket := v.srv.newAccount(), ticketOf(sender, l, reqs)
	for _, req := range reqs {
		req.Reply.Account, req.Ticket = account, ticket
	}
	if len(reqs) == 1 && reqs[0].Spec.Flags&command.Blocking != 0 {
		v.runBlocking(l.Id, exec, reqs)
		return
	}
	if onSlowDisk(exec) != nil && onlyReads(reqs) { // the stream has the lanes of all clients of a node
		v.held.Go(func() { v.runRequests(l, exec, reqs, account) })
		return
	}
	v.runRequests(l, exec, reqs, account)
}

func onlyReads(reqs []*command.Request) bool {
	return !slices.ContainsFunc(reqs, func(req *command.Request) bool {
		return req.Spec.Flags&command.Write != 0 || req.Spec == command.Exec
	})
}

// runRequests runs the requests of a lane that doesn't block.
func (v *servedStream) runRequests(
	l *forwardpb.Lane, exec Executor, reqs []*command.Request, account *command.Account,
) {
	large := make([]bool, len(reqs))
	left := readAtOnce(exec, l, reqs, large)
	if len(left) == 0 {
		v.queueAnswer(queuedAnswer{answerOf(l.Id, exec, reqs, large), true, account})
		return
	}
	sender := &remoteSender{&v.left, l.Id}
	for _, req := range left {
		req.Sender = sender
	}
	v.held.Add(1)
	exec.Submit(left, func() {
		v.queueAnswer(queuedAnswer{answerOf(l.Id, exec, reqs, large), true, account})
		v.held.Done()
	})
}

// readAtOnce answers the reads at the front of a lane that has no writes, and returns the requests
// to submit. In large it marks the reads whose reply the other node must ask for in parts.
func readAtOnce(exec Executor, l *forwardpb.Lane, reqs []*command.Request, large []bool) (left []*command.Request) {
	reads := onlyReads(reqs)
	for i, req := range reqs {
		if reads {
			maybePreload(exec, reqs, i)
		}
		if req.Outcome == command.Answered {
			continue
		}
		if !reads || !readBounded(exec, req, l.Flags[i]&flagLarge != 0, &large[i]) {
			reads = false
			left = append(left, req)
		}
	}
	return left
}

// runBlocking submits a blocking command. It gives its slot back first, because thousands of them
// may wait.
func (v *servedStream) runBlocking(id uint64, exec Executor, reqs []*command.Request) {
	<-v.slots
	w := &waiting{exec: exec, req: reqs[0]}
	v.mu.Lock()
	full, closing := len(v.mu.waits) >= maxWaits, v.mu.closing
	if !full && !closing {
		v.mu.waits[id] = w
	}
	v.mu.Unlock()
	if closing { // nobody would end the wait
		v.queueAnswer(queuedAnswer{Answer: &forwardpb.Answer{Id: id, Refusal: forwardpb.Refusal_REFUSAL_CLOSING}})
		return
	}
	if full && reqs[0].Outcome != command.Answered {
		reqs[0].Reply.Error(tooManyWaits)
		reqs[0].Outcome = command.Answered
	}
	if reqs[0].Outcome == command.Answered {
		v.endWait(id, exec, reqs)
		return
	}
	v.held.Add(1)
	exec.Submit(reqs, func() {
		v.endWait(id, exec, reqs)
		v.held.Done()
	})
}

// endWait removes a blocking command from waits and sends its answer.
func (v *servedStream) endWait(id uint64, exec Executor, reqs []*command.Request) {
	v.mu.Lock()
	delete(v.mu.waits, id)
	closing := v.mu.closing
	v.mu.Unlock()
	if closing && string(reqs[0].Reply.Buf) == unblocked { // the client can go on waiting elsewhere
		reqs[0].Reply.Buf, reqs[0].Outcome = reqs[0].Reply.Buf[:0], command.Elsewhere
	}
	v.queueAnswer(queuedAnswer{answerOf(id, exec, reqs, make([]bool, len(reqs))), false, reqs[0].Reply.Account})
}

// cancel ends a blocking command's wait, if it hasn't ended already, or keeps another lane from running.
func (v *servedStream) cancel(c *forwardpb.Cancel) {
	v.mu.Lock()
	w := v.mu.waits[c.Id]
	v.mu.Unlock()
	how := command.UnblockHow(c.How)
	if w != nil && c.How <= uint32(command.UnblockError) && how >= command.UnblockGone {
		w.exec.Unblock(w.req, how)
	} else if how == command.UnblockGone {
		v.left.add(c.Id)
	}
}

// cancelAll ends all waits, because the node that asked for them is gone.
func (v *servedStream) cancelAll() {
	v.mu.Lock()
	all := slices.Collect(maps.Values(v.mu.waits))
	v.mu.Unlock()
	for _, w := range all {
		w.exec.Unblock(w.req, command.UnblockGone)
	}
}

func answerOf(id uint64, exec Executor, reqs []*command.Request, large []bool) *forwardpb.Answer {
	size := 0
	for _, r := range reqs {
		size += len(r.Reply.Buf)
	}
	a := &forwardpb.Answer{Id: id, Outcomes: make([]byte, len(reqs)), Lengths: make([]uint32, len(reqs))}
	if a.Replies = reqs[0].Reply.Buf; len(reqs) > 1 {
		a.Replies = append(make([]byte, 0, size), a.Replies...)
	}
	progress := exec.Progress()
	a.Term, a.Index, a.History = progress.Term, progress.Index, progress.History
	for i, r := range reqs {
		a.Outcomes[i] = byte(r.Outcome)
		if large[i] {
			a.Outcomes[i] = outcomeLarge
		}
		a.Lengths[i] = uint32(len(r.Reply.Buf))
		if i > 0 {
			a.Replies = append(a.Replies, r.Reply.Buf...)
		}
		if t := r.Trace; t != nil {
			a.Traces = append(a.Traces, encodeTrace(i, t))
		}
		if r.Unstored {
			a.Unstored = append(a.Unstored, uint32(i))
		}
		a.Published = appendPublished(a.Published, i, r.Published)
	}
	return a
}
