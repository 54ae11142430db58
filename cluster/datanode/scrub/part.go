package scrub

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// leaderWait bounds the leader's wait for a position that no write may ever reach. followerWait
	// gives followers time to get there after it.
	leaderWait   = time.Second
	followerWait = 5 * time.Second
	// attempts bounds the tries to get all sums of a part at one position and for one range.
	attempts = 16
	// slack is the factor by which a range may have grown when it is read again.
	slack = 4
)

var errMoving = errors.New("the replicas have found no common position")

// outcome is the result of comparing one part.
type outcome struct {
	from, to []byte
	bytes    int64
	// groups are the voters that have answered. Those of one group have the same sum.
	groups  [][]meta.NodeID
	answers map[meta.NodeID]*answer
	// absent says why each of the other voters has no sum.
	absent map[meta.NodeID]error
}

// right returns the group that is right, or nil for a tie. voters counts the absent ones, too.
func (o *outcome) right(voters int, keep meta.NodeID) []meta.NodeID {
	for _, g := range o.groups {
		if keep == 0 && 2*len(g) > voters || keep != 0 && slices.Contains(g, keep) {
			return g
		}
	}
	return nil
}

func (o *outcome) differs() bool { return len(o.groups) > 1 }

func (o *outcome) answered() []meta.NodeID { return slices.Sorted(maps.Keys(o.answers)) }

// missing describes the first absent voter, or returns "".
func (o *outcome) missing() string {
	if len(o.absent) == 0 {
		return ""
	}
	node := slices.Min(slices.Collect(maps.Keys(o.absent)))
	return fmt.Sprintf("node %d: %v", node, o.absent[node])
}

// compare compares the rows from of.From on, up to of.To or of.Limit. An error means that the
// leader has no sum, or that the voters found no common position.
//
// A replica can only sum up a position that it hasn't passed. The applied position serves in a
// quiet partition. Otherwise compare names one that is a margin ahead, and adjusts the margin until
// the requests arrive in time.
func (t *turn) compare(ctx context.Context, of partition.PartOf) (*outcome, error) {
	for range attempts {
		applied := t.Applied()
		if len(t.voters) > 1 {
			of.At = event.Position{Term: t.term, Index: applied + t.margin}
		}
		o, past := t.gather(ctx, of)
		own := o.absent[t.s.opts.Node]
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case past:
			t.margin = 2 * max(t.margin, t.Applied()-applied, 1)
		case errors.Is(own, context.DeadlineExceeded) && t.margin > 0:
			t.margin = 0
		case own != nil:
			return nil, own
		case o.sort(t.s.opts.Node):
			t.margin -= (t.margin + 7) / 8
			return o, nil
		default: // rows that wait for clean-up count for the limit, so replicas may end at different rows
			of.To, of.Limit = o.to, min(of.Limit*slack, mostBytes)
		}
	}
	return nil, errMoving
}

// gather asks all voters at once. past reports that one of them had passed the position.
func (t *turn) gather(ctx context.Context, of partition.PartOf) (o *outcome, past bool) {
	o = &outcome{from: of.From, answers: map[meta.NodeID]*answer{}, absent: map[meta.NodeID]error{}}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, errs := make([]*answer, len(t.voters)), make([]error, len(t.voters))
	var wg sync.WaitGroup
	for i, node := range t.voters {
		wg.Go(func() {
			answers[i], errs[i] = t.sumOf(ctx, node, of)
			if errors.Is(errs[i], partition.ErrPast) || errs[i] != nil && node == t.s.opts.Node {
				cancel()
			}
		})
	}
	wg.Wait()
	for i, node := range t.voters {
		if errs[i] != nil {
			o.absent[node], past = errs[i], past || errors.Is(errs[i], partition.ErrPast)
		} else {
			o.answers[node] = answers[i]
		}
	}
	return o, past
}

func (t *turn) sumOf(ctx context.Context, node meta.NodeID, of partition.PartOf) (*answer, error) {
	if node == t.s.opts.Node {
		of.Wait = leaderWait
		return t.s.sum(ctx, t.Replica, of)
	}
	a := new(answer)
	return a, t.call(ctx, node, &request{Sum: &sumRequest{of.At, of.From, of.To, of.Limit, of.Audit}}, a)
}

// sort groups the answers that can be compared with the leader's, and counts the others as absent.
// It returns false if their ranges differ; o.to is the shortest one's end then.
func (o *outcome) sort(leader meta.NodeID) (sameRange bool) {
	own := o.answers[leader]
	o.to, o.bytes, sameRange = own.End, own.Bytes, true
	for _, node := range o.answered() {
		a := o.answers[node]
		if err := a.comparable(own); err != nil {
			o.absent[node] = err
			delete(o.answers, node)
			continue
		}
		sameRange = sameRange && bytes.Equal(a.End, own.End)
		if len(a.End) > 0 && (len(o.to) == 0 || bytes.Compare(a.End, o.to) < 0) {
			o.to = a.End
		}
		i := slices.IndexFunc(o.groups, func(g []meta.NodeID) bool { return o.answers[g[0]].Sum == a.Sum })
		if i < 0 {
			i, o.groups = len(o.groups), append(o.groups, nil)
		}
		o.groups[i] = append(o.groups[i], node)
	}
	return sameRange
}

// answer is a replica's sum of a part.
type answer struct {
	store.Part
	Version int
	// Instance changes when the replica is opened again.
	Instance string
	// Copy names the last snapshot that the replica has received; empty if there was none.
	Copy string
}

func (a *answer) comparable(with *answer) error {
	switch {
	case a.Version != with.Version:
		return errRelease
	case a.History != with.History:
		return fmt.Errorf("its replica has history %s, the leader %s", a.History, with.History)
	case a.Position != with.Position:
		return fmt.Errorf("it has answered for position %s, not %s", a.Position, with.Position)
	}
	return nil
}

const (
	// locateSteps is the number of pieces into which locate cuts a range, again and again.
	locateSteps  = 16
	locateWithin = 30 * time.Second
)

// locate describes the first row of a part in which a node differs from another, or any two nodes
// if odd is 0. It returns "" if that row has changed meanwhile.
func (t *turn) locate(ctx context.Context, part *outcome, odd meta.NodeID) string {
	ctx, cancel := context.WithTimeout(ctx, locateWithin)
	defer cancel()
	of := partition.PartOf{From: part.from, To: part.to, Limit: max(part.bytes/locateSteps, 1)}
	for {
		o, err := t.compare(ctx, of)
		if err != nil {
			return ""
		}
		switch found := o.differs() && (odd == 0 || !slices.Contains(o.right(len(t.voters), t.rec.Keep), odd)); {
		case found && of.Limit == 1:
			for _, node := range o.answered() {
				if first := o.answers[node].First; first != "" {
					return first
				}
			}
			return ""
		case found:
			of.To, of.Limit = o.to, max(of.Limit/locateSteps, 1)
		case bytes.Equal(o.to, of.To):
			return ""
		default:
			of.From = o.to
		}
	}
}
