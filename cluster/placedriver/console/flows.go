package console

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

const (
	// shownFlows bounds each side of the map.
	shownFlows = 8
	// A link counts as late from this lag on, in seconds. An idle direct link reports every 10 seconds, and one
	// through Kafka about every minute.
	directLateAfter, kafkaLateAfter = 30, 180
)

// flowMap is the data of the template "map": where the cluster's changes come from, and where they go. It has
// no sink's address, because anybody may see it.
type flowMap struct {
	Cluster         string
	Standby         bool // this cluster is one
	In, Out         []flow
	MoreIn, MoreOut int
	Missing         []string
	// The highest lags, in seconds; NaN if there is no such flow.
	lagIn, lagOut, lagSinks float64
	feeds                   []feedRow
}

// flow sums up a link or a changefeed over all namespaces, databases and partitions.
type flow struct {
	Name, Kind   string
	Cluster      bool // Name is another cluster
	Standby      bool // and that is closed to clients
	Namespace    string
	Lag          float64 // seconds; -1 if a partition hasn't begun
	AtMost       bool    // Lag is only a bound
	Level, State string
}

// flows asks the nodes for all links and changefeeds.
func (c *Console) flows(ctx context.Context) flowMap {
	view := c.opts.Meta.View()
	links, missing := c.links(ctx, nil, namespaces(view))
	feeds, err := c.listFeeds(ctx, nil, []string{""})
	if err != nil {
		missing = append(missing, "the changefeeds can't be listed")
	}
	m := mapOf(links, feeds)
	m.Cluster, m.Missing, m.feeds = c.opts.ClusterID, missing, feeds
	return m
}

func mapOf(links []link, feeds []feedRow) (m flowMap) {
	for i := range feeds {
		if f := flowOfFeed(&feeds[i], links); feeds[i].inbound {
			m.In = merge(m.In, f)
		} else {
			m.Out = merge(m.Out, f)
		}
	}
	for _, l := range links {
		lateAfter := float64(kafkaLateAfter)
		carries := func(r feedRow) bool { return r.inbound && r.leadsTo(l.Cluster) }
		if l.Incoming && !slices.ContainsFunc(feeds, carries) {
			lateAfter = directLateAfter
		}
		f := flowOfLink(l, lateAfter)
		switch {
		case l.Incoming:
			m.In = merge(m.In, f)
		case !slices.ContainsFunc(m.Out, f.same): // a changefeed knows the lag better than a confirmation
			m.Out = append(m.Out, f)
		}
	}
	m.lagIn = highestLag(m.In, func(flow) bool { return true })
	m.lagOut = highestLag(m.Out, func(f flow) bool { return f.Cluster })
	m.lagSinks = highestLag(m.Out, func(f flow) bool { return !f.Cluster })
	m.In, m.MoreIn = worstFlows(m.In)
	m.Out, m.MoreOut = worstFlows(m.Out)
	return m
}

// troubled reports whether the map has a warning, or worse.
func (m *flowMap) troubled() bool {
	return slices.ContainsFunc(slices.Concat(m.In, m.Out), func(f flow) bool {
		return f.Level == string(health.Warning) || f.Level == string(health.Critical)
	})
}

func flowOfFeed(r *feedRow, links []link) flow {
	scheme, _, _ := strings.Cut(r.Sink, "://")
	f := flow{
		Name: r.root, Kind: cmp.Or(changefeed.SinkKindOf(scheme).Name, "sink"), Namespace: r.Namespace,
		Lag: r.Lag, Level: "ok", State: string(r.State),
	}
	switch r.State {
	case changefeed.Failed:
		f.Level = string(health.Critical)
	case changefeed.Finished:
		f.Level = "unknown"
	case changefeed.Paused, changefeed.Warning:
		f.Level = string(health.Warning)
	}
	if r.Trouble != nil {
		f.State = string(r.Trouble.Cause().Code)
	}
	for _, l := range links {
		if l.Incoming == r.inbound && r.leadsTo(l.Cluster) {
			f.Name, f.Kind, f.Cluster = l.Cluster, "cluster", true
		}
	}
	return f
}

func flowOfLink(l link, lateAfter float64) flow {
	f := flow{Name: l.Cluster, Kind: "cluster", Cluster: true, Lag: l.Lag, AtMost: true, Level: string(health.Warning)}
	switch {
	case l.InSync > 0:
		f.State = "full sync"
	case l.NeedSync > 0:
		f.State = "needs a full sync"
	case l.Lag < 0:
		f.State = "not begun"
	case l.Lag >= lateAfter:
		f.State = "late"
	default:
		f.Level, f.State = "ok", string(changefeed.Normal)
	}
	return f
}

func (f flow) same(other flow) bool { return f.Name == other.Name && f.Cluster == other.Cluster }

// severity orders flows, the worst last.
func (f flow) severity() int {
	return slices.Index([]string{"unknown", "ok", string(health.Warning), string(health.Critical)}, f.Level)
}

// merge adds a flow to a list. Of two with one name, the worse state and the higher lag stay.
func merge(list []flow, f flow) []flow {
	i := slices.IndexFunc(list, f.same)
	if i < 0 {
		return append(list, f)
	}
	lag, atMost := higherLag(list[i].Lag, f.Lag), list[i].AtMost || f.AtMost
	if f.severity() > list[i].severity() {
		list[i] = f
	}
	list[i].Lag, list[i].AtMost = lag, atMost
	return list
}

// higherLag takes an unknown lag, which is -1, for the highest.
func higherLag(a, b float64) float64 {
	if a < 0 || b < 0 {
		return -1
	}
	return max(a, b)
}

func highestLag(list []flow, counts func(flow) bool) float64 {
	lag := math.NaN()
	for _, f := range list {
		if counts(f) && f.Lag >= 0 && !(lag >= f.Lag) {
			lag = f.Lag
		}
	}
	return lag
}

func worstFlows(list []flow) (shown []flow, more int) {
	slices.SortFunc(list, func(a, b flow) int {
		return cmp.Or(cmp.Compare(b.severity(), a.severity()), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return list[:min(len(list), shownFlows)], max(len(list)-shownFlows, 0)
}
