package datanode

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cluster/datanode/scrub"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

const (
	// scrubFile holds the progress and the results of comparing replicas.
	scrubFile = "scrub.json"
	// copyFile, in a replica's directory, has a random name for the last snapshot that has arrived.
	copyFile = "copy"
)

// nameCopy is called before a snapshot is installed in a replica's directory.
func nameCopy(dir string) error { return writeDurably(dir, copyFile, rand.Text()) }

// copyName is scrub.Options.Copy. A name that can't be read equals no earlier one.
func (n *Node) copyName(r scrub.Replica) string {
	name, err := os.ReadFile(filepath.Join(n.replicaDir(partitionID(r.Name())), copyFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return rand.Text()
	}
	return string(name)
}

func (n *Node) openScrubber() *scrub.Scrubber {
	return scrub.Open(scrub.Options{
		Settings: n.opts.Scrub, Node: n.id, Rebuild: n.rebuild, Dial: n.opts.Dial, Logger: n.opts.Logger,
		Copy: n.copyName,
		Replicas: func() (all []scrub.Replica) {
			n.table.each(func(ns *namespace, r *partition.Replica) bool {
				all = append(all, scrubbed(ns, r))
				return true
			})
			return all
		},
		Address: func(id meta.NodeID) string {
			node := n.opts.Meta.View().Nodes[id]
			if node == nil {
				return ""
			}
			return nodeapi.Address(&node.Node)
		},
		Save: func(data []byte) error { return writeDurably(n.opts.DataDir, scrubFile, string(data)) },
		Load: func() ([]byte, error) {
			data, err := os.ReadFile(filepath.Join(n.opts.DataDir, scrubFile))
			if errors.Is(err, fs.ErrNotExist) {
				return nil, nil
			}
			return data, err
		},
	})
}

func scrubbed(ns *namespace, r *partition.Replica) scrub.Replica {
	return scrub.Replica{Replica: r, Magic: ns.meta.MagicCode}
}

// runScrubber compares replicas until ctx ends.
func (n *Node) runScrubber(ctx context.Context) error {
	select {
	case <-n.placed:
		n.scrubber.Run(ctx)
	case <-ctx.Done():
	}
	return nil
}

// scrubRoutes adds the routes that compare replicas.
func (n *Node) scrubRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /cluster/scrub", n.tellScrubs)
	mux.HandleFunc("POST /cluster/scrub/{partition}", n.withScrubbed(n.askScrub))
	mux.HandleFunc("POST /cluster/scrub/{partition}/replica", n.withScrubbed(n.answerScrub))
}

// withScrubbed makes the handler of a route whose answers can hold keys of the partition in its
// path.
func (n *Node) withScrubbed(answer func(*http.Request, scrub.Replica) (any, int, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		r, status, err := n.table.replicaOf(req.PathValue("partition"))
		if err != nil {
			nodeapi.Refuse(w, status, err)
			return
		}
		ns := n.table.lookup(partitionID(r.Name()).Namespace)
		if ns == nil {
			nodeapi.Refuse(w, http.StatusNotFound, fmt.Errorf("no partition %s in this cluster", r.Name()))
		} else if err := n.mayRead(req, ns); err != nil {
			nodeapi.Refuse(w, http.StatusForbidden, err)
		} else if v, status, err := answer(req, scrubbed(ns, r)); err != nil {
			nodeapi.Refuse(w, status, err)
		} else {
			nodeapi.Reply(w, v)
		}
	}
}

func (n *Node) answerScrub(req *http.Request, r scrub.Replica) (any, int, error) {
	return n.scrubber.Answer(req.Context(), r, req.Body)
}

// askScrub answers POST /cluster/scrub/<namespace>-<n>?keep=<node> on the partition's leader.
func (n *Node) askScrub(req *http.Request, r scrub.Replica) (any, int, error) {
	query := req.URL.Query()
	keep, err := strconv.ParseUint(query.Get("keep"), 10, 64)
	if req.URL.RawQuery != "" && (err != nil || keep == 0 || len(query) > 1 || len(query["keep"]) > 1) {
		return nil, http.StatusBadRequest, fmt.Errorf("parameters %.80q: want none, or keep=NODE", req.URL.RawQuery)
	}
	switch err := n.scrubber.Ask(req.Context(), r, meta.NodeID(keep)); {
	case errors.Is(err, scrub.ErrNoVoter):
		return nil, http.StatusNotFound, err
	case err != nil:
		return nil, http.StatusMisdirectedRequest, err
	}
	return n.scrubber.Status(r), 0, nil
}

// tellScrubs answers GET /cluster/scrub with the partitions that this node leads.
func (n *Node) tellScrubs(w http.ResponseWriter, req *http.Request) {
	all := []scrub.Status{}
	n.eachScrub(func(ns *namespace, s *scrub.Status) {
		if n.mayRead(req, ns) != nil {
			s.HideKeys()
		}
		all = append(all, *s)
	})
	slices.SortFunc(all, func(a, b scrub.Status) int {
		return partitionID(a.Partition).Compare(partitionID(b.Partition))
	})
	nodeapi.Reply(w, map[string]any{"background": !n.opts.Scrub.Off, "partitions": all})
}

// eachScrub visits the status of the partitions that this node leads. A follower's may be old.
func (n *Node) eachScrub(visit func(*namespace, *scrub.Status)) {
	n.table.each(func(ns *namespace, r *partition.Replica) bool {
		if r.Leading() {
			s := n.scrubber.Status(scrubbed(ns, r))
			visit(ns, &s)
		}
		return true
	})
}

// lookAtScrubs adds the comparisons that have something to report. A follower reports only itself.
func (n *Node) lookAtScrubs(p *health.Picture) {
	n.table.each(func(ns *namespace, r *partition.Replica) bool {
		if !r.Leading() && n.scrubber.Odd(scrubbed(ns, r)) {
			p.Comparisons = append(p.Comparisons, health.Comparison{Partition: r.Name(), Odd: []uint64{p.Node}})
		}
		return true
	})
	n.eachScrub(func(_ *namespace, s *scrub.Status) {
		if !s.Overdue && len(s.Differences) == 0 {
			return
		}
		c := health.Comparison{
			Partition: s.Partition, Compared: s.Compared, Overdue: s.Overdue, Missing: s.Missing,
			Undecided: s.State == scrub.Undecided,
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
	scrubCompared = desc("scrub_compared_timestamp_seconds",
		"When all replicas of a partition that this node leads were last compared; 0 for never", "partition")
	scrubBytes       = desc("scrub_bytes_total", "Bytes of rows that this node has read to compare replicas")
	scrubDifferences = desc("scrub_differences_total", "Differences between replicas that this node has found")
)

// scrub exports the figures of comparing replicas.
func (c collector) scrub(out chan<- prometheus.Metric, gauge func(*prometheus.Desc, float64, ...string)) {
	bytes, differences := c.n.scrubber.Totals()
	out <- prometheus.MustNewConstMetric(scrubBytes, prometheus.CounterValue, float64(bytes))
	out <- prometheus.MustNewConstMetric(scrubDifferences, prometheus.CounterValue, float64(differences))
	c.n.eachScrub(func(_ *namespace, s *scrub.Status) {
		gauge(scrubCompared, float64(max(s.Compared.Unix(), 0)), s.Partition)
	})
}
