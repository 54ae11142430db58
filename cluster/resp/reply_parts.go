package resp

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// largeReply is the largest reply of a read that may wait in memory for its turn. A longer one is
// dropped, and the read runs again when its turn has come: then its parts go to the client as they
// are made.
const largeReply = 256 << 10

// wholeArray is the largest reply to MGET that is built in one piece when it could go to the client in parts.
// Parts need a snapshot, which is slower than reading single keys from the cache.
const wholeArray = 4 << 20

var (
	errLarge  = errors.New("resp: the reply is large")
	errCutOff = errors.New("resp: a reply could not be finished")
	errStuck  = errors.New("resp: the reply's parts aren't taken")
)

// readBounded runs a read on an executor. If bounded is true and the reply grows large, the reply
// is dropped and large is set.
func readBounded(exec Executor, req *command.Request, bounded bool, large *bool) bool {
	if !bounded {
		ok := exec.Read(req)
		if ok {
			req.Outcome = command.Answered
		}
		return ok
	}
	var kept []byte
	req.Reply.Spill = func(part []byte) error {
		if len(kept)+len(part) > largeReply {
			*large = true
			return errLarge
		}
		kept = append(kept, part...)
		return nil
	}
	ok := exec.Read(req)
	req.Reply.Spill = nil
	switch {
	case *large:
		req.Reply.Rewind(0)
	case req.Reply.Spilled() && req.Outcome == command.Unknown: // it has failed half way, and may run again
		req.Reply.Rewind(0)
		*large = true
	case kept != nil:
		*large = req.Reply.Adopt(append(kept, req.Reply.Buf...)) != nil
	}
	if ok {
		req.Outcome = command.Answered
	}
	return ok
}

func discardPart([]byte) error { return nil }

// direct runs a read on an executor when no earlier reply is pending. r.Reply.Buf is then the
// output's buffer with the reply appended. If the reply is large, parts of it have gone to the
// client already, and r.Reply.Buf holds the rest.
func (rd *round) direct(exec Executor, r *command.Request, wanted bool) bool {
	if r.Spec.Flags&command.ManyRows != 0 {
		return rd.inParts(exec, r, wanted)
	}
	r.Reply = command.Reply{Buf: rd.out.buf, RESP3: rd.session.mu.resp3, Account: &rd.out.account}
	if r.Spec.Gather == command.GatherArray {
		r.Reply.Most = wholeArray
	}
	if !exec.Read(r) {
		return false
	}
	return !command.LackedMemory(r.Reply.Buf[len(rd.out.buf):]) || rd.inParts(exec, r, wanted)
}

// inParts is direct with a reply that may come in parts.
func (rd *round) inParts(exec Executor, r *command.Request, wanted bool) bool {
	r.Reply = command.Reply{Buf: rd.out.buf[len(rd.out.buf):], RESP3: rd.session.mu.resp3, Account: &rd.out.account}
	defer r.Reply.Release()
	if r.Reply.Spill = discardPart; wanted {
		r.Reply.Spill = rd.out.spillFunc
	}
	rd.out.spilled, r.Outcome = false, command.Pending
	if !exec.Read(r) {
		return false
	}
	if rd.out.spilled && r.Outcome == command.Unknown && rd.out.broken == nil {
		rd.out.drop(errCutOff)
	}
	if rd.out.spilled || wanted && len(r.Reply.Buf) > flushAt { // nothing may come before the rest
		rd.out.spill(r.Reply.Buf)
		r.Reply.Buf, rd.out.spilled = nil, false
	}
	r.Reply.Buf = append(rd.out.buf, r.Reply.Buf...)
	return true
}

// mayRunAgain reports whether a call that lacked memory may run again when its turn has come, with its reply in
// parts. It must be a read of one partition that no write follows, and that needs no replica's goroutine.
func (k *call) mayRunAgain(later []*call) bool {
	const special = command.Write | command.Blocking | command.Scripted
	if k.Spec == nil || k.ns == nil || k.Spec == command.Exec || k.Spec.Flags&special != 0 {
		return false
	}
	writes := func(k *call) bool { return k.Spec != nil && k.isWrite() }
	return !k.ns.ReadQuorum && k.ns.standIn == nil && !slices.ContainsFunc(later, writes)
}

