package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// routes adds the routes about tables, hot keys and large collections.
func (sv *Surveys) routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /tablestats", sv.tableStats)
	mux.HandleFunc("GET /topn/{namespace}", sv.topKeys)
	mux.HandleFunc("POST /topn/enable/{namespace}", sv.switchTopKeys(true))
	mux.HandleFunc("POST /topn/disable/{namespace}", sv.switchTopKeys(false))
	mux.HandleFunc("POST /topn/clear/{namespace}", sv.clearTopKeys)
}

// tableStats answers GET /tablestats. A placement driver names the partitions that it wants.
func (sv *Surveys) tableStats(w http.ResponseWriter, req *http.Request) {
	params := req.URL.Query()
	q, err := tablestats.ParseQuery(params)
	only, badOnly := partitionsParam(params.Get("partitions"))
	if err = cmp.Or(err, badOnly); err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	s, status, err := sv.scopeOf(req, params.Get("namespace"), only)
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	end := time.Now().Add(q.Timeout)
	if err := sv.Turn(req.Context(), end); err != nil {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
		return
	}
	report := tablestats.NewReport()
	s.noteErrors(survey(req.Context(), s.replicas, end, func(i int, enough func() bool) error {
		r := s.replicas[i]
		list, err := r.Tables(&q, enough)
		if err == nil {
			report.Add(&q, r.Namespace.Meta.Name, &tablestats.Namespace{
				Partitions: []int{int(r.Partition())}, List: list,
			})
		}
		return err
	}))
	sv.Done()
	report.Missing = s.missing
	answer := struct {
		Table map[string]tablestats.Table `json:"table_stats,omitzero"`
		*tablestats.Report
		Elsewhere []string `json:"elsewhere"`
	}{Report: report, Elsewhere: s.elsewhere}
	if q.Table != "" {
		answer.Table = report.Of(q.Table)
	}
	nodeapi.Reply(w, answer)
}

// partitionsParam reads names of partitions with commas between them. It returns nil for "".
func partitionsParam(text string) (map[meta.PartitionID]bool, error) {
	if text == "" {
		return nil, nil
	}
	all := map[meta.PartitionID]bool{}
	for name := range strings.SplitSeq(text, ",") {
		id, err := meta.ParsePartitionID(name)
		if err != nil {
			return nil, fmt.Errorf("parameter partitions: %w", err)
		}
		all[id] = true
	}
	return all, nil
}

const (
	// glanceTime is how long /stats searches for large collections. It takes no turn for that.
	glanceTime = 100 * time.Millisecond
	// detailTables is the number of tables that /stats lists for all partitions together, unless that
	// leaves fewer than leastDetailTables for each.
	detailTables      = 10_000
	leastDetailTables = 10
)

// KeyStatsOf returns the nodeapi.KeyStats of each replica for a request of /stats.
func (sv *Surveys) KeyStatsOf(req *http.Request, local []replicas.Held) []nodeapi.KeyStats {
	ctx, refused := req.Context(), map[*replicas.Namespace]error{}
	for _, r := range local {
		if _, known := refused[r.Namespace]; !known {
			refused[r.Namespace] = sv.o.Auth.MayRead(req, r.Namespace)
		}
	}
	all := make([]nodeapi.KeyStats, len(local))
	// each runs a survey of the replicas that the sender may see.
	each := func(end time.Time, look func(r replicas.Held, into *nodeapi.KeyStats, enough func() bool) error) {
		for i, err := range survey(ctx, local, end, func(i int, enough func() bool) error {
			if err := refused[local[i].Namespace]; err != nil {
				return err
			}
			return look(local[i], &all[i], enough)
		}) {
			if err != nil {
				all[i].Missing = err.Error()
			}
		}
	}
	if req.URL.Query().Get("top_n") != "false" {
		each(time.Now().Add(glanceTime), func(r replicas.Held, into *nodeapi.KeyStats, enough func() bool) (err error) {
			into.TopLists, err = topListsOf(r, enough)
			return err
		})
	}
	if req.URL.Query().Get("table_detail") != "true" {
		return all
	}
	end := time.Now().Add(tablestats.DefaultTimeout)
	busy := sv.Turn(ctx, end)
	if busy == nil {
		defer sv.Done()
	}
	q := tablestats.Query{Limit: max(detailTables/max(len(local), 1), leastDetailTables)}
	each(end, func(r replicas.Held, into *nodeapi.KeyStats, enough func() bool) error {
		if busy != nil {
			return busy
		}
		list, err := r.Tables(&q, enough)
		if err == nil {
			into.Tables, into.TablesCut = append([]tablestats.Table{}, list.Tables...), list.Next != ""
		}
		return err
	})
	return all
}
