package datanode

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// Snapshots configures how the files of partitions reach other nodes. The zero value uses the raft
// transport without a limit.
type Snapshots struct {
	// KiBPerSecond bounds what this node sends and receives. 0 means no limit. See
	// transport.CheckSnapshotLimit.
	KiBPerSecond int64
	// RsyncModule is the module that serves the data folder, on an rsync daemon of this machine at
	// RsyncPort. With "" the node uses no rsync.
	RsyncModule string
	RsyncPort   int
}

// configure sets the options of a transport.
func (s *Snapshots) configure(o *transport.Options, dataDir string, modes func() secure.Modes) {
	o.SnapshotRate, o.Stored = s.KiBPerSecond<<10, storedFile
	if s.RsyncModule != "" {
		o.Rsync = &transport.Rsync{Port: s.RsyncPort, Module: s.RsyncModule, Root: dataDir}
		o.Rsync.Off = func() bool { return modes().Nodes != secure.Accept } // rsync sends clear text
	}
}

// logSyncs is transport.Options.LogSyncs.
func (n *Node) logSyncs() (count uint64, took time.Duration) {
	s := n.log.Stats()
	return s.Syncs, s.SyncTime
}

// snapshotLimit answers /rsynclimit. POST with ?limit=<KiB/s> changes the limit until the node
// restarts.
func (n *Node) snapshotLimit(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodPost {
		text := req.URL.Query().Get("limit")
		v, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			err = fmt.Errorf("limit=%.40q: want a number of KiB per second, or 0 for no limit", text)
		} else {
			err = transport.CheckSnapshotLimit(v)
		}
		if err != nil {
			nodeapi.Refuse(w, http.StatusBadRequest, err)
			return
		}
		n.transport.SetSnapshotRate(v << 10)
		n.opts.Logger.Info("limit for snapshots changed until the next start", "rsync_limit", v)
	}
	nodeapi.Reply(w, map[string]int64{"rsync_limit": n.transport.SnapshotRate() >> 10})
}
