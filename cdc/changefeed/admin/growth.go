package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// tryPerPartition allows for sinks that are asked about each partition.
const tryPerPartition = 20 * time.Millisecond

// CheckGrowth returns why a changefeed's sink can't take more partitions of its namespace, and what to do. The reason
// is "" if it can.
func (s *Server) CheckGrowth(ctx context.Context, spec *changefeed.Spec, partitions uint32) (reason, remedy string) {
	ctx, cancel := context.WithTimeout(ctx, tryWithin+time.Duration(partitions)*tryPerPartition)
	defer cancel()
	cluster := s.opts.Source.Cluster()
	err := s.withSink(spec, func(sink changefeed.Sink, before uint32) error {
		if named, ok := sink.(changefeed.ExclusiveSink); ok {
			after := named.Places(cluster, spec.Namespace, partitions)
			for _, place := range named.Places(cluster, spec.Namespace, before) {
				if !slices.Contains(after, place) {
					return &changefeed.Error{What: place + " would get another name",
						Action: fmt.Sprintf("put {partition} into the name: zankv-cdc changefeed update -c %s --sink-uri …", spec.ID)}
				}
			}
		}
		switch sink := sink.(type) {
		case changefeed.GrowingSink:
			return sink.CheckGrowth(ctx, cluster, spec.Namespace, partitions)
		case changefeed.RemoteSink:
			return sink.Check(ctx, cluster, spec.Namespace, partitions)
		}
		return nil
	})
	if known, ok := errors.AsType[*changefeed.Error](err); ok {
		remedy = known.Action
	}
	if err == nil {
		return "", ""
	}
	return err.Error(), cmp.Or(remedy, "zankv-cdc changefeed query -c "+spec.ID)
}
