package georep

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/redact"
	"github.com/zankv/zankv/cdc/changefeed/metrics"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/writestats"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/peer/serve"
	"github.com/zankv/zankv/cluster/store"
)

// logSync answers GET /logsync/stats?cluster=<id>&leader_only=true|false. log_synced shows changes
// received from other clusters. log_confirmed, log_consumers and log_sent show how far they have
// this cluster's changes.
func (c *Clusters) logSync(w http.ResponseWriter, req *http.Request) {
	cluster := req.URL.Query().Get("cluster")
	mayRead := c.o.Auth.Readable(req)
	m := c.Server.Metrics()
	sizes := m.Sizes.Counts()
	here, err := c.dialSelf()
	if err != nil {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
		return
	}
	defer here.Close()
	answer := nodeapi.LogSync{
		Net: writestats.Stats{Sizes: sizes, Latencies: m.Net.Counts()}, All: writestats.Stats{Sizes: sizes, Latencies: m.All.Counts()},
		Synced: []nodeapi.LogSynced{}, Peers: []nodeapi.LogPeer{}, Consumers: []json.RawMessage{},
		Sent: c.o.Feeds.LogSent(req.Context(), mayRead, here.LastEvent), Learners: syncerLearners(c.o.Meta.View()),
	}
	active := c.activities()
	for ns, r := range c.o.Table.All {
		if nodeapi.LeaderOnly(req) && !r.Leading() {
			continue
		}
		c.logPlaces(ns, r, cluster, active, &answer)
	}
	for i, s := range answer.Synced {
		if s.Through != "" && !mayRead(s.Name) {
			answer.Synced[i].Through = ""
		}
	}
	nodeapi.Reply(w, answer)
}

func syncerLearners(v *meta.View) map[string]int {
	all := map[string]int{}
	for name, ns := range v.Namespaces {
		for i := range ns.Partitions {
			all[name] += len(ns.Partitions[i].Placement.Learners[meta.RoleLogSyncer])
		}
	}
	return all
}

// activityKey identifies a sender in a partition here.
type activityKey struct {
	namespace string
	number    uint32
	sender    store.SenderID
}

func (c *Clusters) activities() map[activityKey]*serve.Activity {
	all := map[activityKey]*serve.Activity{}
	list := c.Server.Senders()
	for i := range list {
		a := &list[i]
		all[activityKey{a.Namespace, a.Partition, a.Sender}] = a
	}
	return all
}

func (c *Clusters) logPlaces(ns *replicas.Namespace, r *partition.Replica, cluster string,
	active map[activityKey]*serve.Activity, answer *nodeapi.LogSync) {
	p, err := r.ReplicationStatus()
	if err != nil {
		return // the replica is being closed
	}
	now := c.o.Now()
	for i := range p.Senders {
		s := &p.Senders[i]
		if cluster != "" && s.ID.Cluster != cluster {
			continue
		}
		one := syncedOf(r, &p, s, now)
		if a := active[activityKey{ns.Meta.Name, r.Partition(), s.ID}]; a != nil && p.Leading {
			one.ETASeconds = eta(a)
		}
		answer.Synced = append(answer.Synced, one)
	}
	for _, peer := range p.Peers {
		if cluster == "" || peer.Cluster == cluster {
			answer.Peers = append(answer.Peers, nodeapi.LogPeer{
				Name: r.Name(), Leader: p.Leading, Cluster: peer.Cluster, Timestamp: peer.Confirmed, LagSeconds: lag(peer.Confirmed, now),
			})
		}
	}
	if h, err := r.Holding(); err == nil {
		for _, one := range h.Consumers {
			if cluster == "" || strings.HasSuffix(one.ID, "-to-"+cluster) {
				answer.Consumers = append(answer.Consumers,
					nodeapi.ConsumerJSON(one, "name", r.Name(), "is_leader", p.Leading))
			}
		}
	}
}

