package fitness

import (
	"fmt"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/slowness"
)

// RoundTripSeconds returns the round trips to the nodes that answer.
func (s *State) RoundTripSeconds() map[meta.NodeID]float64 {
	all := map[meta.NodeID]float64{}
	for id, d := range s.RoundTrips {
		if d != slowness.Broken {
			all[meta.NodeID(id)] = d.Seconds()
		}
	}
	return all
}

var (
	roundTrip  = metric.Desc("peer_round_trip_seconds", "Round trip to another node, if that answers", "node")
	scheduling = metric.Desc("scheduling_delay_seconds", "How long a goroutine waits for a CPU")
	slow       = metric.Desc("node_slow", "1 while the node avoids leading, because it is or was slow")
	lag        = metric.Desc("node_lag_seconds", "The figure that makes a slow node lag", "cause", "node")
	usual      = metric.Desc("node_lag_usual_seconds", "The same figure of the other nodes", "cause", "node")
)

// Collect adds the metrics.
func (m *Meter) Collect(out metric.Scrape) {
	s := m.State()
	for id, seconds := range s.RoundTripSeconds() {
		out.Gauge(roundTrip, seconds, fmt.Sprint(id))
	}
	out.Gauge(scheduling, s.Scheduling.Seconds())
	out.Gauge(slow, metric.Bool(s.Slow))
	out.Gauge(lag, s.Lag.Own.Seconds(), string(s.Lag.Cause), fmt.Sprint(m.o.ID))
	out.Gauge(usual, s.Lag.Usual.Seconds(), string(s.Lag.Cause), fmt.Sprint(m.o.ID))
}
