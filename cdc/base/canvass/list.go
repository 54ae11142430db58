package canvass

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
)

// votesWithin is how long after the first answer an address that could change the outcome may name its cluster.
const votesWithin = 2 * time.Second

// List has some addresses of one cluster. Set its fields before the first call.
type List struct {
	Given []string
	// Learned returns further addresses that the cluster has named. It may be nil.
	Learned func() []string
	// Pin is that of the clients that the questions use.
	Pin *direct.Pin
	// Probe is a cheap question. Its answer is the cluster's id, or "" if it leaves that to the Speaker.
	Probe Question[string]

	first   atomic.Pointer[string] // of the last useful answer; nil before it
	calling atomic.Pointer[rollCall]
}

// choice is a list's cluster, which may be unknown, and the address to begin with.
type choice struct{ cluster, address string }

func (l *List) prefer(ctx context.Context, c choice) {
	l.Pin.Learn(c.cluster)
	l.first.Store(&c.address)
	notesOf(ctx).remember(l.Given, c)
}

// order returns all addresses, that of the last useful answer first.
func (l *List) order() (all []string) {
	add := func(addresses ...string) {
		for _, address := range addresses {
			if !slices.Contains(all, address) {
				all = append(all, address)
			}
		}
	}
	if first := l.first.Load(); first != nil {
		add(*first)
	}
	if add(l.Given...); l.Learned != nil {
		add(l.Learned()...)
	}
	return all
}

// Order returns the addresses for a change, which must not go to several at once. The first has just given the best
// answer to the Probe.
func (l *List) Order(ctx context.Context) ([]string, error) {
	if _, err := Ask(ctx, l, l.Probe); err != nil {
		return nil, err
	}
	return l.order(), nil
}

// rollCall is an attempt to identify the cluster. Those who need it at the same time share one.
type rollCall struct {
	done      chan struct{}
	err       error
	abandoned bool // its caller's context has ended
}

// identify gives the Pin its cluster, if the given addresses could disagree about that.
func (l *List) identify(ctx context.Context) error {
	if c, ok := notesOf(ctx).recall(l.Given); ok && l.first.Load() == nil {
		l.prefer(ctx, c)
	}
	for l.first.Load() == nil && l.Pin.Cluster() == "" && len(l.Given) > 1 {
		if own := (&rollCall{done: make(chan struct{})}); l.calling.CompareAndSwap(nil, own) {
			own.err = l.callRoll(ctx)
			own.abandoned = ctx.Err() != nil
			l.calling.Store(nil)
			close(own.done)
			return own.err
		}
		if other := l.calling.Load(); other != nil {
			select {
			case <-other.done:
			case <-ctx.Done():
				return ctx.Err()
			}
			if !other.abandoned {
				return other.err
			}
		}
	}
	return nil
}

// callRoll asks all given addresses for their cluster.
func (l *List) callRoll(ctx context.Context) error {
	r := newRound(ctx, func(ctx context.Context, address string) (string, error) {
		cluster, err := l.Probe(ctx, address)
		speaker := direct.SpeakerOf(ctx)
		speaker.Cluster = cmp.Or(speaker.Cluster, cluster)
		return "", err
	})
	defer r.end()
	r.askAll(l.Given)
	winners := countVotes(r)
	if err := ctx.Err(); err != nil && len(winners) > 0 { // the votes may be incomplete
		return err
	}
	if len(winners) > 1 {
		return tie(r.got)
	}
	members := slices.DeleteFunc(slices.Clone(r.got), func(a Answer[string]) bool {
		return len(winners) == 0 && a.err != nil || len(winners) == 1 && a.Cluster != winners[0]
	})
	if len(members) == 0 {
		return r.failures()
	}
	r.accept(l, slices.MinFunc(members, func(a, b Answer[string]) int { return a.weakness() - b.weakness() }))
	return nil
}

// countVotes returns the clusters that most addresses have named. After a majority it waits a moment longer, so that
// the sick processes can be named.
func countVotes(r *round[string]) (winners []string) {
	var late <-chan time.Time
	votes, most := map[string]int{}, 0
	for r.open() {
		a, ok := r.receive(late)
		if !ok {
			break
		}
		if a.Cluster != "" {
			votes[a.Cluster]++
			most = max(most, votes[a.Cluster])
		}
		if 2*most > len(r.asked) {
			late = time.After(askNextAfter)
		} else if late == nil && a.err == nil {
			late = time.After(votesWithin)
		}
	}
	maps.DeleteFunc(votes, func(_ string, n int) bool { return n < most })
	return slices.Collect(maps.Keys(votes))
}

// tie returns the error for addresses that lead to several clusters. It may pass, when DNS is corrected.
func tie(answers []Answer[string]) (all Unanswered) {
	for _, a := range answers {
		if a.Cluster != "" {
			a.err = status.Errorf(codes.Unavailable,
				"it leads to cluster %.80q, and other addresses to another one: name one cluster", a.Cluster)
		}
		if a.err != nil {
			all = append(all, &Failure{a.Address, a.err})
		}
	}
	return all
}
