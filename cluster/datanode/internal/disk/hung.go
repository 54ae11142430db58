package disk

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/wal"
)

// While its disk hangs (latency.go), a node serves its clients like one without replicas: it forwards their
// commands. Only the partitions that no other node leads are still served here, as far as possible.

const (
	// probeFile is written and synced when the log isn't, so that an idle node notices a hang, too. Its
	// content means nothing.
	probeFile = "probe"
	// The disk is probed after quietTicks without a sync, and the limit has probeTicks. So an idle
	// follower is strained before its leader's disk counts as hung.
	quietTicks, probeTicks = 2, 8
	// longHang is the number of limits after which reads of the stores are expected to hang as well.
	longHang = 5
)

// Probe writes probeFile until ctx ends. It ignores errors: those end at once, and the log reports
// its own.
func (lt *Latency) Probe(ctx context.Context) error {
	if !lt.o.ProbeDisk {
		return nil
	}
	fs := cmp.Or(lt.o.LogFS, wal.OS)
	var file wal.File
	write := func() {
		if file == nil {
			file, _ = fs.Create(filepath.Join(lt.o.DataDir, probeFile))
		}
		if file != nil {
			_, _ = file.WriteAt([]byte("\n"), 0)
			_ = file.Sync()
		}
	}
	ticker := time.NewTicker(lt.hangLimit() / probeTicks)
	defer ticker.Stop()
	for quiet := 0; ; {
		synced := lt.o.Log.Extent().Synced
		select {
		case <-ctx.Done():
			if file != nil {
				_ = file.Close()
			}
			return nil
		case <-ticker.C:
		}
		if quiet++; lt.o.Log.Extent().Synced != synced {
			quiet = 0
		} else if quiet == quietTicks {
			quiet = 0
			began := time.Now()
			lt.probe.do(write)
			lt.probed.Store(int64(time.Since(began)))
		}
	}
}

// TakeProbe returns the time that the last probe took, or 0 if none has ended since its last call.
func (lt *Latency) TakeProbe() time.Duration { return time.Duration(lt.probed.Swap(0)) }

// HungLong reports whether the disk has hung for so long that nothing which reads it should be waited
// for.
func (lt *Latency) HungLong() bool {
	p := lt.Now()
	return p.Hung != "" && time.Since(p.Since) > longHang*lt.hangLimit()
}

// EachReadable visits the replicas whose stores are open, for a scrape. It visits none if the disk has hung for
// long: reading a store would keep the findings from Prometheus.
func (lt *Latency) EachReadable(visit func(*replicas.Namespace, *partition.Replica)) {
	for ns, r := range lt.o.Table.All {
		if !lt.HungLong() && !r.Late() {
			visit(ns, r)
		}
	}
}

// Replacement returns the node that leads a partition instead of this one while the disk hangs, or 0.
//
// The replica here may not have heard of the election. The node's own view may be old, too, because
// it is saved before it is used. So the store's view is asked. Like any news of a leader it is only a
// hint: the node that gets a command decides whether it may answer.
func (lt *Latency) Replacement(ns *replicas.Namespace, number int) meta.NodeID {
	if !lt.Hung() {
		return 0
	}
	r, shown := ns.Replica(number), lt.o.Meta.Store.View().Namespaces[ns.Meta.Name]
	if r == nil {
		return 0
	}
	here := r.Leadership()
	leader := meta.NodeID(r.Members()[here.Leader])
	if shown != nil && shown.MagicCode == ns.Meta.MagicCode && number < len(shown.Partitions) {
		if l := shown.Partitions[number].Leader; l.Term > here.Term || l.Term == here.Term && leader == 0 {
			leader = l.Node
		}
	}
	if leader == lt.o.ID {
		return 0
	}
	return leader
}

// tellReplicas tells the replicas that the disk still hangs, or that it has answered.
func (lt *Latency) tellReplicas(hung bool) {
	for ns, r := range lt.o.Table.All {
		if hung {
			r.DiskHangs(lt.Replacement(ns, int(r.Partition())) != 0)
		} else {
			r.DiskWorks()
		}
	}
}

// DismissClients answers the commands that wait for a raft loop that has ended, as it does when a hang
// ends in an error. The node can't end before its clients have their answers.
func (lt *Latency) DismissClients() {
	for _, r := range lt.o.Table.All {
		r.DiskHangs(true)
	}
}

var errStuck = errors.New("this node waits for its disk: see GET /health")

// UnlessStuck refuses requests while the raft loop is stuck, except those of monitoring. Most others ask
// the loop or a store, and would pile up until the disk answers.
func (lt *Latency) UnlessStuck(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/ping", "/health", "/metrics", "/info":
		default:
			if lt.Hung() && lt.o.Raft.Stuck() {
				nodeapi.Refuse(w, http.StatusServiceUnavailable, errStuck)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}
