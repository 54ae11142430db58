package resp

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// The reasons why a forwarded write stays undecided. Each is the reply to such a write.
const (
	lostWriteText  = unknownOutcome + ": the answer of the partition's leader was lost"
	noJudgeText    = lostWriteText + ", and no leader could be asked for it"
	oldJudgeText   = lostWriteText + ", and a node of release 1.4.0 or earlier can't look it up"
	shortLogText   = lostWriteText + ", and the log doesn't reach back to it"
	supersededText = lostWriteText + ", and another cluster has become the primary"
	// noReplyText begins like them, because a client must not repeat the write.
	noReplyText = "UNKNOWN the write took effect, but its reply was lost with the leader's answer; don't repeat it"
)

// recaller decides the lanes whose writes are in doubt. It asks the partition's leader, which ends the lanes and
// looks for their receipts in its log. One question is on its way for each partition and term, so the log is read once
// for many lanes.
type recaller struct {
	f  *forwarder
	mu struct {
		sync.Mutex
		// waiting has the lanes for the next question. An entry exists as long as its goroutine runs.
		waiting map[recallKey][]*forwardedLane
	}
}

type recallKey struct {
	laneKey
	term, history uint64
}

// add takes a lane with a ticket, and ends it within ForwardTimeout.
func (r *recaller) add(fl *forwardedLane) {
	key := recallKey{laneKey{fl.lane.ns, fl.lane.partition}, fl.wire.Term, fl.wire.History}
	fl.until = r.f.srv.now().Add(r.f.srv.opt.ForwardTimeout)
	r.mu.Lock()
	defer r.mu.Unlock()
	others, running := r.mu.waiting[key]
	r.mu.waiting[key] = append(others, fl)
	if !running {
		r.f.group.Go(func() { r.run(key) })
	}
}

// take appends the waiting lanes to those in hand. If there are none at all, the caller's goroutine has to end.
func (r *recaller) take(key recallKey, inHand []*forwardedLane) []*forwardedLane {
	r.mu.Lock()
	defer r.mu.Unlock()
	inHand = append(inHand, r.mu.waiting[key]...)
	if r.mu.waiting[key] = nil; len(inHand) == 0 {
		delete(r.mu.waiting, key)
	}
	return inHand
}

// run asks until each lane is decided or overdue, or waiting for a leader is in vain.
func (r *recaller) run(key recallKey) {
	s := r.f.srv
	again := retries{srv: s, backoff: leaderBackoff}
	for undecided := r.take(key, nil); len(undecided) > 0; undecided = r.take(key, undecided) {
		again.elected = s.news.after(partitionName{key.ns.Name, key.partition})
		if !again.last {
			again.deadline = undecided[len(undecided)-1].until
		}
		verdicts, err := r.ask(key, undecided, again.elected)
		switch {
		case err == nil:
			undecided = decideAll(s, undecided, verdicts)
		case status.Code(err) == codes.Unimplemented:
			undecided = abandonUntil(s, undecided, undecided[len(undecided)-1].until, oldJudgeText)
		case again.next(undecided[0].lane, false):
			undecided = abandonUntil(s, undecided, s.now(), noJudgeText)
		default:
			undecided = abandonUntil(s, undecided, undecided[len(undecided)-1].until, noJudgeText)
		}
	}
}

// abandonUntil ends the lanes as undecided that are overdue at a time, and returns the others.
func abandonUntil(s *Server, undecided []*forwardedLane, at time.Time, why string) []*forwardedLane {
	return slices.DeleteFunc(undecided, func(fl *forwardedLane) bool {
		overdue := !fl.until.After(at)
		if overdue {
			fl.abandon(s, why)
		}
		return overdue
	})
}

