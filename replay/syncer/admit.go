package syncer

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/replay"
)

// admit returns an *Error if a new link from a namespace of the source into the cluster at uri can
// never work. The data nodes can't tell, because they may have no route to the target.
func (s *Syncer) admit(ctx context.Context, namespace, uri string) error {
	spec := &changefeed.Spec{Namespace: namespace, SinkURI: uri}
	sink, err := replay.Open(spec, replay.Options{Confirm: s.target, Dial: s.o.toTarget()}) // Check confirms nothing
	if err != nil {
		return err
	}
	defer sink.Close()
	if refusal, ok := errors.AsType[*changefeed.Error](sink.Check(ctx, s.sourceID, namespace, 0)); ok {
		return &Error{Kind: Differs, What: refusal.What, Action: refusal.Action}
	}
	return nil
}
