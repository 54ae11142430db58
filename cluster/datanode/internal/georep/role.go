package georep

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// roleWait bounds a request for all partitions. Partitions without a leader by then are listed
	// in the answer.
	roleWait = 10 * time.Second
	// RolesAtOnce bounds the partitions that are asked in parallel.
	RolesAtOnce = 32
	// rolePause is the pause before a partition's leader is asked again.
	rolePause = 50 * time.Millisecond
)

// Roles shows and switches who may write to the cluster's partitions: clients, or only the syncer.
// Each partition keeps its role in its log, so roles asks the leaders.
type Roles struct {
	self  meta.NodeID
	meta  meta.Store
	table *replicas.Table
	nodes *http.Client // for the other nodes' HTTP APIs
	mu    struct {
		sync.Mutex
		homes map[int64]partition.HomeRole // by a database's magic code
	}
}

// NewRoles returns the Roles of the node self. nodes reaches the other nodes' HTTP APIs.
func NewRoles(self meta.NodeID, m meta.Store, t *replicas.Table, nodes *http.Client) *Roles {
	s := &Roles{self: self, meta: m, table: t, nodes: nodes}
	s.mu.homes = map[int64]partition.HomeRole{}
	return s
}

// Routes adds the routes that show and switch roles.
func (s *Roles) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /synceronly", s.role)
	mux.HandleFunc("POST /synceronly", s.role)
	mux.HandleFunc("GET /synceronly/{partition}", s.roleHere)
	mux.HandleFunc("POST /synceronly/{partition}", s.roleHere)
}

// Since returns the position of a role's last switch, or "" if there was none.
func Since(role store.Role) string {
	if role.Since.IsZero() {
		return ""
	}
	return role.Since.String()
}

// roleRequest is a request to /synceronly. change is true for a switch.
type roleRequest struct {
	change bool
	partition.RoleSwitch
}

func parseRole(req *http.Request) (want roleRequest, err error) {
	if req.Method == http.MethodGet {
		return want, nil
	}
	want.change = true
	switch enable := req.URL.Query().Get("enable"); enable {
	case "true":
		want.SyncerOnly = true
	case "false":
	default:
		err = fmt.Errorf("enable=%.40q: want true, so that only the syncer may write, or false, so that clients may", enable)
	}
	if text := req.URL.Query().Get("generation"); text != "" && err == nil {
		if want.Generation, err = strconv.ParseInt(text, 10, 53); err != nil || want.Generation < 1 {
			err = fmt.Errorf("generation=%.40q: want a time in ms since 1970", text)
		}
	}
	return want, err
}

// role answers /synceronly[?namespace=<name>] for every partition of the cluster, or of a namespace
// and its databases. POST with enable=true|false switches who may write, and generation is that of
// partition.RoleSwitch. GET returns the current role. A repeated request changes nothing, and any node
// can be asked. Status 503 means that some partitions couldn't be reached; the others have been switched.
func (s *Roles) role(w http.ResponseWriter, req *http.Request) {
	want, err := parseRole(req)
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	switch answer, err := s.ofNamespace(req.Context(), req.URL.Query().Get("namespace"), want); {
	case err != nil:
		nodeapi.Refuse(w, http.StatusNotFound, err)
	case answer.Message != "":
		nodeapi.ReplyStatus(w, http.StatusServiceUnavailable, answer)
	default:
		nodeapi.Reply(w, answer)
	}
}

func (s *Roles) ofNamespace(ctx context.Context, namespace string, want roleRequest) (nodeapi.Roles, error) {
	ids, err := metacache.PartitionsNamed(s.meta.View(), namespace)
	if err != nil {
		return nodeapi.Roles{}, err
	}
	all := s.rolesOf(ctx, ids, want)
	all = append(all, s.rolesOf(ctx, s.missedDatabases(ctx, ids, all, want), want)...)
	for i := range all {
		all[i].Databases = 0
	}
	return summarize(all), nil
}

// Yield closes a namespace and its databases, because another cluster is the sole primary of a generation.
// Partitions that were opened since stay open. nil promises that all partitions have answered.
func (s *Roles) Yield(ctx context.Context, namespace string, generation int64) error {
	want := roleRequest{true, partition.RoleSwitch{SyncerOnly: true, Generation: generation}}
	answer, err := s.ofNamespace(ctx, namespace, want)
	if err == nil && answer.Message != "" {
		return errors.New(answer.Message)
	}
	return err
}

// Ask asks a partition's leader for its role, once.
func (s *Roles) Ask(ctx context.Context, id meta.PartitionID) (nodeapi.Role, error) {
	return s.askLeader(ctx, id, roleRequest{})
}

