package georep

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

const (
	// roleWait bounds a request for all partitions. Partitions without a leader by then are listed
	// in the answer.
	roleWait = 10 * time.Second
	// RolesAtOnce bounds the partitions that are asked in parallel.
	RolesAtOnce = 32
	// rolePause is the pause before a partition's leader is asked again.
	rolePause = 50 * time.Millisecond
	// recordWait is how long a switch by hand waits for partition 0, before it asks the others directly.
	recordWait = time.Second
)

// leaders brings requests about roles to the leaders of partitions.
type leaders struct {
	self  meta.NodeID
	meta  meta.Store
	table *replicas.Table
	nodes *http.Client // for the other nodes' HTTP APIs
}

// request is the body of POST /switch/<partition>.
type request struct {
	primacy.Request
	// Await makes the leader wait first, for at most Patience, until its checkpoints cover these ends.
	Await    *primacy.Ends `json:"await,omitempty"`
	Patience time.Duration `json:"patience,omitempty"`
	// Whole asks for more than the Role, although the request only reads.
	Whole bool `json:"-"`
}

func (r *request) reads() bool { return r.Call == nil && r.Order == nil && r.Await == nil }

func always(r request) func(meta.PartitionID) request {
	return func(meta.PartitionID) request { return r }
}

// answer is a leader's answer to a request. A node of release 1.1.0 gives only the Role.
type answer struct {
	nodeapi.Role
	History   event.History    `json:"history,omitzero"`
	Order     primacy.Order    `json:"order,omitzero"` // the partition's role
	LastEvent event.Position   `json:"last_event,omitzero"`
	Record    primacy.Record   `json:"record,omitzero"`
	Records   bool             `json:"records,omitempty"`
	Refusal   *primacy.Refusal `json:"refusal,omitempty"`
	Lag       primacy.Lag      `json:"lag,omitzero"`

	id meta.PartitionID
}

// formatted reports whether all nodes know the records of switches.
func (l *leaders) formatted(namespace string) bool {
	ns := l.meta.View().Namespaces[namespace]
	return ns != nil && ns.EventFormat >= event.SwitchFormat
}

// records reports whether a namespace's partition 0 stores a record.
func (l *leaders) records(namespace string) bool {
	ns := l.meta.View().Namespaces[namespace]
	return ns != nil && ns.Database == 0 && ns.EventFormat >= event.SwitchFormat
}

// byHand sends a call to the records among some partitions, and the resulting orders to the others. Those
// without an order get the call itself. So does a database that is named alone, but after its namespace's
// order, which would otherwise undo the call later. call may be nil.
func (l *leaders) byHand(ctx context.Context, ids []meta.PartitionID, within time.Duration, call *primacy.Call,
) []answer {
	view := l.meta.View()
	homeOf := func(id meta.PartitionID) meta.PartitionID {
		if ns := view.Namespaces[id.Namespace]; ns != nil {
			return meta.PartitionID{Namespace: database.Home(ns.Name, ns.Database)}
		}
		return id
	}
	direct, named := request{Request: primacy.Request{Call: call}}, map[meta.PartitionID]bool{}
	for _, id := range ids {
		if home := homeOf(id); call != nil && l.records(home.Namespace) {
			named[home] = named[home] || id == home
		}
	}
	decided := map[meta.PartitionID]answer{}
	first := func(home meta.PartitionID) request {
		if named[home] {
			return direct
		}
		return request{Whole: true}
	}
	for _, a := range l.askEach(ctx, slices.Collect(maps.Keys(named)), min(recordWait, within), first) {
		decided[a.id] = a
	}
	return l.askWithDatabases(ctx, ids, within, call != nil, func(id meta.PartitionID) request {
		switch a := decided[homeOf(id)]; {
		case a.Refusal != nil && id != a.id:
			return request{Whole: true}
		case a.Refusal != nil || a.Record.Ordered == 0:
			return direct
		case named[a.id]:
			return request{Request: primacy.Request{Order: new(call.Order(a.Record))}}
		default:
			return request{Request: primacy.Request{Order: new(a.Record.Order()), Call: call}}
		}
	})
}

// askWithDatabases is askEach, and then asks the databases that came too late for ids. switches says that the
// requests change roles.
func (l *leaders) askWithDatabases(ctx context.Context, ids []meta.PartitionID, within time.Duration, switches bool,
	of func(meta.PartitionID) request,
) []answer {
	all := l.askEach(ctx, ids, within, of)
	return append(all, l.askEach(ctx, l.missedDatabases(ctx, ids, all, switches), within, of)...)
}

// askEach asks several partitions in parallel. Each answer carries its own error.
func (l *leaders) askEach(ctx context.Context, ids []meta.PartitionID, within time.Duration,
	of func(meta.PartitionID) request,
) []answer {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	all := make([]answer, len(ids))
	var group errgroup.Group
	group.SetLimit(RolesAtOnce)
	for i, id := range ids {
		group.Go(func() error {
			all[i] = l.ask(ctx, id, of(id))
			all[i].id = id
			return nil
		})
	}
	_ = group.Wait() // none fails
	return all
}

