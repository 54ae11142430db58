package datanode

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/nodeapi"
)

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
