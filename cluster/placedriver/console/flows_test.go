package console

import (
	"fmt"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

func TestMap(t *testing.T) {
	feed := func(id, sink string, state changefeed.State, lag float64) feedRow {
		return feedRow{root: id, Sink: sink, State: state, Lag: lag, inbound: sink == "sync-from-kafka://k/t"}
	}
	for name, c := range map[string]struct {
		links []link
		feeds []feedRow
		want  string
	}{
		"a changefeed knows the lag of its link, over all databases": {
			[]link{{Cluster: "b", Lag: 9}},
			[]feedRow{
				feed("sync-x-to-b", "zankv://b:1", changefeed.Normal, 2),
				feed("sync-x_db1-to-b", "zankv://b:1", changefeed.Paused, 1),
			},
			"out b 2 paused; Serving, with warnings",
		},
		"the primary of a standby is silent": {
			[]link{{Cluster: "a", Incoming: true, Lag: 45}}, nil, "in a 45 late; Serving, with warnings",
		},
		"a link through Kafka is idle": {
			[]link{{Cluster: "a", Incoming: true, Lag: 45}, {Cluster: "a", Lag: 50}},
			[]feedRow{feed("sync-x-from-a", "sync-from-kafka://k/t", changefeed.Normal, 0)},
			"in a 45 normal; out a 50 normal; Healthy",
		},
		"a sink has the name of a cluster": {
			[]link{{Cluster: "b", Lag: -1}}, []feedRow{feed("b", "file:///x", changefeed.Normal, 0)},
			"out b -1 not begun; out b 0 normal; Serving, with warnings",
		},
	} {
		m, got := mapOf(c.links, c.feeds), ""
		for i, side := range [][]flow{m.In, m.Out} {
			for _, f := range side {
				got += fmt.Sprintf("%s %s %g %s; ", []string{"in", "out"}[i], f.Name, f.Lag, f.State)
			}
		}
		if got += headline(&health.Report{}, nil, false, &m).Text; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// The table of links shows the figure of the map, where a changefeed measures one.
func TestLinksHaveTheirChangefeedsLag(t *testing.T) {
	links := []link{{Cluster: "b", Lag: 9}, {Cluster: "b", Incoming: true, Lag: 8}, {Cluster: "c", Lag: 7}}
	feeds := []feedRow{{root: "sync-default-to-b", Sink: "zankv://b:1", Lag: 0.5}}
	m := mapOf(links, feeds)
	measureLinks(links, feeds)
	for i, f := range []flow{m.Out[0], m.In[0], m.Out[1]} {
		if l := links[i]; l.Cluster != f.Name || l.Lag != f.Lag || l.Exact == f.AtMost || l.Exact != (i == 0) {
			t.Errorf("the table has %+v, and the map %+v", l, f)
		}
	}
}
