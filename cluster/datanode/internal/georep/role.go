package georep

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// Roles shows and switches who may write to the cluster's partitions: clients, or only the syncer.
// Each partition keeps its role in its log, so Roles asks the leaders.
type Roles struct {
	*leaders
	Switches *Switches
	mu       struct {
		sync.Mutex
		homes map[int64]inheritance // by a database's magic code
	}
}

// NewRoles returns the Roles of the node self. nodes reaches the other nodes' HTTP APIs.
func NewRoles(self meta.NodeID, cluster string, m meta.Store, t *replicas.Table, nodes *http.Client) *Roles {
	l := &leaders{self: self, meta: m, table: t, nodes: nodes}
	s := &Roles{leaders: l, Switches: &Switches{leaders: l, cluster: cluster}}
	s.mu.homes = map[int64]inheritance{}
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

// parseRole returns the call of a request to /synceronly, or nil if that only reads.
func parseRole(req *http.Request) (*primacy.Call, error) {
	if req.Method == http.MethodGet {
		return nil, nil
	}
	enable, text := req.URL.Query().Get("enable"), req.URL.Query().Get("generation")
	if enable != "true" && enable != "false" {
		return nil, fmt.Errorf("enable=%.40q: want true, so that only the syncer may write, or false, so that "+
			"clients may", enable)
	}
	generation, err := strconv.ParseInt(text, 10, 53)
	if text != "" && (err != nil || generation < 1) {
		return nil, fmt.Errorf("generation=%.40q: want a time in ms since 1970", text)
	}
	return primacy.ByHand(enable == "true", generation), nil
}

// role answers /synceronly[?namespace=<name>] for every partition of the cluster, or of a namespace
// and its databases. POST with enable=true|false switches who may write, and generation is that of
// primacy.ByHand. GET returns the current role. A repeated request changes nothing, and any node
// can be asked. Status 503 means that some partitions couldn't be reached, and 409 that some have refused;
// the others have been switched.
func (s *Roles) role(w http.ResponseWriter, req *http.Request) {
	call, err := parseRole(req)
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	ids, err := metacache.PartitionsNamed(s.meta.View(), req.URL.Query().Get("namespace"))
	if err != nil {
		nodeapi.Refuse(w, http.StatusNotFound, err)
		return
	}
	roles, status := summarize(s.byHand(req.Context(), ids, roleWait, call))
	nodeapi.ReplyStatus(w, status, roles)
}

// Yield closes a namespace and its databases, because another cluster is the sole primary of a rank. A
// namespace that was opened since stays open. nil promises that all partitions have answered.
func (s *Roles) Yield(ctx context.Context, namespace string, to primacy.Rank) error {
	ids, err := metacache.PartitionsNamed(s.meta.View(), namespace)
	if err != nil {
		return err
	}
	roles, _ := summarize(s.byHand(ctx, ids, roleWait, &primacy.Call{Kind: primacy.Yield, Rank: to}))
	if roles.Message != "" {
		return errors.New(roles.Message)
	}
	return nil
}

// Ask asks a partition's leader for its role, once.
func (s *Roles) Ask(ctx context.Context, id meta.PartitionID) (nodeapi.Role, error) {
	a, err := s.askOnce(ctx, id, request{})
	return a.Role, err
}

// summarize returns the answer to /synceronly, and its status.
func summarize(all []answer) (r nodeapi.Roles, status int) {
	var failed []string
	closed, status := 0, http.StatusOK
	r.Partitions = make([]nodeapi.Role, len(all))
	for i, a := range all {
		r.Partitions[i], r.Partitions[i].Databases = a.Role, 0
		if a.Error != "" {
			failed = append(failed, a.Partition)
		} else if a.SyncerWriteOnly {
			closed++
		}
		if a.Refusal != nil {
			r.Message, status = fmt.Sprintf("namespace %s: %s", a.id.Namespace, a.Refusal.Reason), http.StatusConflict
		}
	}
	r.SyncerWriteOnly = closed > 0 && closed == len(all)
	r.Complete = status == http.StatusOK && len(failed) == 0 && (closed == 0 || closed == len(all))
	if len(failed) > 0 {
		status = http.StatusServiceUnavailable
		r.Message = fmt.Sprintf("%d of %d partitions have no leader that answers, so their role is unknown: %s. "+
			"The others are as listed. Check that a majority of each one's nodes runs "+
			"(/raft/stats?leader_only=false), and repeat the request; that is safe",
			len(failed), len(all), strings.Join(failed, ", "))
	}
	return r, status
}

// roleHere answers /synceronly/<namespace>-<n> like role, for one partition that is led here. On
// any other node the status is 421.
func (s *Roles) roleHere(w http.ResponseWriter, req *http.Request) {
	call, err := parseRole(req)
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	switch a, ok := s.answerHere(w, req, request{Request: primacy.Request{Call: call}}); {
	case ok && a.Refusal != nil:
		nodeapi.Refuse(w, http.StatusConflict, a.Refusal)
	case ok:
		nodeapi.Reply(w, a.Role)
	}
}