// ask asks a partition's leader, and tries again until ctx ends. Every request can safely be repeated.
func (l *leaders) ask(ctx context.Context, id meta.PartitionID, r request) answer {
	for {
		got, err := l.askOnce(ctx, id, r)
		if err == nil {
			return got
		}
		if wait.For(ctx, rolePause) != nil {
			return answer{Role: nodeapi.Role{Partition: id.String(), Error: err.Error()}}
		}
	}
}

func (l *leaders) askOnce(ctx context.Context, id meta.PartitionID, r request) (got answer, err error) {
	view := l.meta.View()
	ns := view.Namespaces[id.Namespace]
	if ns == nil || id.Number >= len(ns.Partitions) {
		return got, fmt.Errorf("partition %s was removed, or this node's metadata is behind", id)
	}
	leader := l.table.LeaderOf(id.Namespace, id.Number, &ns.Partitions[id.Number])
	if leader == l.self {
		replica, _, err := l.table.ReplicaOf(id.String())
		if err != nil {
			return got, err
		}
		return l.askReplica(ctx, replica, r)
	}
	node := view.Nodes[leader]
	switch {
	case node == nil:
		return got, errors.New("it has no leader")
	case r.reads() && !r.Whole, !l.formatted(id.Namespace) && r.Order == nil && r.Await == nil:
		err = l.askForRole(ctx, node, id, r.Call, &got.Role)
	default:
		err = l.askNode(ctx, node, id, r, &got)
	}
	if err == nil && got.Partition != id.String() {
		err = fmt.Errorf("node %d answered for %q", leader, got.Partition)
	}
	return got, err
}

// askForRole uses the route that all releases have. call may be nil.
func (l *leaders) askForRole(ctx context.Context, node *meta.NodeView, id meta.PartitionID, call *primacy.Call,
	got *nodeapi.Role,
) error {
	method, query := http.MethodGet, url.Values{}
	if call != nil {
		method = http.MethodPost
		query.Set("enable", strconv.FormatBool(call.Kind == primacy.Close || call.Kind == primacy.Yield))
		if call.Rank.Generation != 0 {
			query.Set("generation", strconv.FormatInt(call.Rank.Generation, 10))
		}
	}
	return nodeapi.AskPeer(ctx, l.nodes, method, node, "/synceronly/"+id.String(), query, got)
}

func (l *leaders) askNode(ctx context.Context, node *meta.NodeView, id meta.PartitionID, r request, got *answer) error {
	sent := nodeapi.Request{Address: nodeapi.Address(&node.Node), Node: node.ID, Target: "/switch/" + id.String()}
	if !r.reads() {
		sent.Method = http.MethodPost
		sent.Body, _ = json.Marshal(r) // strings and numbers always encode
	}
	a, err := nodeapi.Client{HTTP: l.nodes, Timeout: nodeapi.PeerTimeout}.Do(ctx, sent)
	switch {
	case err != nil:
		return fmt.Errorf("node %d: %w", node.ID, err)
	case a.StatusCode != http.StatusOK:
		return fmt.Errorf("node %d: %s: %s: %.400s", node.ID, sent.Target, a.Status, a.Body)
	}
	return json.Unmarshal(a.Body, got)
}

func (l *leaders) askReplica(ctx context.Context, replica *partition.Replica, r request) (a answer, err error) {
	if r.Await != nil {
		waiting, cancel := context.WithTimeout(ctx, r.Patience)
		a.Lag, err = replica.Switch().Await(waiting, r.Await)
		if cancel(); err != nil {
			return a, err
		}
	}
	got, err := replica.Switch().Serve(ctx, r.Request)
	if refusal, ok := errors.AsType[primacy.Refusal](err); ok {
		a.Refusal = &refusal
	} else if err != nil {
		return a, err
	}
	a.Role = nodeapi.Role{
		Partition: replica.Name(), SyncerWriteOnly: got.Role.SyncerOnly, Position: Since(got.Role), Leader: l.self,
		Generation: got.Role.Generation.Number, Sole: got.Role.Generation.Sole,
	}
	a.History, a.Order, a.LastEvent, a.Records = got.History, got.Marked.AsOrder(), got.Marked.LastEvent, got.Records
	if got.Records {
		a.Record = got.Record
	}
	return a, nil
}

// answerHere serves a request for the partition in the path, which must be led here. If it fails, it has
// written the refusal.
func (l *leaders) answerHere(w http.ResponseWriter, req *http.Request, r request) (a answer, ok bool) {
	replica, status, err := l.table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return a, false
	}
	ctx, cancel := context.WithTimeout(req.Context(), roleWait)
	defer cancel()
	switch a, err = l.askReplica(ctx, replica, r); {
	case errors.Is(err, partition.ErrNotLeader):
		nodeapi.Refuse(w, http.StatusMisdirectedRequest, err)
	case err != nil:
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
	default:
		if id, err := meta.ParsePartitionID(a.Partition); err == nil {
			a.Databases = metacache.DatabasesOf(l.meta.View(), id.Namespace)
		}
	}
	return a, err == nil
}
