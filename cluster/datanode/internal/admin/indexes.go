package admin

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/store/index"
)

// indexes shows and changes secondary indexes.
type indexes struct{ o *Options }

// routes adds the routes about secondary indexes. Those under /cluster are for placement drivers.
func (a indexes) routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /schema/indexes/{partition}", a.tellSchemas)
	mux.HandleFunc("GET /schema/indexes/{partition}/{table}", a.tellSchemas)
	for pattern, answer := range map[string]func(*http.Request, *replicas.Namespace) (any, error){
		"GET /cluster/indexes/{namespace}":           a.surveyIndexes,
		"GET /cluster/indexes/{namespace}/replicas":  indexBuilds,
		"POST /cluster/indexes/{namespace}":          a.createIndex,
		"DELETE /cluster/indexes/{namespace}":        a.dropIndex,
		"POST /cluster/indexes/{namespace}/complete": a.completeIndexes,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, req *http.Request) {
			ns, status, err := a.indexedNamespace(req, req.PathValue("namespace"))
			if err != nil {
				nodeapi.Refuse(w, status, err)
				return
			}
			value, err := answer(req, ns)
			if err != nil {
				refuseIndex(w, err)
				return
			}
			nodeapi.Reply(w, value)
		})
	}
}

// indexedNamespace returns a namespace if the sender of a request may use it. An error comes with its
// HTTP status.
func (a indexes) indexedNamespace(req *http.Request, name string) (*replicas.Namespace, int, error) {
	ns := a.o.Table.Lookup(name)
	switch {
	case ns == nil: // another node may know it already
		return nil, http.StatusMisdirectedRequest, fmt.Errorf("this node knows no namespace %.80q", name)
	case ns.Meta.Deleted():
		return nil, http.StatusConflict, errors.New(ns.Meta.WhyDeleted())
	}
	return ns, http.StatusForbidden, a.o.Auth.MayRead(req, ns)
}

// errIndexRequest marks a mistake in a request.
var errIndexRequest = errors.New("bad request")

func refuseIndex(w http.ResponseWriter, err error) {
	status, text := http.StatusServiceUnavailable, strings.TrimPrefix(err.Error(), "ERR ")
	switch {
	case errors.Is(err, errIndexRequest), errors.Is(err, resp.ErrIndexDatabase):
		status = http.StatusBadRequest
	case errors.Is(err, index.ErrUnknown):
		status, text = http.StatusNotFound, "there is no such index"
	case errors.Is(err, resp.ErrIndexExists):
		status, text = http.StatusConflict, "the index exists already"
	case errors.Is(err, resp.ErrIndexFormat), errors.Is(err, resp.ErrIndexOptions),
		err.Error() == index.ErrTooMany.Error():
		status = http.StatusConflict
	case err.Error() == command.ErrSyncerOnly:
		status, text = http.StatusConflict, "only the syncer may write here: change the cluster that clients write to"
	}
	nodeapi.Refuse(w, status, errors.New(text))
}

func (a indexes) surveyIndexes(_ *http.Request, ns *replicas.Namespace) (any, error) {
	all, err := a.o.Front.SurveyIndexes(&ns.Config)
	if err != nil {
		return nil, err
	}
	overviews := make([]index.Overview, len(all))
	for i := range all {
		overviews[i] = all[i].Overview()
	}
	return overviews, nil
}

// indexBuilds leaves out the replicas whose stores aren't open.
func indexBuilds(_ *http.Request, ns *replicas.Namespace) (any, error) {
	builds := index.Builds{Partitions: []int{}, Built: map[string][]int{}}
	for number := range ns.Replicas {
		if r := ns.Replica(number); r != nil && !r.Late() {
			if all, err := r.Indexes(); err == nil {
				builds.Add(number, all)
			}
		}
	}
	return builds, nil
}

// repeated reports whether the sender has asked another node before, which may have made the change.
func repeated(req *http.Request) bool { return req.URL.Query().Get("repeated") == "true" }

