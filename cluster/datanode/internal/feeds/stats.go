package feeds

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/metrics"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
)

// Every node exports the same figures about a whole changefeed, as they are in etcd. So take the
// maximum over the nodes.
var (
	feedPartitions = metric.Desc("changefeed_partitions", "Partitions of a changefeed by state, as etcd shows them", "changefeed", "state")
	feedGaps       = metric.Desc("changefeed_gaps", "Partitions of a changefeed with an open gap", "changefeed")
	feedUnowned    = metric.Desc("changefeed_partitions_unowned", "Partitions of a changefeed that should run and have no owner", "changefeed")
)

// Collect exports the figures of the feed, its consumers and the changefeeds.
func (sv *Service) Collect(out metric.Scrape) {
	sv.collectFeed(out)
	sv.collectChangefeeds(out)
	sv.o.Latency.EachReadable(func(_ *replicas.Namespace, r *partition.Replica) { collectConsumers(r, out) })
}

// MemoryUsed returns the bytes that this node's changefeeds hold.
func (sv *Service) MemoryUsed() int64 {
	if sv.budget == nil {
		return 0
	}
	return sv.budget.Used()
}

func (sv *Service) collectChangefeeds(out metric.Scrape) {
	if sv.Source == nil {
		return
	}
	for id, s := range sv.standings() {
		for _, state := range metrics.States {
			out.Gauge(feedPartitions, float64(s.states[state]), id, string(state))
		}
		out.Gauge(feedGaps, float64(s.gaps), id)
		out.Gauge(feedUnowned, float64(s.unowned), id)
	}
	metrics.Memory(out, sv.budget)
	for _, r := range sv.running() {
		metrics.Running(out, &r)
	}
}

// standing summarises a changefeed's state in etcd.
type standing struct {
	states        map[changefeed.State]int
	unowned, gaps int
}

func (sv *Service) standings() map[string]standing {
	all := map[string]standing{}
	now := time.Now()
	for id, f := range sv.o.Registry.View().Feeds {
		s := standing{states: map[changefeed.State]int{}}
		partitions, _ := sv.partitionsOf(f.Spec.Namespace)
		for number := range f.Spec.Partitions(partitions) {
			state, trouble := worker.Standing(f, number, now)
			s.states[state]++
			if f.OpenGap(number) != nil {
				s.gaps++
			}
			if trouble != nil && trouble.Code == changefeed.CodeNoOwner {
				s.unowned++
			}
		}
		all[id] = s
	}
	return all
}

// Info returns INFO's section: the figures of the feed's server, and a line for each partition
// that this node runs. If c isn't nil, only its namespace counts.
func (sv *Service) Info(c *resp.Namespace) []resp.InfoField {
	m := sv.server.Metrics()
	fields := []resp.InfoField{
		{Name: "feed_streams", Value: strconv.FormatInt(m.Streams.Load(), 10)},
		{Name: "feed_events_sent", Value: strconv.FormatUint(m.Events.Load(), 10)},
		{Name: "feed_bytes_sent", Value: strconv.FormatUint(m.Bytes.Load(), 10)},
	}
	if sv.Source == nil {
		return fields
	}
	defined := 0
	for _, f := range sv.o.Registry.View().Feeds {
		if c == nil || f.Spec.Namespace == c.Name {
			defined++
		}
	}
	var lines []resp.InfoField
	for _, r := range sv.running() {
		if c == nil || r.Namespace == c.Name {
			lines = append(lines, infoOf(&r))
		}
	}
	fields = append(fields, resp.InfoField{Name: "changefeeds", Value: strconv.Itoa(defined)},
		resp.InfoField{Name: "changefeed_partitions_run", Value: strconv.Itoa(len(lines))})
	if b := sv.budget; b != nil {
		fields = append(fields, resp.InfoField{Name: "changefeed_memory_used", Value: strconv.FormatInt(b.Used(), 10)},
			resp.InfoField{Name: "changefeed_memory_max", Value: strconv.FormatInt(b.Total(), 10)})
	}
	return append(fields, lines...)
}

