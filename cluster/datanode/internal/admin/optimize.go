package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/datanode/optimize"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/store"
)

// compactions compacts stores on request.
type compactions struct {
	o         *Options
	optimizer *optimize.Optimizer
}

// routes adds the routes that compact this node's stores.
func (a compactions) routes(mux *http.ServeMux) {
	mux.HandleFunc("POST /kv/optimize", a.optimizeAll)
	mux.HandleFunc("POST /kv/optimize/{namespace}", a.optimizeAll)
	mux.HandleFunc("POST /kv/optimize/{namespace}/{table}", a.optimizeTable)
	mux.HandleFunc("POST /kv/optimize_anyrange/{namespace}", a.optimizeRange)
	mux.HandleFunc("POST /kv/optimize_expire/{namespace}", func(w http.ResponseWriter, req *http.Request) {
		a.optimize(w, req, "expiries of ", store.ExpiryRows(), false)
	})
	mux.HandleFunc("GET /kv/optimize", func(w http.ResponseWriter, _ *http.Request) {
		nodeapi.Reply(w, struct {
			nodeapi.OptimizeStatus
			Note string `json:"note"`
		}{a.optimizer.Status(), "GET starts nothing: POST /kv/optimize does"})
	})
	mux.HandleFunc("DELETE /kv/optimize", func(w http.ResponseWriter, req *http.Request) {
		if a.optimizer.Cancel(req.Context()) == nil { // else the client has gone
			nodeapi.Reply(w, a.optimizer.Status())
		}
	})
	mux.HandleFunc("POST /kv/disable_optimize", func(w http.ResponseWriter, req *http.Request) {
		a.o.Logger.Info("optimising is switched off until the next start")
		if a.optimizer.Disable(req.Context()) == nil {
			nodeapi.Reply(w, a.optimizer.Status())
		}
	})
	mux.HandleFunc("POST /kv/enable_optimize", func(w http.ResponseWriter, _ *http.Request) {
		a.o.Logger.Info("optimising is switched on")
		a.optimizer.Enable()
		nodeapi.Reply(w, a.optimizer.Status())
	})
}

func (a compactions) optimizeAll(w http.ResponseWriter, req *http.Request) {
	a.optimize(w, req, "", store.AllRows(), false)
}

func (a compactions) optimizeTable(w http.ResponseWriter, req *http.Request) {
	table := req.PathValue("table")
	if strings.Contains(table, ":") {
		nodeapi.Refuse(w, http.StatusBadRequest,
			fmt.Errorf("table %.80q: a table is the part of a key before its first colon", table))
		return
	}
	rows := store.KeyRows([]byte(table+":"), []byte(table+";"))
	a.optimize(w, req, "a table of ", rows, false)
}

// maxRangeBody bounds the body of a request with two keys.
const maxRangeBody = 1 << 20

func (a compactions) optimizeRange(w http.ResponseWriter, req *http.Request) {
	var body struct {
		Start  []byte `json:"start_from"`
		End    []byte `json:"end_to"`
		DryRun bool   `json:"dryrun"`
	}
	d := json.NewDecoder(http.MaxBytesReader(w, req.Body, maxRangeBody))
	d.DisallowUnknownFields()
	err := d.Decode(&body)
	if err == nil && d.Decode(new(any)) != io.EOF {
		err = errors.New("more follows the JSON object")
	}
	if err == nil && len(body.End) > 0 && bytes.Compare(body.Start, body.End) >= 0 {
		err = errors.New("start_from isn't below end_to")
	}
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest,
			fmt.Errorf(`the request's body: %w: want {"start_from": BASE64, "end_to": BASE64, "dryrun": false}`, err))
		return
	}
	audit.Describe(req.Context(), map[string]any{"start": body.Start, "end": body.End, "dryrun": body.DryRun}, "")
	a.optimize(w, req, "a range of ", store.KeyRows(body.Start, body.End), body.DryRun)
}

// optimize compacts rows of the namespace in the request's path, or else of all namespaces. It
// answers when the job has ended. part begins the description of the job.
func (a compactions) optimize(w http.ResponseWriter, req *http.Request, part string, rows []engine.Range, dryRun bool) {
	if req.URL.RawQuery != "" { // a filter or a dry run that was ignored would cost hours
		nodeapi.Refuse(w, http.StatusBadRequest,
			fmt.Errorf("parameters %.80q: this route takes none", req.URL.RawQuery))
		return
	}
	if a.o.Table.Opening() {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, errors.New("the node hasn't opened its partitions yet"))
		return
	}
	name := req.PathValue("namespace")
	job := optimize.Request{Scope: "all namespaces", Partitions: a.o.Table.PartitionsOf(name), Rows: rows}
	if name != "" {
		if a.o.Table.Lookup(name) == nil {
			nodeapi.Refuse(w, http.StatusNotFound, fmt.Errorf("there is no namespace %.80q", name))
			return
		}
		job.Scope = part + "namespace " + name
	}
	var last nodeapi.OptimizeProgress
	var err error
	if dryRun {
		last, err = a.optimizer.Plan(job)
	} else {
		last, err = a.optimizer.Do(req.Context(), job)
	}
	switch {
	case errors.Is(err, nodeapi.ErrOptimizeOff), errors.Is(err, nodeapi.ErrOptimizeRunning):
		nodeapi.Refuse(w, http.StatusConflict, err)
	case err != nil:
		nodeapi.Refuse(w, http.StatusInternalServerError, err)
	case last.State == nodeapi.OptimizeStopped:
		nodeapi.ReplyStatus(w, http.StatusConflict, last)
	case last.State == nodeapi.OptimizeFailed:
		nodeapi.ReplyStatus(w, http.StatusInternalServerError, last)
	default:
		nodeapi.Reply(w, last)
	}
}

// Compactor is the optimizer as one replica's partition.Compactor.
type Compactor struct {
	Optimizer *optimize.Optimizer
	Partition string
}

func (c Compactor) OnRangeDeleted(start, end []byte) {
	c.Optimizer.RangeDeleted(c.Partition, start, end)
}

func (c Compactor) OnLitter(rows engine.Range) { c.Optimizer.Littered(c.Partition, rows) }
