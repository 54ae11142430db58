package serve

import (
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition/intake"
)

// GrowthsOf describes the growths of a namespace, oldest first.
func GrowthsOf(ns *meta.Namespace) (all []*replaypb.Growth) {
	for i, g := range ns.Growths {
		pb := &replaypb.Growth{From: g.From, To: g.To, Start: positionPB(g.Start), Time: g.Time}
		for _, end := range g.Ends {
			pb.Ends = append(pb.Ends,
				&replaypb.End{History: uint64(end.History), Born: end.Born, Last: positionPB(end.Last)})
		}
		for number := range int(g.To) {
			pb.Histories = append(pb.Histories, uint64(ns.FirstHistory(i, number)))
		}
		all = append(all, pb)
	}
	return all
}

// descentOf returns what a target needs of a sender's growth, or nil if it doesn't describe all partitions.
func descentOf(g *replaypb.Growth, partitions uint32) *intake.Descent {
	if g == nil || len(g.Ends) != int(g.From) || len(g.Histories) != int(partitions) {
		return nil
	}
	d := &intake.Descent{Start: positionOf(g.Start)}
	for _, end := range g.Ends {
		d.Ends = append(d.Ends, event.End{History: event.History(end.History), Last: positionOf(end.Last)})
	}
	for _, h := range g.Histories {
		d.Histories = append(d.Histories, event.History(h))
	}
	return d
}