// decideAll ends the lanes by their verdicts, and returns those that have to be asked for again.
func decideAll(s *Server, undecided []*forwardedLane, verdicts []*forwardpb.Verdict) (left []*forwardedLane) {
	for i, fl := range undecided {
		switch v := verdicts[i]; command.VerdictKind(v.Kind) {
		case command.Decided:
			fl.decide(s, v)
		case command.AskAgain:
			left = append(left, fl)
		case command.Superseded:
			fl.abandon(s, supersededText)
		default:
			fl.abandon(s, shortLogText)
		}
	}
	return left
}

var (
	errNoLeader = status.Error(codes.Unavailable, "this node knows no leader of the partition")
	errNotHere  = status.Error(codes.Unavailable, "this node has no replica of the partition")
)

// ask asks the leader, which may be this node, and returns a verdict for each lane. It gives up when elected is
// closed.
func (r *recaller) ask(key recallKey, undecided []*forwardedLane, elected <-chan struct{},
) ([]*forwardpb.Verdict, error) {
	s := r.f.srv
	ctx, cancel := context.WithDeadline(r.f.ctx, undecided[0].until)
	defer cancel()
	// The node that is asked may hang, and a closing server waits for this round.
	defer context.AfterFunc(s.serving, func() { time.AfterFunc(lastCommand, cancel) })()
	lost := s.contact.nextLoss()
	go func() {
		defer cancel()
		select {
		case <-elected:
		case <-lost:
		case <-ctx.Done():
		}
	}()
	leader, known := s.backend.Leader(key.ns, key.partition)
	if !known || s.contact.stillLost(key.ns, key.partition) {
		return nil, errNoLeader
	}
	req := &forwardpb.RecallRequest{
		Namespace: key.ns.Name, Partition: uint32(key.partition), Partitions: uint32(key.ns.Partitions),
		Sender: r.f.sender, Term: key.term, History: key.history,
	}
	for _, fl := range undecided {
		req.Lanes = append(req.Lanes, &forwardpb.Recalled{Id: fl.wire.Id, After: fl.wire.After})
	}
	answer, err := r.recallAt(ctx, leader, key.ns.Password, req)
	if err == nil && len(answer.Verdicts) != len(undecided) {
		err = status.Errorf(codes.Internal, "got %d verdicts, want %d", len(answer.Verdicts), len(undecided))
	}
	if err != nil {
		s.opt.Logger.Debug("recalling forwarded writes failed", "node", leader.ID, "error", err)
		return nil, err
	}
	return answer.Verdicts, nil
}

func (r *recaller) recallAt(
	ctx context.Context, node Node, password string, req *forwardpb.RecallRequest,
) (*forwardpb.Verdicts, error) {
	if node.ID == r.f.srv.opt.NodeID {
		return (&forwardService{srv: r.f.srv}).Recall(ctx, req)
	}
	p, err := r.f.streamTo(node, false)
	if err != nil {
		return nil, err
	}
	ctx = metadata.AppendToOutgoingContext(direct.ToNode(ctx, node.ID), direct.PasswordKey, password)
	return forwardpb.NewForwardClient(p.conn).Recall(ctx, req)
}

// Recall ends lanes that a node has forwarded, and tells it what became of them.
func (f *forwardService) Recall(ctx context.Context, req *forwardpb.RecallRequest) (*forwardpb.Verdicts, error) {
	exec, _ := f.srv.find(req.Namespace, req.Partition, req.Partitions)
	if exec == nil {
		return nil, errNotHere
	}
	q := &command.Recall{Sender: req.Sender, Term: req.Term, History: req.History}
	for _, l := range req.Lanes {
		q.Lanes = append(q.Lanes, command.RecalledLane{Number: l.Id, After: l.After})
	}
	verdicts, err := exec.Recall(ctx, q)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	answer := &forwardpb.Verdicts{}
	for _, v := range verdicts {
		w := &forwardpb.Verdict{Kind: uint32(v.Kind), Replies: v.Replies}
		for i, published := range v.Published {
			w.Published = appendPublished(w.Published, i, published)
		}
		answer.Verdicts = append(answer.Verdicts, w)
	}
	return answer, nil
}
