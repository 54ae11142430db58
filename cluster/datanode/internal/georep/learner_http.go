package georep

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// routes adds the routes that a node with a SyncRole answers in its own way. While no syncer runs,
// idle answers GET /syncer/runnings.
func (l *learner) routes(mux *http.ServeMux, idle http.HandlerFunc) {
	mux.HandleFunc("GET /logsync/stats", l.logSync)
	mux.HandleFunc("GET /syncer/normalinit", l.tellNormalInit)
	mux.HandleFunc("POST /syncer/normalinit", l.switchNormalInit)
	mux.HandleFunc("GET /syncer/runnings", func(w http.ResponseWriter, req *http.Request) {
		if s := l.current(); s != nil {
			nodeapi.Reply(w, s.Runnings())
			return
		}
		idle(w, req)
	})
}

// logSync answers GET /logsync/stats on a node with a SyncRole: with its syncer's positions,
// and the state of each raft group, which tells how far the source is.
func (l *learner) logSync(w http.ResponseWriter, req *http.Request) {
	answer := map[string]any{"log_synced": []any{}, "log_received": []any{}}
	if s := l.current(); s != nil {
		answer = s.LogSync(req.URL.Query().Get("cluster"))
	}
	groups, err := replicas.SurveyGroups(req.Context(), l.o.Raft)
	if err != nil {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
		return
	}
	view, leaders := l.o.Meta.View(), map[string]nodeapi.RaftStat{}
	for ns, r := range l.o.Table.All {
		g := groups[ns.Meta.GroupID(int(r.Partition()))]
		if p := view.Partition(replicas.PartitionID(r.Name())); g != nil && p != nil {
			leaders[r.Name()] = nodeapi.RaftStat{
				ID: g.Leader, Term: g.Term, Commit: g.LeaderCommit, Lead: g.Leader, Applied: r.Applied(),
			}
		}
	}
	answer["leader_raft_stats"] = leaders
	nodeapi.Reply(w, answer)
}

// roleInit describes how a node with a SyncRole begins: see SyncSource.NormalInit.
type roleInit struct {
	NormalInit bool `json:"syncer_normal_init"`
	// Active is the number of partitions that this node should send.
	Active int `json:"active_partitions"`
}

func (l *learner) tellNormalInit(w http.ResponseWriter, _ *http.Request) {
	on, _ := l.wanted()
	_, active := l.learns(l.o.Meta.View())
	nodeapi.Reply(w, roleInit{NormalInit: on, Active: active})
}

// switchNormalInit answers POST /syncer/normalinit?enable=true|false on a node with a SyncRole. The
// syncer begins again, unless the value is the same. The next start of the node follows the
// configuration.
func (l *learner) switchNormalInit(w http.ResponseWriter, req *http.Request) {
	on, err := strconv.ParseBool(req.URL.Query().Get("enable"))
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest,
			errors.New("enable is missing: want true, if the other cluster has the same content already, or false"))
		return
	}
	l.setNormalInit(on)
	l.tellNormalInit(w, req)
}