func infoOf(r *worker.Running) resp.InfoField {
	p, f := &r.Progress, &r.Progress.Figures
	text := fmt.Sprintf("state=%s,position=%s,epoch=%d,lag_seconds=%.3f,lag_entries=%d,lag_bytes=%d,eta_seconds=%.1f,events=%d,bytes=%d,events_per_sec=%.1f,retries=%d,buffered_bytes=%d",
		p.State, p.Position, r.Epoch, f.LagSeconds, f.LagEntries, f.LagBytes, f.ETASeconds, r.Meter.Events.Load(), r.Meter.Bytes.Load(), f.EventsPerSecond,
		r.Meter.Retries.Load(), r.Meter.Buffered.Load())
	if t := p.Trouble; t != nil {
		text += fmt.Sprintf(",stage=%s,code=%s", t.Stage, t.Code)
		if t.Bottleneck != nil {
			text += ",bottleneck=" + string(t.Bottleneck.Code)
		}
	}
	return resp.InfoField{
		Name: "changefeed_" + r.Feed + "_" + metrics.PartitionName(r.Namespace, r.Partition), Value: text,
	}
}

// runningFor returns the running partitions for a reader who may see only the data of some namespaces. The text
// of a trouble may have a key, a sink's reply or its address.
func (sv *Service) runningFor(mayRead func(namespace string) bool) []worker.Running {
	all := sv.running()
	for i := range all {
		if t := all[i].Progress.Trouble; t != nil && !mayRead(all[i].Namespace) {
			all[i].Progress.Trouble = withoutText(t)
		}
	}
	return all
}

func withoutText(t *changefeed.Trouble) *changefeed.Trouble {
	if t == nil {
		return nil
	}
	return &changefeed.Trouble{
		Stage: t.Stage, Code: t.Code, Since: t.Since, Bottleneck: withoutText(t.Bottleneck),
		Reason: "only those who may read the namespace see the reason", Action: "run zankv-cdc doctor",
	}
}

// Stats returns the section cdc of /stats.
func (sv *Service) Stats(mayRead func(namespace string) bool) any {
	m := sv.server.Metrics()
	running := []metrics.Stats{}
	for _, r := range sv.runningFor(mayRead) {
		running = append(running, metrics.StatsOf(&r))
	}
	stats := map[string]any{
		"feed":        map[string]any{"streams": m.Streams.Load(), "events": m.Events.Load(), "bytes": m.Bytes.Load()},
		"changefeeds": running,
	}
	if b := sv.budget; b != nil {
		stats["memory_used"], stats["memory_max"] = b.Used(), b.Total()
	}
	return stats
}

// LogSent returns the partitions that this node sends to other clusters.
func (sv *Service) LogSent(ctx context.Context, mayRead func(namespace string) bool, last worker.LastEvent,
) []nodeapi.LogSent {
	var links []*worker.Running
	for _, r := range sv.runningFor(mayRead) {
		if sv.toCluster(r.Feed) {
			links = append(links, &r)
		}
	}
	// The leaders are near, and the console doesn't wait long for this answer.
	ctx, cancel := context.WithTimeout(ctx, worker.VerifyWithin/3)
	defer cancel()
	worker.VerifyLags(ctx, links, last)
	all := []nodeapi.LogSent{}
	for _, r := range links {
		g, f := &r.Progress, &r.Progress.Figures
		all = append(all, nodeapi.LogSent{
			LogPosition: nodeapi.LogPosition{
				Name: metrics.PartitionName(r.Namespace, r.Partition), Term: g.Position.Term, Index: g.Position.Index,
				Timestamp: g.Time, Leader: true,
			},
			Changefeed: r.Feed, State: g.State, Trouble: g.Trouble,
			LagEntries: f.LagEntries, LagBytes: f.LagBytes, LagSeconds: f.LagSeconds, ETASeconds: f.ETASeconds,
		})
	}
	return all
}

// toCluster reports whether a changefeed's sink is another cluster.
func (sv *Service) toCluster(id string) bool {
	f := sv.o.Registry.View().Feeds[id]
	return f != nil && strings.HasPrefix(f.Spec.SinkURI, "zankv://")
}

var (
	feedStreams   = metric.Desc("feed_streams", "Subscriptions to the feed that are served")
	feedSnapshots = metric.Desc("feed_snapshots", "Snapshots of a partition's state that are being read")
	feedEvents    = metric.Desc("feed_events_total", "Events sent to subscribers")
	feedBytes     = metric.Desc("feed_bytes_total", "Bytes of these")
	feedRows      = metric.Desc("feed_snapshot_rows_total", "Rows of snapshots sent")
)

func (sv *Service) collectFeed(out metric.Scrape) {
	m := sv.server.Metrics()
	out.Gauge(feedStreams, float64(m.Streams.Load()))
	out.Gauge(feedSnapshots, float64(m.Snapshots.Load()))
	out.Counter(feedEvents, m.Events.Load())
	out.Counter(feedBytes, m.Bytes.Load())
	out.Counter(feedRows, m.Rows.Load())
}
