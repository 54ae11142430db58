package databases

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// Without the metadata store, the other nodes tell whether a database exists. A node saves the
// placement before it creates a replica. So a database with an acknowledged write is known to a majority
// of some partition's nodes, and it is enough that fewer nodes than that are silent.

// AbsenceWait bounds the first question to the metadata store, and the one to the nodes.
const AbsenceWait = time.Second

// databasesReply is the answer of GET /cluster/databases/{namespace}.
type databasesReply struct {
	// Databases has bit n set if the node knows database n of the namespace.
	Databases uint16 `json:"database_bits"`
}

// Routes adds the route by which other nodes ask for databases.
func (d *Catalog) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /cluster/databases/{namespace}", d.tellDatabases)
}

func (d *Catalog) tellDatabases(w http.ResponseWriter, req *http.Request) {
	view := d.Meta.View()
	if view.Revision == 0 {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, errors.New("this node hasn't reached its metadata yet"))
		return
	}
	nodeapi.Reply(w, databasesReply{metacache.DatabasesOf(view, req.PathValue("namespace"))})
}

// absentAtNodes reports whether no node knows a database. It returns an error if too many are silent.
func (u *unused) absentAtNodes(ctx context.Context, home *meta.Namespace, number int) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, AbsenceWait)
	defer cancel()
	view := u.catalog.Meta.View()
	known := metacache.DatabasesOf(view, home.Name)
	var silent []error
	var mu sync.Mutex
	var group sync.WaitGroup
	for id, node := range view.Nodes {
		if id == u.catalog.ID || node.Role != "" {
			continue
		}
		group.Go(func() {
			var got databasesReply
			err := nodeapi.AskPeer(ctx, u.catalog.Peers, http.MethodGet, node, "/cluster/databases/"+home.Name, nil,
				&got)
			mu.Lock()
			defer mu.Unlock()
			if known |= got.Databases; err != nil {
				silent = append(silent, err)
			}
		})
	}
	group.Wait()
	switch {
	case known&(1<<number) != 0:
		return false, nil
	case len(silent) > home.Replicas/2:
		return false, fmt.Errorf("%d nodes don't answer: %w", len(silent), silent[0])
	}
	return true, nil
}