func syncedOf(r *partition.Replica, p *intake.ReplicationStatus, s *intake.SenderState,
	now time.Time) nodeapi.LogSynced {
	at := s.Reached.Position
	one := nodeapi.LogSynced{
		LogPosition: nodeapi.LogPosition{
			Name: r.Name(), Term: at.Term, Index: at.Index, Timestamp: s.Time, Leader: p.Leading,
		},
		Cluster: s.ID.Cluster, Source: metrics.PartitionName(s.ID.Namespace, s.ID.Partition),
		Reached:    s.Reached.String(),
		LagSeconds: lag(s.Time, now), ETASeconds: -1, NeedsSync: needsSync(s, p.Watermark),
	}
	if s.Sync != nil {
		one.Syncing, one.Through = true, strings.ToValidUTF8(string(s.Sync.Through), "?")
	}
	return one
}

// needsSync reports whether a sender can't continue without a full sync and none is running.
func needsSync(s *intake.SenderState, watermark int64) bool {
	return s.Sync == nil && (s.Reached == store.MutationPosition{} || s.Time < watermark)
}

// lag returns the seconds since a time (ns), or -1 if the time is 0.
func lag(at int64, now time.Time) float64 {
	if at == 0 {
		return -1
	}
	return max(now.Sub(time.Unix(0, at)).Seconds(), 0)
}

func eta(a *serve.Activity) float64 {
	if a.ETA < 0 {
		return -1
	}
	return a.ETA.Seconds()
}

// RunningSender is a sender that was active within the last minute, with the results of its calls.
type RunningSender struct {
	Name       string    `json:"name"` // the partition in this cluster
	Cluster    string    `json:"cluster"`
	Source     string    `json:"source"`
	From       string    `json:"from"` // address of the process that sends
	Since      time.Time `json:"since"`
	Last       time.Time `json:"last"`
	Calls      uint64    `json:"calls"`
	Applied    uint64    `json:"applied"`
	Skipped    uint64    `json:"skipped"`
	Conflicts  uint64    `json:"conflicts"`
	Syncing    bool      `json:"syncing"`
	LagSeconds float64   `json:"lag_seconds"`
	ETASeconds float64   `json:"eta_seconds"`
	// Refused is the kind of problem that the last call ended with. If it is CLOCK, OffsetSeconds
	// is how far the sender's clock is ahead.
	Refused       string  `json:"refused,omitempty"`
	OffsetSeconds float64 `json:"offset_seconds,omitempty"`
	Message       string  `json:"message,omitempty"`
}

// runnings answers GET /syncer/runnings with the senders that are active in this node's
// partitions.
func (c *Clusters) runnings(w http.ResponseWriter, req *http.Request) {
	all := []RunningSender{}
	now := c.o.Now()
	for _, a := range c.Server.Senders() {
		if now.Sub(a.Last) > serve.Running {
			continue
		}
		one := RunningSender{
			Name: metrics.PartitionName(a.Namespace, a.Partition), Cluster: a.Sender.Cluster,
			Source: metrics.PartitionName(a.Sender.Namespace, a.Sender.Partition),
			From:   a.From, Since: a.Since, Last: a.Last, Calls: a.Calls, Applied: a.Applied, Skipped: a.Skipped, Conflicts: a.Conflicts,
			Syncing: a.Syncing, LagSeconds: lag(a.Time, now), ETASeconds: eta(&a),
		}
		if !a.OK {
			one.Refused, one.OffsetSeconds, one.Message = refusedBy(&a), a.Offset.Seconds(), a.What
			if !c.o.Auth.Readable(req)(a.Namespace) {
				one.Message = redact.Data(a.What)
			}
		}
		all = append(all, one)
	}
	nodeapi.Reply(w, all)
}

// refusedBy returns the name of the problem that a sender's last call ended with.
func refusedBy(a *serve.Activity) string {
	if a.Problem {
		return a.Refused.String()
	}
	return "ENDED" // the call was cut off, not refused
}
