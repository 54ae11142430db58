package placedriver

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
)

// NotLeader is the error message of a driver that isn't the elected one, as ZanKV's tools know it.
const NotLeader = "E_FAILED_ON_NOT_LEADER"

// routes returns the HTTP API. Paths and JSON follow the original ZanKV where it has them.
func (d *Driver) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ping", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("OK")) })
	for pattern, answer := range map[string]func(*http.Request) (any, error){
		"GET /learner/state":     d.learners,
		"GET /info":              d.info,
		"GET /namespaces":        d.namespaces,
		"GET /datanodes":         d.dataNodes,
		"GET /listpd":            d.drivers,
		"GET /query/{namespace}": d.query,
		"GET /cluster/stats":     d.stats,
		"GET /cluster/steps":     d.steps,
		"GET /cluster/health":    d.health,
		"GET /cluster/tls":       d.showTLS,
		"GET /tls":               d.tellTLS,
		"GET /cluster/indexes":   d.listIndexes,

		"GET /cluster/raft/forcenew/{partition}": d.recovery,
		"GET /cluster/node/safe-to-stop":         d.safeToStop,
	} {
		mux.HandleFunc(pattern, d.surveyed(answer))
	}
	mux.Handle("GET /loglevel", loglevel.Handler(d.opts.LogLevel, d.opts.Logger))
	mux.Handle("POST /loglevel/set", loglevel.Handler(d.opts.LogLevel, d.opts.Logger))
	mux.Handle("GET /metrics", d.metrics())
	d.console.Routes(mux)
	d.tableRoutes(mux)
	d.learnerRoutes(mux)
	replacedRoutes(mux)
	for pattern, change := range map[string]func(*leader, *http.Request) (any, error){
		"POST /cluster/balance":                 (*leader).setBalance,
		"POST /cluster/node/remove":             (*leader).removeNode,
		"DELETE /cluster/partition/remove_node": (*leader).rebuildReplica,
		"POST /cluster/upgrade/begin":           (*leader).beginUpgrade,
		"POST /cluster/upgrade/done":            (*leader).endUpgrade,
		"POST /cluster/namespace/create":        (*leader).createNamespace,
		"POST /cluster/namespace/meta/update":   (*leader).updateNamespace,
		"POST /cluster/namespace/delete":        (*leader).deleteNamespace,
		"DELETE /cluster/namespace/delete":      (*leader).deleteNamespace,
		"POST /cluster/namespace/undelete":      (*leader).undeleteNamespace,
		"POST /cluster/namespace/grow":          (*leader).growNamespace,
		"DELETE /cluster/namespace/grow":        (*leader).abortGrowth,
		"POST /cluster/tls":                     (*leader).setTLS,
		"POST /stable/nodenum":                  (*leader).setStableNodes,
		"DELETE /cluster/steps":                 (*leader).cancelStep,
		"POST /cluster/schema/index/add":        (*leader).addIndex,
		"DELETE /cluster/schema/index/del":      (*leader).deleteIndex,

		"POST /cluster/raft/forcenew/{partition}": (*leader).recover,
		"POST /cluster/upgrade/formats":           (*leader).raiseFormats,
	} {
		mux.HandleFunc(pattern, d.byLeader(d.opts.LearnerRole == "", change))
	}
	return d.rules.HTTP(d.opts.Self.BroadcastAddr, httpRules, mux)
}

// byLeader answers a request for the elected driver. mine is false if it is for drivers of another
// kind.
func (d *Driver) byLeader(mine bool, change func(*leader, *http.Request) (any, error)) http.HandlerFunc {
	return answered(func(r *http.Request) (any, error) {
		if !mine {
			return d.otherDrivers(r)
		}
		l := d.leading.Load()
		if l == nil || d.opts.Drivers.View().Frozen { // without etcd its office ends in a moment
			return nil, d.notLeader()
		}
		answer, err := change(l, r)
		if err != nil && (l.ctx.Err() != nil || errors.Is(err, meta.ErrDeposed)) {
			err = d.notLeader()
		}
		return answer, err
	})
}

