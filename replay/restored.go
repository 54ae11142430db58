package replay

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cluster/peer/restored"
)

// restoredEnd is an end of a link that may have been filled from a backup.
type restoredEnd struct {
	// The Cluster of either is nil if it lies behind Kafka.
	own, other restored.Namespace
}

// ends returns the two ends of a partition's link.
func (s *Sink) ends(t changefeed.Target) (source, target restoredEnd) {
	from := restored.Namespace{Name: t.Spec.Namespace}
	if c, ok := s.confirm.(*Client); ok {
		from.Cluster = c.cluster
	}
	to := restored.Namespace{Cluster: s.client.cluster, Name: s.namespace}
	return restoredEnd{from, to}, restoredEnd{to, from}
}

// register makes the call that registers the link at this end. If the end refuses because it was filled
// from a backup, the error says how to decide. There is nothing to decide if the other end never had data.
func (e restoredEnd) register(ctx context.Context, partition uint32, call func() error) error {
	refused := call()
	if p, ok := problem.Of(refused); !ok || p.Kind != problem.Refused || e.own.Cluster == nil {
		return refused
	}
	undecided, err := e.own.Refusal(ctx, partition)
	if err != nil || undecided == nil {
		return refused
	}
	kept, err := e.keepIfAlone(ctx)
	if undecided.Err = err; !kept {
		return undecided
	}
	return call()
}

// keepIfAlone keeps the restored content if no database of the other end ever had any.
func (e restoredEnd) keepIfAlone(ctx context.Context) (bool, error) {
	if e.other.Cluster == nil {
		return false, nil
	}
	own, ownErr := e.own.Home(ctx)
	other, otherErr := e.other.Home(ctx)
	if err := errors.Join(ownErr, otherErr); err != nil {
		return false, err
	}
	if state, err := other.Read(ctx); err != nil || state.Used {
		return false, err
	}
	err := own.Keep(ctx)
	return err == nil, err
}
