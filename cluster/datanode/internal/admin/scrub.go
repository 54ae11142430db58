package admin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cdc/base/redact"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/datanode/scrub"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

// scrubFile holds the progress and the results of comparing replicas.
const scrubFile = "scrub.json"

// Scrubs connects the comparison of replicas to routes, metrics and the node's health.
type Scrubs struct {
	o        *Options
	Scrubber *scrub.Scrubber
}

func openScrubber(o *Options) *scrub.Scrubber {
	return scrub.Open(scrub.Options{
		Settings: o.Scrub, Node: o.ID, Peers: o.Peers, Logger: o.Logger,
		Rebuild: func(r *partition.Replica, reason error) { r.NoteDamage(reason) },
		Copy: func(r scrub.Replica) string {
			return datadir.CopyName(datadir.ReplicaDir(o.DataDir, replicas.PartitionID(r.Name())))
		},
		Replicas: func() (all []scrub.Replica) {
			for ns, r := range o.Table.All {
				all = append(all, scrubbed(ns, r))
			}
			return all
		},
		Address: func(id meta.NodeID) string {
			node := o.Meta.View().Nodes[id]
			if node == nil {
				return ""
			}
			return nodeapi.Address(&node.Node)
		},
		Save: func(data []byte) error { return datadir.WriteSealed(o.DataDir, scrubFile, string(data)) },
		Load: func() ([]byte, error) {
			data, err := datadir.Read(o.DataDir, scrubFile)
			if errors.Is(err, fs.ErrNotExist) {
				return nil, nil
			}
			return data, err
		},
	})
}

func scrubbed(ns *replicas.Namespace, r *partition.Replica) scrub.Replica {
	return scrub.Replica{Replica: r, Magic: ns.Meta.MagicCode}
}

// Run compares replicas until ctx ends.
func (a *Scrubs) Run(ctx context.Context) error {
	select {
	case <-a.o.Table.Placed:
		a.Scrubber.Run(ctx)
	case <-ctx.Done():
	}
	return nil
}

// routes adds the routes that compare replicas.
func (a *Scrubs) routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /cluster/scrub", a.tellScrubs)
	mux.HandleFunc("POST /cluster/scrub/{partition}", a.withScrubbed(a.askScrub))
	mux.HandleFunc("POST /cluster/scrub/{partition}/replica", a.withScrubbed(a.answerScrub))
	mux.HandleFunc("POST /cluster/scrub/{partition}/removal", a.clearRemoval)
}

// withScrubbed makes the handler of a route whose answers can hold keys of the partition in its
// path.
func (a *Scrubs) withScrubbed(answer func(*http.Request, scrub.Replica) (any, int, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		r, status, err := a.o.Table.ReplicaOf(req.PathValue("partition"))
		if err != nil {
			nodeapi.Refuse(w, status, err)
			return
		}
		ns := a.o.Table.Lookup(replicas.PartitionID(r.Name()).Namespace)
		if ns == nil {
			nodeapi.Refuse(w, http.StatusNotFound, fmt.Errorf("no partition %s in this cluster", r.Name()))
		} else if err := a.o.Auth.MayRead(req, ns); err != nil {
			nodeapi.Refuse(w, http.StatusForbidden, err)
		} else if v, status, err := answer(req, scrubbed(ns, r)); err != nil {
			nodeapi.Refuse(w, status, err)
		} else {
			nodeapi.Reply(w, v)
		}
	}
}

func (a *Scrubs) answerScrub(req *http.Request, r scrub.Replica) (any, int, error) {
	return a.Scrubber.Answer(req.Context(), r, req.Body)
}

// askScrub answers POST /cluster/scrub/<namespace>-<n>?keep=<node> on the partition's leader.
func (a *Scrubs) askScrub(req *http.Request, r scrub.Replica) (any, int, error) {
	query := req.URL.Query()
	keep, err := strconv.ParseUint(query.Get("keep"), 10, 64)
	if req.URL.RawQuery != "" && (err != nil || keep == 0 || len(query) > 1 || len(query["keep"]) > 1) {
		return nil, http.StatusBadRequest, fmt.Errorf("parameters %.80q: want none, or keep=NODE", req.URL.RawQuery)
	}
	switch err := a.Scrubber.Ask(req.Context(), r, meta.NodeID(keep)); {
	case errors.Is(err, scrub.ErrNoVoter):
		return nil, http.StatusNotFound, err
	case err != nil:
		return nil, http.StatusMisdirectedRequest, err
	}
	return a.Scrubber.Status(r), 0, nil
}