// rolesOf asks several partitions in parallel.
func (s *Roles) rolesOf(ctx context.Context, ids []meta.PartitionID, want roleRequest) []nodeapi.Role {
	ctx, cancel := context.WithTimeout(ctx, roleWait)
	defer cancel()
	all := make([]nodeapi.Role, len(ids))
	var group errgroup.Group
	group.SetLimit(RolesAtOnce)
	for i, id := range ids {
		group.Go(func() error {
			all[i] = s.roleOf(ctx, id, want)
			return nil
		})
	}
	_ = group.Wait() // each reply carries its own error
	return all
}

func summarize(all []nodeapi.Role) nodeapi.Roles {
	var failed []string
	closed := 0
	for _, p := range all {
		if p.Error != "" {
			failed = append(failed, p.Partition)
		} else if p.SyncerWriteOnly {
			closed++
		}
	}
	r := nodeapi.Roles{Partitions: all, SyncerWriteOnly: closed > 0 && closed == len(all)}
	r.Complete = len(failed) == 0 && (closed == 0 || closed == len(all))
	if len(failed) > 0 {
		r.Message = fmt.Sprintf("%d of %d partitions have no leader that answers, so their role is unknown: %s. "+
			"The others are as listed. Check that a majority of each one's nodes runs "+
			"(/raft/stats?leader_only=false), and repeat the request; that is safe",
			len(failed), len(all), strings.Join(failed, ", "))
	}
	return r
}

// roleOf asks a partition's leader, and tries again until ctx ends. The request can safely be
// repeated.
func (s *Roles) roleOf(ctx context.Context, id meta.PartitionID, want roleRequest) nodeapi.Role {
	for {
		got, err := s.askLeader(ctx, id, want)
		if err == nil {
			return got
		}
		if wait.For(ctx, rolePause) != nil {
			return nodeapi.Role{Partition: id.String(), Error: err.Error()}
		}
	}
}

func (s *Roles) askLeader(ctx context.Context, id meta.PartitionID, want roleRequest) (nodeapi.Role, error) {
	view := s.meta.View()
	ns := view.Namespaces[id.Namespace]
	if ns == nil || id.Number >= len(ns.Partitions) {
		return nodeapi.Role{}, fmt.Errorf("partition %s was removed, or this node's metadata is behind", id)
	}
	leader := s.table.LeaderOf(id.Namespace, id.Number, &ns.Partitions[id.Number])
	if leader == s.self {
		r, _, err := s.table.ReplicaOf(id.String())
		if err != nil {
			return nodeapi.Role{}, err
		}
		return s.askReplica(ctx, r, want)
	}
	node := view.Nodes[leader]
	if node == nil {
		return nodeapi.Role{}, errors.New("it has no leader")
	}
	query := url.Values{}
	method := http.MethodGet
	if want.change {
		method = http.MethodPost
		query.Set("enable", strconv.FormatBool(want.SyncerOnly))
	}
	if want.Generation != 0 {
		query.Set("generation", strconv.FormatInt(want.Generation, 10))
	}
	var got nodeapi.Role
	err := nodeapi.AskPeer(ctx, s.nodes, method, node, "/synceronly/"+id.String(), query, &got)
	if err == nil && got.Partition != id.String() {
		err = fmt.Errorf("node %d answered for %q", leader, got.Partition)
	}
	return got, err
}

func (s *Roles) askReplica(ctx context.Context, r *partition.Replica, want roleRequest) (nodeapi.Role, error) {
	role := r.LeaderRole
	if want.change {
		role = func(ctx context.Context) (store.Role, error) { return r.SetRole(ctx, want.RoleSwitch) }
	}
	got, err := role(ctx)
	if err != nil {
		return nodeapi.Role{}, err
	}
	return nodeapi.Role{
		Partition: r.Name(), SyncerWriteOnly: got.SyncerOnly, Position: Since(got), Leader: s.self,
		Generation: got.Generation.Number, Sole: got.Generation.Sole,
	}, nil
}

// roleHere answers /synceronly/<namespace>-<n> like role, for one partition that is led here. On
// any other node the status is 421.
func (s *Roles) roleHere(w http.ResponseWriter, req *http.Request) {
	want, err := parseRole(req)
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	r, status, err := s.table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	ctx, cancel := context.WithTimeout(req.Context(), roleWait)
	defer cancel()
	switch got, err := s.askReplica(ctx, r, want); {
	case errors.Is(err, partition.ErrNotLeader):
		nodeapi.Refuse(w, http.StatusMisdirectedRequest, err)
	case err != nil:
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
	default:
		if id, err := meta.ParsePartitionID(got.Partition); err == nil {
			got.Databases = metacache.DatabasesOf(s.meta.View(), id.Namespace)
		}
		nodeapi.Reply(w, got)
	}
}
