package partition

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/wal"
)

// recallBytes bounds the replies in the answer to a recall, unless one lane has more.
const recallBytes = 16 << 20

var (
	// recallNow is the task for lanes of the present term, which may be in flight. The batches of earlier terms are
	// settled before a leader serves.
	recallNow = &command.Spec{Name: "recall", Flags: command.ReadOnly | command.Barrier}

	errFenceHolds = errors.New("another cluster may have become the primary")
)

// recalled has the highest recalled lane of each sender in one term. It is no part of the tenure, because a leader
// can resign and then serve the same term again. Lanes with lower numbers count as recalled too. That keeps the map
// small, and does no harm: their sender is told that they didn't run.
type recalled struct {
	term    uint64
	highest map[uint64]uint64
}

func (r *recalled) add(q *command.Recall) {
	if r.term != q.Term {
		*r = recalled{term: q.Term, highest: map[uint64]uint64{}}
	}
	for _, l := range q.Lanes {
		r.highest[q.Sender] = max(r.highest[q.Sender], l.Number)
	}
}

func (r *recalled) covers(t *command.Ticket) bool {
	return r.term == t.Term && t.Number <= r.highest[t.Sender]
}

// Recall makes sure that no further request of some forwarded lanes takes effect, and returns a verdict for each lane.
// Only the leader can do that. After an error, ask again. Any goroutine may call it.
func (r *Replica) Recall(ctx context.Context, q *command.Recall) ([]command.Verdict, error) {
	term, spec := r.serving.Load(), readTask
	if term == q.Term {
		spec = recallNow
	}
	var last uint64
	var fence FenceState
	err := r.runTask(ctx, &task{spec: spec, run: func(l *queuedLane, req *command.Request) {
		var why error
		switch fence = r.opts.Fence.State(); {
		case r.proposer.term != term || term < q.Term:
			why = ErrNotLeader
		case fence == FenceHolds:
			why = errFenceHolds
		case term == q.Term:
			r.lead.recalled.add(q)
		}
		last = r.Applied()
		r.lead.refuseTask(l, req, why)
	}})
	s := newReceiptSearch(q)
	if err == nil && (q.History == 0 || q.History == r.history.Load()) {
		err = s.run(ctx, r.log, last)
	}
	if err != nil {
		return nil, fmt.Errorf("partition %s: recall lanes of term %d: %w", r.name, q.Term, err)
	}
	for i, v := range s.verdicts {
		// The other cluster may have given another client the same answer: see expireFenced.
		if fence == FenceRefuses && len(v.Replies) > 0 {
			s.verdicts[i] = command.Verdict{Kind: command.Superseded}
		}
	}
	return s.verdicts, nil
}

// receiptSearch collects the receipts of recalled lanes from the log.
type receiptSearch struct {
	*command.Recall
	verdicts []command.Verdict
	open     map[uint64]*command.Verdict // those that are being decided, by the lane's number
	first    *command.Verdict            // gets all its replies, so that each answer decides a lane
	bytes    int
}

func newReceiptSearch(q *command.Recall) *receiptSearch {
	s := &receiptSearch{Recall: q, verdicts: make([]command.Verdict, len(q.Lanes)), open: map[uint64]*command.Verdict{}}
	for i := range s.verdicts {
		s.verdicts[i].Kind = command.LogTooShort
	}
	return s
}

// run reads the entries of the lanes' term up to last. If the log is truncated meanwhile, it returns an error.
func (s *receiptSearch) run(ctx context.Context, log *wal.Group, last uint64) error {
	base := log.FirstIndex() - 1
	baseTerm, err := log.Term(base)
	if err != nil {
		return err
	}
	after := last
	for i, l := range s.Lanes {
		// A missing receipt proves something only if the log has all entries that could hold it.
		if l.After >= base || baseTerm < s.Term {
			s.verdicts[i].Kind, s.open[l.Number] = command.Decided, &s.verdicts[i]
			after = min(after, max(l.After, base))
		}
	}
	reader := log.NewReader(after + 1)
	defer reader.Close()
	for reader.Index() <= last && ctx.Err() == nil {
		entries, err := reader.Next(last)
		if err != nil {
			return err
		}
		for i := range entries {
			e := &entries[i]
			if e.Term > s.Term {
				return nil
			}
			if _, data := event.CutReceipts(e.Data); e.Type == raftpb.EntryNormal && !readReceipts(data, s.take) {
				return fmt.Errorf("the receipts of entry %d: %w", e.Index, event.ErrCorrupt)
			}
		}
	}
	return ctx.Err()
}

// take adds a receipt to its lane's verdict. It returns false if the receipt is malformed.
func (s *receiptSearch) take(r *receipt) (ok bool) {
	v := s.open[r.lane]
	if r.sender != s.Sender || v == nil {
		return true
	}
	if s.first == nil {
		s.first = v
	}
	if n := uint64(len(v.Replies)); n > 0 && r.request == n-1 { // a command's last page brings its real reply
		v.Replies = v.Replies[:n-1]
	}
	switch s.bytes += len(r.reply) + len(r.messages); {
	case r.request != uint64(len(v.Replies)):
		*v = command.Verdict{Kind: command.LogTooShort}
	case s.bytes > recallBytes && v != s.first:
		*v = command.Verdict{Kind: command.AskAgain}
	default:
		return r.appendTo(v)
	}
	delete(s.open, r.lane)
	return true
}

// appendTo adds a copy of the receipt to a verdict. It returns false if the messages are malformed.
func (r *receipt) appendTo(v *command.Verdict) (ok bool) {
	published, ok := decodeMessages(bytes.Clone(r.messages))
	if len(published) > 0 {
		if v.Published == nil {
			v.Published = map[int][]command.Publication{}
		}
		v.Published[len(v.Replies)] = published
	}
	v.Replies = append(v.Replies, bytes.Clone(r.reply))
	return ok
}
