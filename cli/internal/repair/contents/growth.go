package contents

import (
	"context"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
)

// lastGrowth returns the growth that has made the partitions, or nil.
func (l *Live) lastGrowth() *replaypb.Growth {
	if len(l.growths) == 0 {
		return nil
	}
	return l.growths[len(l.growths)-1]
}

// Grown reports whether the namespace has ever grown.
func (l *Live) Grown() bool { return len(l.growths) > 0 }

// SamePartitions returns an error if the namespace has other partitions than at Open. Calls since then may have
// seen only a part of its keys.
func (l *Live) SamePartitions(ctx context.Context) error {
	top, err := l.Peer.Topology(ctx, l.Namespace)
	if err != nil || len(top.Partitions) == l.Partitions() {
		return err
	}
	return failure.New(failure.Unavailable, "repeat the command",
		"namespace %s of cluster %s has grown or was recreated meanwhile", l.Namespace, l.cluster)
}

// places returns those of the partitions that Open has found.
func (l *Live) places(ctx context.Context) ([]*replaypb.PlacesResponse, error) {
	all, err := l.Peer.PlacesOf(ctx, l.Namespace, l.Partitions())
	if err != nil {
		return nil, err
	}
	return all, l.SamePartitions(ctx)
}
