package datanode

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/store/index"
)

// indexRoutes adds the routes about secondary indexes. Those under /cluster are for placement drivers.
func (n *Node) indexRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /schema/indexes/{partition}", n.tellSchemas)
	mux.HandleFunc("GET /schema/indexes/{partition}/{table}", n.tellSchemas)
	for pattern, answer := range map[string]func(*http.Request, *namespace) (any, error){
		"GET /cluster/indexes/{namespace}":           n.surveyIndexes,
		"GET /cluster/indexes/{namespace}/replicas":  indexBuilds,
		"POST /cluster/indexes/{namespace}":          n.createIndex,
		"DELETE /cluster/indexes/{namespace}":        n.dropIndex,
		"POST /cluster/indexes/{namespace}/complete": n.completeIndexes,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, req *http.Request) {
			ns, status, err := n.indexedNamespace(req, req.PathValue("namespace"))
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
func (n *Node) indexedNamespace(req *http.Request, name string) (*namespace, int, error) {
	ns := n.table.lookup(name)
	switch {
	case ns == nil: // another node may know it already
		return nil, http.StatusMisdirectedRequest, fmt.Errorf("this node knows no namespace %.80q", name)
	case ns.meta.Deleted():
		return nil, http.StatusConflict, errors.New(ns.meta.WhyDeleted())
	}
	return ns, http.StatusForbidden, n.mayRead(req, ns)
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

func (n *Node) surveyIndexes(_ *http.Request, ns *namespace) (any, error) {
	all, err := n.front.SurveyIndexes(&ns.config)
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
func indexBuilds(_ *http.Request, ns *namespace) (any, error) {
	builds := index.Builds{Partitions: []int{}, Built: map[string][]int{}}
	for number := range ns.replicas {
		if r := ns.replica(number); r != nil && !r.Late() {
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
func (n *Node) createIndex(req *http.Request, ns *namespace) (any, error) {
	code, err := io.ReadAll(io.LimitReader(req.Body, index.MaxCodeBytes))
	if err != nil {
		return nil, err
	}
	d, err := index.Decode(code)
	if err != nil {
		return nil, fmt.Errorf("%w: the body isn't the definition of an index", errIndexRequest)
	}
	err = n.front.CreateIndex(&ns.config, d)
	if errors.Is(err, resp.ErrIndexExists) && repeated(req) {
		if x, failed := n.front.DescribeIndex(&ns.config, d.Name); failed != nil || bytes.Equal(x.Code(), code) {
			err = failed
		}
	}
	return map[string]string{"index": d.Name}, err
}

func (n *Node) dropIndex(req *http.Request, ns *namespace) (any, error) {
	name := req.URL.Query().Get("name")
	if name == "" {
		return nil, fmt.Errorf("%w: parameter name is missing", errIndexRequest)
	}
	err := n.front.DropIndex(&ns.config, name)
	if errors.Is(err, index.ErrUnknown) && repeated(req) {
		err = nil
	}
	return map[string]string{"index": name}, err
}

func (n *Node) completeIndexes(_ *http.Request, ns *namespace) (any, error) {
	names, err := n.front.CompleteIndexes(&ns.config)
	return map[string][]string{"completed": append([]string{}, names...)}, err
}

// tableSchemas has the indexes of a table, in the original ZanKV's shape. JSON is always empty.
type tableSchemas struct {
	Hashes []index.Schema `json:"hset_indexes"`
	JSON   [0]struct{}    `json:"json_indexes"`
}

// tellSchemas answers with the indexes of tables that this node's replica has.
func (n *Node) tellSchemas(w http.ResponseWriter, req *http.Request) {
	r, status, err := n.table.replicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	id, _ := meta.ParsePartitionID(r.Name()) // a replica's name is valid
	ns, status, err := n.indexedNamespace(req, id.Namespace)
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	own, err := r.Indexes()
	if err != nil {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
		return
	}
	nodeapi.Reply(w, n.schemas(ns, own, req.PathValue("table")))
}

// schemas returns a replica's indexes of one table, or of all if only is "".
func (n *Node) schemas(ns *namespace, own []index.Status, only string) map[string]tableSchemas {
	tables := map[string]tableSchemas{}
	if only != "" {
		tables[only] = tableSchemas{Hashes: []index.Schema{}}
	}
	leaders := sync.OnceValues(func() ([]index.Summary, error) { return n.front.SurveyIndexes(&ns.config) })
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
