package client

import (
	"errors"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// ErrNoLeader means that the topology names no leader for a partition.
var ErrNoLeader = errors.New("it has no leader at the moment")

// NoPartition means that a namespace has fewer partitions than a call assumes.
type NoPartition struct {
	Cluster, Namespace string
	Partition          uint32
	Partitions         int
}

func (e *NoPartition) Error() string { return e.Unwrap().Error() }

// Unwrap returns the problem that a node reports for such a call.
func (e *NoPartition) Unwrap() error {
	return problem.New(problem.Unknown, "%s has %d partitions: there is no %[1]s-%[3]d",
		e.Namespace, e.Partitions, e.Partition)
}

// The errors of a call to one node, and of the calls to all.
type (
	NodeError  = canvass.Failure
	Unanswered = canvass.Unanswered
)

// Class says whether it helps to repeat a failed call.
type Class uint8

const (
	// Final failures come again: a node has refused the request, or the caller has refused the answer.
	Final Class = iota
	// Temporary failures end by themselves: the node is down or busy, or it doesn't lead.
	Temporary
	// Unclear failures may need a person: no node answers, a call takes too long, or a node has a fault.
	Unclear
)

// Classify returns the class of a call's error.
func Classify(err error) Class {
	if all, ok := errors.AsType[Unanswered](err); ok {
		if slices.ContainsFunc(all, func(e *NodeError) bool { return Classify(e.Err) != Final }) {
			return Unclear
		}
		return Final
	}
	if r, ok := refusalOf(err); ok {
		if r.elsewhere || r.busy {
			return Temporary
		}
		return Final
	}
	st, fromNode := status.FromError(err)
	switch {
	case st.Code() == codes.Unavailable && direct.NeedsCorrection(err):
		return Unclear
	case errors.Is(err, ErrNoLeader), st.Code() == codes.Unavailable:
		return Temporary
	case err == nil, !fromNode, st.Code() == codes.InvalidArgument, st.Code() == codes.Unimplemented:
		return Final
	}
	return Unclear
}

// refusal is the common part of the problems of replay.proto and feed.proto.
type refusal struct {
	busy      bool   // the node may accept the same request later
	elsewhere bool   // another node has to be asked
	leader    string // that node, if the refusal names it
}

func refusalOf(err error) (refusal, bool) {
	if p, ok := problem.Of(err); ok {
		busy := p.Kind == problem.Waits || p.Kind == problem.Overload || p.Kind == problem.Outcome
		return refusal{busy: busy, elsewhere: p.Kind == problem.Elsewhere, leader: p.Leader}, true
	}
	for _, detail := range status.Convert(err).Details() {
		if p, ok := detail.(*feedpb.Problem); ok {
			r := refusal{elsewhere: p.Kind == feedpb.Problem_ELSEWHERE}
			if len(p.Addresses) > 0 {
				r.leader = p.Addresses[0]
			}
			return r, true
		}
	}
	return refusal{}, false
}
