package serve

import (
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// checkOrigins validates a range's list of origins.
func checkOrigins(pb *replaypb.Origins) error {
	ids := 0
	for _, o := range pb.GetOrigins() {
		if ids += 1 + len(o.GetVia()); ids > maxHorizons {
			return malformed("the origins name more than %d clusters", maxHorizons)
		}
		for _, id := range append([]string{o.GetCluster()}, o.GetVia()...) {
			if meta.ValidateClusterID(id) != nil {
				return malformed("the origins name the cluster %.300q", id)
			}
		}
	}
	return nil
}

func originsOf(pb *replaypb.Origins) *intake.Origins {
	if pb == nil {
		return nil
	}
	all := &intake.Origins{Time: pb.Time, Wall: pb.WallMs}
	for _, o := range pb.Origins {
		gap := event.Gap{After: o.GetGap().GetAfter(), Before: o.GetGap().GetBefore()}
		all.Of = append(all.Of, store.Origin{Cluster: o.GetCluster(), Time: o.GetTime(), Gap: gap, Via: o.GetVia()})
	}
	return all
}

// originsPB returns nil for a partition that hasn't applied any event.
func originsPB(all *intake.Origins) *replaypb.Origins {
	if all.Time == 0 {
		return nil
	}
	return &replaypb.Origins{Time: all.Time, WallMs: all.Wall, Origins: originListPB(all.Of)}
}

func originListPB(origins []store.Origin) (pb []*replaypb.Origin) {
	for _, o := range origins {
		one := &replaypb.Origin{Cluster: o.Cluster, Time: o.Time, Via: o.Via}
		if o.Gap != (event.Gap{}) {
			one.Gap = &replaypb.Gap{After: o.Gap.After, Before: o.Gap.Before}
		}
		pb = append(pb, one)
	}
	return pb
}
