package console

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
)

// Doctor checks changefeeds and links.
type Doctor interface {
	// Problems checks the cluster whose data nodes have the given gRPC addresses. With an error, the
	// problems are incomplete.
	Problems(ctx context.Context, nodes []string, dial direct.Dial) ([]Problem, error)
}

// FarDoctor is a Doctor that can also ask other clusters.
type FarDoctor interface {
	// WithPeers returns a Doctor that asks them with ctx, which has no token, and through dial.
	WithPeers(ctx context.Context, dial direct.Dial) Doctor
}

// Problem is a finding of a Doctor.
type Problem struct {
	Code                  string
	Namespace, Changefeed string // either may be ""
	Reason, Action        string // may name keys, users and sinks
	Since                 time.Time
	Serious               bool // otherwise it is a note
}

const (
	// A page waits for an exam that began within examFresh. After examWait it takes one of examStale.
	examFresh, examWait, examStale = 2 * time.Second, 3 * time.Second, 45 * time.Second
	// examWithin bounds an exam.
	examWithin = 30 * time.Second
)

// exam is the immutable result of one call of the Doctor.
type exam struct {
	began    time.Time
	problems []Problem
	err      error
	replaced chan struct{} // is closed when the next exam has ended
}

// examiner makes exams, which ask every replica. So it makes one at a time, and only for a page.
type examiner struct {
	check  func(context.Context) ([]Problem, error)
	wanted chan struct{}
	last   atomic.Pointer[exam]
}

func newExaminer(check func(context.Context) ([]Problem, error)) *examiner {
	e := &examiner{check: check, wanted: make(chan struct{}, 1)}
	e.last.Store(&exam{replaced: make(chan struct{})})
	return e
}

func (e *examiner) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.wanted:
		}
		next := &exam{began: time.Now(), replaced: make(chan struct{})}
		next.problems, next.err = e.check(ctx)
		close(e.last.Swap(next).replaced)
	}
}

var errExamRuns = errors.New("the check is still running")

// recent returns a recent exam. A dead node slows an exam down, and must not hold up the page that shows it.
func (e *examiner) recent(ctx context.Context) ([]Problem, error) {
	last := e.last.Load()
	if time.Since(last.began) >= examFresh {
		select {
		case e.wanted <- struct{}{}:
		default:
		}
		select {
		case <-last.replaced:
		case <-time.After(examWait):
		case <-ctx.Done():
		}
		last = e.last.Load()
	}
	if time.Since(last.began) > examStale {
		return nil, errExamRuns
	}
	return last.problems, last.err
}

func (c *Console) examine(ctx context.Context) ([]Problem, error) {
	if c.opts.Doctor == nil {
		return nil, errors.New("the program that embeds this cluster has no doctor: " +
			c.withAddresses("run zankv-cdc doctor"))
	}
	nodes, err := grpcAddresses(c.opts.Meta.View())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, examWithin)
	defer cancel()
	doctor := c.opts.Doctor
	if far, ok := doctor.(FarDoctor); ok {
		doctor = far.WithPeers(ctx, c.opts.DialPeer)
	}
	ctx = canvass.WithNotes(ctx, func(string) {}) // the verdict names the sick nodes
	canvass.Belong(ctx, nodes, c.opts.ClusterID)
	problems, err := doctor.Problems(c.callContext(ctx, nil), nodes, c.opts.Dial)
	for i := range problems {
		problems[i].Action = c.withAddresses(problems[i].Action)
	}
	return problems, errors.Join(err, ctx.Err())
}