// clearRemoval answers the placement driver on the partition's leader. The answer names no keys.
func (a *Scrubs) clearRemoval(w http.ResponseWriter, req *http.Request) {
	r, status, err := a.o.Table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	var asked nodeapi.ClearanceRequest
	if err := nodeapi.ReadBody(w, req, 1<<10, &asked); err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, fmt.Errorf("the request's body: %w", err))
		return
	}
	c, err := nodeapi.Clearance{}, scrub.ErrNotLeader
	if ns := a.o.Table.Lookup(replicas.PartitionID(r.Name()).Namespace); ns != nil {
		c, err = a.Scrubber.Clear(req.Context(), scrubbed(ns, r), asked)
	}
	if err != nil {
		nodeapi.Refuse(w, http.StatusMisdirectedRequest, err)
		return
	}
	c.Obstacle = redact.Data(c.Obstacle)
	audit.Describe(req.Context(), map[string]any{"node": asked.Node, "cleared": c.Cleared}, "")
	nodeapi.Reply(w, c)
}

// tellScrubs answers GET /cluster/scrub with the partitions that this node leads.
func (a *Scrubs) tellScrubs(w http.ResponseWriter, req *http.Request) {
	all := []nodeapi.ScrubStatus{}
	a.eachScrub(func(ns *replicas.Namespace, s *nodeapi.ScrubStatus) {
		if a.o.Auth.MayRead(req, ns) != nil {
			s.HideKeys()
		}
		all = append(all, *s)
	})
	slices.SortFunc(all, func(a, b nodeapi.ScrubStatus) int {
		return replicas.PartitionID(a.Partition).Compare(replicas.PartitionID(b.Partition))
	})
	nodeapi.Reply(w, map[string]any{"background": !a.o.Scrub.Off, "partitions": all})
}

// eachScrub visits the status of the partitions that this node leads. A follower's may be old.
func (a *Scrubs) eachScrub(visit func(*replicas.Namespace, *nodeapi.ScrubStatus)) {
	for ns, r := range a.o.Table.All {
		if r.Leading() {
			s := a.Scrubber.Status(scrubbed(ns, r))
			visit(ns, &s)
		}
	}
}

// AddTo adds the comparisons that have something to report. A follower reports only itself.
func (a *Scrubs) AddTo(p *health.Picture) {
	for ns, r := range a.o.Table.All {
		if !r.Leading() && a.Scrubber.Odd(scrubbed(ns, r)) {
			p.Comparisons = append(p.Comparisons, health.Comparison{Partition: r.Name(), Odd: []uint64{p.Node}})
		}
	}
	a.eachScrub(func(_ *replicas.Namespace, s *nodeapi.ScrubStatus) {
		if !s.Overdue && len(s.Differences) == 0 {
			return
		}
		c := health.Comparison{
			Partition: s.Partition, Compared: s.Compared, Overdue: s.Overdue, Missing: s.Missing,
			Undecided: s.State == nodeapi.ScrubUndecided,
		}
		for _, d := range s.Differences {
			if d.Odd == 0 {
				c.Undecided = true
			} else {
				c.Odd = append(c.Odd, uint64(d.Odd))
			}
		}
		p.Comparisons = append(p.Comparisons, c)
	})
}

var (
	scrubCompared = metric.Desc("scrub_compared_timestamp_seconds",
		"When all replicas of a partition that this node leads were last compared; 0 for never", "partition")
	scrubBytes       = metric.Desc("scrub_bytes_total", "Bytes of rows that this node has read to compare replicas")
	scrubDifferences = metric.Desc("scrub_differences_total", "Differences between replicas that this node has found")
)

// Collect exports the figures of comparing replicas.
func (a *Scrubs) Collect(out metric.Scrape) {
	bytes, differences := a.Scrubber.Totals()
	out.Counter(scrubBytes, uint64(bytes))
	out.Counter(scrubDifferences, uint64(differences))
	a.eachScrub(func(_ *replicas.Namespace, s *nodeapi.ScrubStatus) {
		out.Gauge(scrubCompared, float64(max(s.Compared.Unix(), 0)), s.Partition)
	})
}
