package admin

import (
	"cmp"
	"context"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// holdWithin is how long a new changefeed tries to hold the logs. Its workers hold those that are left.
const holdWithin = 2 * time.Second

// beginHolds has the partitions keep their logs for a new changefeed, which may not run for a long time. A link,
// and a changefeed that begins with a snapshot, need nothing before they run.
func (s *Server) beginHolds(ctx context.Context, spec *changefeed.Spec) {
	searches := spec.Takeover != nil && len(spec.Takeover.Opened) > 0 && spec.ContinuesFromLog()
	if spec.IsLink() || spec.Start() == changefeed.FromSnapshot && !searches {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, holdWithin)
	defer cancel()
	partitions, _ := s.opts.Partitions(spec.Namespace)
	eachPartition(partitions, func(n uint32) {
		head, err := s.opts.Source.Head(ctx, spec.Namespace, n)
		after := head.Oldest
		if spec.Start() == "latest" {
			after = head.Last
		}
		if err == nil {
			err = s.opts.Source.Hold(ctx, spec.Namespace, n, spec.Consumer(), cmp.Or(after, event.LogStart))
		}
		if err != nil {
			s.opts.Logger.Info("the log isn't kept for a new changefeed until it runs",
				"changefeed", spec.ID, "namespace", spec.Namespace, "partition", n, "error", err)
		}
	})
}

// letGoWithin is how long Remove tries to end the holds on the logs. A hold that remains ends by
// the log's limits for consumers.
const letGoWithin = 5 * time.Second

// endHolds ends a removed changefeed's holds on the partitions' logs.
func (s *Server) endHolds(ctx context.Context, spec *changefeed.Spec) {
	ctx, cancel := context.WithTimeout(ctx, letGoWithin)
	defer cancel()
	partitions, _ := s.opts.Partitions(spec.Namespace)
	eachPartition(partitions, func(n uint32) {
		err := s.opts.Source.Hold(ctx, spec.Namespace, n, spec.Consumer(), event.Position{})
		if err != nil {
			s.opts.Logger.Warn("the log is still kept for a changefeed that was removed; it ends by the limits for consumers",
				"changefeed", spec.ID, "namespace", spec.Namespace, "partition", n, "error", err)
		}
	})
}