// stream answers a call with a large reply when its turn has come.
func (rd *round) stream(k *call) {
	rd.out.flush()
	deadline := rd.srv.now().Add(rd.srv.opt.RetryFor)
	for backoff := leaderBackoff; rd.out.broken == nil; {
		if rd.streamOnce(k) {
			return
		}
		if !rd.srv.now().Before(deadline) || !rd.srv.pause(backoff.Next()) {
			r := command.Reply{Buf: rd.out.buf}
			r.Error(noLeader)
			rd.out.buf = r.Buf
			return
		}
	}
}

// readerOf returns this node's replica if it is to answer a read in parts. Otherwise forward says whether the
// leader's node may be asked.
func (rd *round) readerOf(k *call) (exec Executor, leader Node, forward bool) {
	exec = rd.srv.backend.Executor(k.ns, k.partition)
	leader, known := rd.srv.backend.Leader(k.ns, k.partition)
	away := known && leader.ID != rd.srv.opt.NodeID
	if exec != nil && (exec.Leading() || !away || k.ReadStale) {
		return exec, leader, false
	}
	return nil, leader, away && rd.session.kind != ClusterPort && k.ns.Forward
}

// streamOnce asks the leader once. False means that nothing was answered.
func (rd *round) streamOnce(k *call) bool {
	switch exec, leader, forward := rd.readerOf(k); {
	case exec != nil:
		r := &rd.replies.immed
		r.Spec, r.Args, r.ReadStale = k.Spec, k.Args, k.ReadStale
		if !rd.inParts(exec, r, true) {
			return false
		}
		rd.out.buf = r.Reply.Buf
		return true
	case forward:
		rd.out.spilled = false
		answered, err := rd.srv.forwarder.read(leader, k, rd.out.spill)
		rd.out.spilled = false
		if err != nil && rd.out.broken == nil {
			rd.out.drop(err)
		}
		return answered
	}
	return false
}

// read runs a read on another node and passes the parts of its reply to pass. If nothing came,
// answered is false and the error nil. An error means that the reply can't be finished.
func (f *forwarder) read(to Node, k *call, pass func([]byte) error) (answered bool, err error) {
	p, err := f.streamTo(to, false)
	if err != nil {
		return false, nil
	}
	ctx := metadata.AppendToOutgoingContext(direct.ToNode(f.ctx, to.ID), direct.PasswordKey, k.ns.Password)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	overdue := time.AfterFunc(f.srv.opt.ForwardTimeout, cancel)
	defer overdue.Stop()
	// If another node begins to lead before the first part has come, this one may hang: ask the other.
	var decided atomic.Bool
	elected := f.srv.news.after(partitionName{k.ns.Name, k.partition})
	if p.replaced(k.ns, k.partition) {
		return false, nil
	}
	go func() {
		select {
		case <-elected:
			if !decided.Swap(true) {
				cancel()
			}
		case <-ctx.Done():
		}
	}()
	args := k.Args
	if k.Spec.Gather == command.GatherArray {
		args = append([][]byte{[]byte(snapshotWord)}, args...)
	}
	stream, err := forwardpb.NewForwardClient(p.conn).Read(ctx, &forwardpb.ReadRequest{
		Namespace: k.ns.Name, Partition: uint32(k.partition), Partitions: uint32(k.ns.Partitions),
		Command: appendCommand(nil, args), Flags: uint32(flagsOf(k)),
	})
	if err != nil {
		return false, nil
	}
	f.srv.stats.forwarded.Add(1)
	for {
		part, err := stream.Recv()
		switch {
		case err != nil && answered:
			return true, errCutOff
		case err != nil || part.Refusal != forwardpb.Refusal_REFUSAL_NONE || !answered && decided.Swap(true):
			return false, nil
		}
		answered = true
		overdue.Stop()
		if err := pass(part.Reply); err != nil || part.Last {
			return true, err
		}
		overdue.Reset(f.srv.opt.ForwardTimeout)
	}
}