// createIndex takes the code of a definition in the body.
func (a indexes) createIndex(req *http.Request, ns *replicas.Namespace) (any, error) {
	code, err := io.ReadAll(io.LimitReader(req.Body, index.MaxCodeBytes))
	if err != nil {
		return nil, err
	}
	d, err := index.Decode(code)
	if err != nil {
		return nil, fmt.Errorf("%w: the body isn't the definition of an index", errIndexRequest)
	}
	audit.Describe(req.Context(), map[string]any{"namespace": ns.Config.Name, "index": d.Name}, "")
	err = a.o.Front.CreateIndex(&ns.Config, d)
	if errors.Is(err, resp.ErrIndexExists) && repeated(req) {
		if x, failed := a.o.Front.DescribeIndex(&ns.Config, d.Name); failed != nil || bytes.Equal(x.Code(), code) {
			err = failed
		}
	}
	return map[string]string{"index": d.Name}, err
}

func (a indexes) dropIndex(req *http.Request, ns *replicas.Namespace) (any, error) {
	name := req.URL.Query().Get("name")
	if name == "" {
		return nil, fmt.Errorf("%w: parameter name is missing", errIndexRequest)
	}
	err := a.o.Front.DropIndex(&ns.Config, name)
	if errors.Is(err, index.ErrUnknown) && repeated(req) {
		err = nil
	}
	return map[string]string{"index": name}, err
}

func (a indexes) completeIndexes(_ *http.Request, ns *replicas.Namespace) (any, error) {
	names, err := a.o.Front.CompleteIndexes(&ns.Config)
	return map[string][]string{"completed": append([]string{}, names...)}, err
}

// tableSchemas has the indexes of a table, in the original ZanKV's shape. JSON is always empty.
type tableSchemas struct {
	Hashes []index.Schema `json:"hset_indexes"`
	JSON   [0]struct{}    `json:"json_indexes"`
}

// tellSchemas answers with the indexes of tables that this node's replica has.
func (a indexes) tellSchemas(w http.ResponseWriter, req *http.Request) {
	r, status, err := a.o.Table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	id, _ := meta.ParsePartitionID(r.Name()) // a replica's name is valid
	ns, status, err := a.indexedNamespace(req, id.Namespace)
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	own, err := r.Indexes()
	if err != nil {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
		return
	}
	nodeapi.Reply(w, a.schemas(ns, own, req.PathValue("table")))
}

// schemas returns a replica's indexes of one table, or of all if only is "".
func (a indexes) schemas(ns *replicas.Namespace, own []index.Status, only string) map[string]tableSchemas {
	tables := map[string]tableSchemas{}
	if only != "" {
		tables[only] = tableSchemas{Hashes: []index.Schema{}}
	}
	leaders := sync.OnceValues(func() ([]index.Summary, error) { return a.o.Front.SurveyIndexes(&ns.Config) })
	for i := range own {
		d, _ := index.Decode(own[i].Code) // the store has decoded it before
		table, schema, ok := d.Schema()
		if !ok || only != "" && table != only {
			continue
		}
		whole := index.Building // if a partition doesn't answer, the index isn't ready
		if all, err := leaders(); err == nil {
			whole = stateAmong(all, own[i].Code)
		}
		schema.State = replicaState(whole, own[i].Built)
		tables[table] = tableSchemas{Hashes: append(tables[table].Hashes, schema)}
	}
	return tables
}

// stateAmong returns the state of the index with a code. One that the leaders lack is deleted, and only
// a replica that is behind still has it.
func stateAmong(all []index.Summary, code []byte) index.State {
	if i := slices.IndexFunc(all, func(x index.Summary) bool { return bytes.Equal(x.Code(), code) }); i >= 0 {
		return all[i].State
	}
	return index.Deleted
}

// replicaState returns the state of an index in one replica, given its state in the namespace.
func replicaState(whole index.State, built bool) index.State {
	switch {
	case whole == index.Init || whole == index.Deleted:
		return whole
	case !built:
		return index.Building
	case whole == index.Ready:
		return index.Ready
	}
	return index.BuildDone
}
