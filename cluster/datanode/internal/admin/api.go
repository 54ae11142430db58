package admin

import (
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/datanode/internal/auth"
	"github.com/zankv/zankv/cluster/datanode/internal/databases"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/fitness"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/datanode/optimize"
	"github.com/zankv/zankv/cluster/datanode/scrub"
	"github.com/zankv/zankv/cluster/datanode/wallclock"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/wal"
)

// Options configures an API.
type Options struct {
	ID        meta.NodeID
	ClusterID string
	DataDir   string
	Meta      *metacache.Cache
	Table     *replicas.Table
	Log       *wal.Log
	Raft      *multiraft.Node
	Transport *transport.Transport
	Space     *disk.Space
	Fitness   *fitness.Meter
	Front     *resp.Server
	Clock     *wallclock.Guard
	Now       func() time.Time // the wall clock
	Limits    *command.Limits
	Peers     *http.Client // for the other nodes' HTTP APIs
	Logger    *slog.Logger
	LogLevel  *slog.LevelVar // may be nil
	Auth      *auth.Guard
	Databases *databases.Catalog
	Scrub     scrub.Settings
}

// API holds the node's operations. Each kind has its own type and file.
type API struct {
	o         *Options
	Optimizer *optimize.Optimizer
	Scrubs    *Scrubs
	Surveys   *Surveys
}

// Open reads the progress of comparing replicas, and starts nothing.
func Open(o Options) *API {
	a := &API{o: &o, Scrubs: &Scrubs{o: &o, Scrubber: openScrubber(&o)}}
	a.Surveys = &Surveys{o: &o, running: make(chan struct{}, SurveysAtOnce)}
	a.Optimizer = optimize.New(optimize.Options{
		Replica: o.Table.ReplicaNamed, Room: o.Space.Room, Logger: o.Logger, Work: a.Work,
	})
	return a
}

// Work returns a number that changes whenever the node serves a command or logs an entry.
func (a *API) Work() uint64 {
	front := a.o.Front.Stats()
	return front.Commands + front.Served + a.o.Log.Stats().Entries
}

// Routes adds the routes of all operations.
func (a *API) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /cluster/checksum/{partition}", a.checksum)
	mux.HandleFunc("GET /rsynclimit", a.snapshotLimit)
	mux.HandleFunc("POST /rsynclimit", a.snapshotLimit)
	mux.Handle("GET /loglevel", loglevel.Handler(a.o.LogLevel, a.o.Logger))
	mux.Handle("POST /loglevel/set", loglevel.Handler(a.o.LogLevel, a.o.Logger))
	mux.HandleFunc("POST /kv/delrange/{namespace}/{table}", ranges{a.o}.deleteRange)
	a.Surveys.routes(mux)
	a.Scrubs.routes(mux)
	compactions{a.o, a.Optimizer}.routes(mux)
	indexes{a.o}.routes(mux)
	raftGroups{a.o}.routes(mux)
	compat{a.o}.routes(mux)
	timeRepairs{a.o}.routes(mux)
}

// snapshotLimit answers /rsynclimit. POST with ?limit=<KiB/s> changes the limit until the node
// restarts.
func (a *API) snapshotLimit(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodPost {
		text := req.URL.Query().Get("limit")
		v, err := bytesize.KiB(text)
		if err != nil {
			err = fmt.Errorf("limit=%.40q: want a number of KiB per second, or 0 for no limit", text)
		} else {
			err = transport.CheckSnapshotLimit(v)
		}
		if err != nil {
			nodeapi.Refuse(w, http.StatusBadRequest, err)
			return
		}
		a.o.Transport.SetSnapshotRate(v << 10)
		a.o.Logger.Info("limit for snapshots changed until the next start", "rsync_limit", v)
	}
	nodeapi.Reply(w, map[string]int64{"rsync_limit": a.o.Transport.SnapshotRate() >> 10})
}