// Read runs a read for another node and sends its reply in parts. If the other node stops taking
// them, the read ends and releases the state.
func (f *forwardService) Read(req *forwardpb.ReadRequest, stream grpc.ServerStreamingServer[forwardpb.Part]) error {
	refuse := func(why forwardpb.Refusal) error { return stream.Send(&forwardpb.Part{Refusal: why}) }
	exec, refusal := f.srv.find(req.Namespace, req.Partition, req.Partitions)
	if exec == nil {
		return refuse(refusal)
	}
	r := command.Request{ReadStale: req.Flags&flagStale != 0}
	var problem string
	var ok bool
	if !decodes(f.srv.opt.Panics, func() { r.Spec, r.Args, problem, ok = f.srv.newDecoder(req.Command).next() }) {
		problem = command.InternalError(forwardedCommand, false)
	} else if !ok || r.Spec.Flags&command.Write != 0 || r.Spec.Run == nil {
		return refuse(forwardpb.Refusal_REFUSAL_MALFORMED)
	}
	r.Reply.RESP3 = req.Flags&flagRESP3 != 0
	if problem != "" {
		r.Reply.Error(problem)
		return stream.Send(&forwardpb.Part{Reply: r.Reply.Buf, Last: true})
	}
	f.srv.stats.served.Add(1)
	parts := newPartSender(stream, f.srv.opt.OutputTimeout)
	defer parts.end()
	r.Reply.Spill, r.Reply.Account = parts.send, f.srv.newAccount()
	defer r.Reply.Account.Clear()
	switch {
	case !exec.Read(&r):
		return refuse(forwardpb.Refusal_REFUSAL_NOT_HERE)
	case parts.err != nil || parts.began && r.Outcome == command.Unknown:
		return status.Error(codes.Aborted, errCutOff.Error())
	}
	if len(r.Reply.Buf) > largeReply { // gRPC would keep a copy that no account pays for
		if parts.send(r.Reply.Buf) != nil {
			return status.Error(codes.Aborted, errCutOff.Error())
		}
		r.Reply.Buf = nil
	}
	return stream.Send(&forwardpb.Part{Reply: r.Reply.Buf, Last: true})
}

// partSender sends parts with a timeout for each. gRPC's own Send waits as long as the other side
// doesn't read.
type partSender struct {
	patience time.Duration
	ctx      context.Context
	parts    chan []byte
	sent     chan error
	// copy of the current part: it may still be in use after an error, when the caller reuses its
	// own buffer
	part  []byte
	err   error
	began bool
	stop  context.CancelFunc
}

func newPartSender(stream grpc.ServerStreamingServer[forwardpb.Part], patience time.Duration) *partSender {
	s := &partSender{patience: patience, parts: make(chan []byte), sent: make(chan error, 1)}
	s.ctx, s.stop = context.WithCancel(stream.Context())
	go func() {
		for {
			select {
			case part := <-s.parts:
				s.sent <- sendPart(stream, part)
			case <-s.ctx.Done():
				return
			}
		}
	}()
	return s
}

// messageBytes bounds the bytes of a part in one message. If a message with its frame exceeds 32
// KiB, gRPC uses buffers of 1 MiB.
const messageBytes = 31 << 10

func sendPart(stream grpc.ServerStreamingServer[forwardpb.Part], part []byte) error {
	for len(part) > 0 {
		n := min(len(part), messageBytes)
		if err := stream.Send(&forwardpb.Part{Reply: part[:n]}); err != nil {
			return err
		}
		part = part[n:]
	}
	return nil
}

// send implements Reply.Spill. It isn't called again after an error.
func (s *partSender) send(part []byte) error {
	for piece := range slices.Chunk(part, writeChunk) {
		if s.sendPiece(piece) != nil {
			break
		}
	}
	return s.err
}

func (s *partSender) sendPiece(part []byte) error {
	late := time.NewTimer(s.patience)
	defer late.Stop()
	s.began = true
	s.part = append(s.part[:0], part...)
	select {
	case s.parts <- s.part:
	case <-s.ctx.Done():
		s.err = s.ctx.Err()
		return s.err
	}
	select {
	case s.err = <-s.sent:
	case <-late.C:
		s.err = errStuck
	case <-s.ctx.Done():
		s.err = s.ctx.Err()
	}
	return s.err
}

// end stops the goroutine. If it is blocked in Send, it ends when the handler returns and the
// stream with it.
func (s *partSender) end() { s.stop() }