// refusal is an error with its HTTP status.
type refusal struct {
	status  int
	message string
	leader  string // address of the elected driver, if the request is for it
	body    any    // the answer, if it says more than the message
}

func (r *refusal) Error() string { return r.message }

func refuse(status int, format string, args ...any) error {
	return &refusal{status: status, message: fmt.Sprintf(format, args...)}
}

func (d *Driver) notLeader() error {
	r := &refusal{status: http.StatusBadRequest, message: NotLeader}
	if leader := d.opts.Drivers.View().LeadingDriver(); leader != nil && leader.ID != d.opts.Self.ID {
		r.leader = leader.ID
	}
	return r
}

// answered writes what answer returns as JSON. Errors become {"message": …}.
func answered(answer func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		value, err := answer(r)
		status := http.StatusOK
		if err != nil {
			status = statusOf(err)
			body := map[string]string{"message": err.Error()}
			value = body
			if why, ok := errors.AsType[*refusal](err); ok && why.leader != "" {
				body["leader"] = why.leader
			} else if ok && why.body != nil {
				value = why.body
			}
		}
		if status == http.StatusNotModified {
			w.WriteHeader(status)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		if err != nil && err.Error() == NotLeader { // the original's tools expect 400, although the request is correct
			access.Explain(w, NotLeader+": this driver isn't the elected one")
		}
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		_ = e.Encode(value) // the only possible error is that the client has disconnected
	}
}

func statusOf(err error) int {
	if why, ok := errors.AsType[*refusal](err); ok {
		return why.status
	}
	switch {
	case errors.Is(err, meta.ErrNotFound), errors.Is(err, errNoStep):
		return http.StatusNotFound
	case errors.Is(err, meta.ErrExists), errors.Is(err, meta.ErrStale), errors.Is(err, placement.ErrTooFewNodes):
		return http.StatusConflict
	case errors.Is(err, meta.ErrUnavailable), errors.Is(err, meta.ErrClosed):
		return http.StatusServiceUnavailable
	default:
		return http.StatusBadRequest
	}
}

// known returns the metadata, or an error if this driver has never seen it.
func (d *Driver) known() (*meta.View, error) {
	v := d.opts.Meta.View()
	if v.Revision == 0 {
		return nil, refuse(http.StatusServiceUnavailable, "the cluster's metadata isn't known yet: check that etcd runs at the addresses given")
	}
	return v, nil
}

// nodeParam returns the data node that a parameter names. It accepts the id, and the longer form
// ID:ADDRESS that the original ZanKV uses.
func nodeParam(v *meta.View, r *http.Request, name string) (*meta.NodeView, error) {
	text := r.FormValue(name)
	if text == "" {
		return nil, refuse(http.StatusBadRequest, "parameter %s is missing: name a data node by its id", name)
	}
	digits := text
	for i, c := range text {
		if c == ':' {
			digits = text[:i]
			break
		}
	}
	id, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "parameter %s: %.40q is no data node's id", name, text)
	}
	n := v.Nodes[meta.NodeID(id)]
	if n == nil {
		return nil, refuse(http.StatusNotFound, "there is no data node %d", id)
	}
	return n, nil
}

func boolParam(r *http.Request, name string) (bool, error) {
	b, err := strconv.ParseBool(r.FormValue(name))
	if err != nil {
		return false, refuse(http.StatusBadRequest, "parameter %s: got %.40q, want true or false", name, r.FormValue(name))
	}
	return b, nil
}

func intParam(r *http.Request, name string) (int, error) {
	n, err := strconv.Atoi(r.FormValue(name))
	if err != nil {
		return 0, refuse(http.StatusBadRequest, "parameter %s: got %.40q, want a number", name, r.FormValue(name))
	}
	return n, nil
}
