package canvass

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
)

const (
	// askNextAfter is how long an address may be silent until the next one is asked too.
	askNextAfter = 300 * time.Millisecond
	// stragglers is how long the others may take after a majority has answered, and none of it firmly.
	stragglers = time.Second
)

// ErrIncomplete accompanies an answer of which another process may know more, such as one that lacks a leader.
var ErrIncomplete = errors.New("the answer is incomplete")

// Question asks one address, with a client of package direct. It must change nothing, and bound its own time. It runs
// for several addresses at once.
type Question[T any] func(ctx context.Context, address string) (T, error)

// Answer is the result of a Question.
type Answer[T any] struct {
	Address string
	Value   T
	direct.Speaker
	err error
}

func (a Answer[T]) usable() bool { return a.err == nil || errors.Is(a.err, ErrIncomplete) }

// weakness is 0 for a firm answer. A process that knows all leaders is with the majority, whatever its doubt.
func (a Answer[T]) weakness() (w int) {
	if a.Doubt != "" {
		w++
	}
	if a.err != nil {
		w += 2
	}
	return w
}

// Ask returns the first firm answer. If there is none, it returns all others, the best first. It goes on after a
// refusal, because that process may be behind. If there is no answer at all, the error is Unanswered.
func Ask[T any](ctx context.Context, l *List, q Question[T]) ([]Answer[T], error) {
	if err := l.identify(ctx); err != nil {
		return nil, err
	}
	r := newRound(ctx, q)
	defer r.end()
	var weak []Answer[T]
	for r.askNext(l.order()); r.open() && len(weak) == 0; r.askNext(l.order()) {
		if a, ok := r.receive(time.After(askNextAfter)); ok && a.usable() {
			if weak = append(weak, a); a.weakness() == 0 {
				return r.accept(l, a), nil
			}
		}
	}
	var late <-chan time.Time
	for r.askAll(l.order()); r.open(); r.askAll(l.order()) {
		if late == nil && 2*len(weak) > len(r.asked) {
			late = time.After(stragglers)
		}
		a, ok := r.receive(late)
		if !ok {
			break
		}
		if a.weakness() == 0 {
			return r.accept(l, a), nil
		}
		if a.usable() {
			weak = append(weak, a)
		}
	}
	if len(weak) == 0 {
		return nil, r.failures()
	}
	slices.SortStableFunc(weak, func(a, b Answer[T]) int { return a.weakness() - b.weakness() })
	l.prefer(ctx, choice{weak[0].Cluster, weak[0].Address})
	return weak, nil
}

// round asks one question at several addresses. It is for one goroutine.
type round[T any] struct {
	ctx      context.Context
	cancel   context.CancelFunc
	question Question[T]
	arrivals chan Answer[T]
	asked    []string
	got      []Answer[T] // in the order of asked
}

func newRound[T any](ctx context.Context, q Question[T]) *round[T] {
	r := &round[T]{question: q, arrivals: make(chan Answer[T])}
	r.ctx, r.cancel = context.WithCancel(ctx)
	return r
}

// askNext asks the first address that wasn't asked yet, and reports whether there is one.
func (r *round[T]) askNext(addresses []string) bool {
	i := slices.IndexFunc(addresses, func(address string) bool { return !slices.Contains(r.asked, address) })
	if i < 0 || r.ctx.Err() != nil && len(r.asked) > 0 {
		return false
	}
	r.asked = append(r.asked, addresses[i])
	go func() {
		ctx, speaker := direct.WithSpeaker(r.ctx)
		value, err := r.question(ctx, addresses[i])
		r.arrivals <- Answer[T]{addresses[i], value, *speaker, err}
	}()
	return true
}

func (r *round[T]) askAll(addresses []string) {
	for r.askNext(addresses) {
	}
}

// open reports whether a result is outstanding.
func (r *round[T]) open() bool { return len(r.got) < len(r.asked) }

// receive returns the next result, or false if late comes first.
func (r *round[T]) receive(late <-chan time.Time) (a Answer[T], ok bool) {
	select {
	case a = <-r.arrivals:
		r.got = append(r.got, a)
		slices.SortFunc(r.got, func(a, b Answer[T]) int {
			return slices.Index(r.asked, a.Address) - slices.Index(r.asked, b.Address)
		})
		return a, true
	case <-late:
		return a, false
	}
}

// end cancels the outstanding questions, and waits for them.
func (r *round[T]) end() {
	for r.cancel(); r.open(); {
		r.receive(nil)
	}
}

// accept makes the list begin with the address of a firm answer, and warns of the sick ones.
func (r *round[T]) accept(l *List, firm Answer[T]) []Answer[T] {
	l.prefer(r.ctx, choice{firm.Cluster, firm.Address})
	for _, a := range r.got {
		switch foreign := direct.CheckCluster(a.Cluster, firm.Cluster); {
		case foreign != nil:
			Warn(r.ctx, a.Address, foreign.Error())
		case direct.Misdirected(a.err):
			Warn(r.ctx, a.Address, direct.Plain(a.err.Error()))
		case a.Doubt != "" && firm.Doubt == "":
			Warn(r.ctx, a.Address, "it "+a.Doubt)
		}
	}
	return []Answer[T]{firm}
}

func (r *round[T]) failures() error {
	var all Unanswered
	for _, a := range r.got {
		all = append(all, &Failure{a.Address, a.err})
	}
	if all == nil {
		return errors.New("no address of a node is given")
	}
	return all
}
