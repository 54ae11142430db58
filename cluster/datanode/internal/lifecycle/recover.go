package lifecycle

import (
	"fmt"
	"net/http"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/wal"
)

// A partition that lost its quorum for good goes on with one replica (multiraft.Recovery). The order
// stands in metadata (meta.Recovery), together with the orders to delete the other replicas. So
// whoever can read metadata never sees two groups. The node follows the order in steps that a crash
// can interrupt anywhere:
//
//  1. The replica is closed, if it runs.
//  2. It is opened under its new raft id. That writes the recovery to the log, once.
//  3. The folder's file replica names the new id. Until then, each start repeats step 2.
//
// Only a view from the store can order that. A view that the node saved may be older than another
// order, which gave this replica up.

// ordersRecovery reports whether metadata orders this node to recover the replica in its folder.
func (s *shared) ordersRecovery(p *meta.Placement) bool {
	if p.Recovery.Replica == 0 || p.RaftIDs[s.o.ID] != p.Recovery.Replica {
		return false
	}
	have, err := datadir.ReadReplica(s.replicaDir(p.Partition))
	return err == nil && have.Raft == p.Recovery.From
}

// closeToRecover closes a replica that is to go on under another raft id.
func (k *Keeper) closeToRecover(ns *replicas.Namespace, number int, p *meta.Placement) {
	if ns.Replicas[number].Load() == nil || !k.ordersRecovery(p) {
		return
	}
	if r := ns.Replicas[number].Swap(nil); r != nil {
		if err := r.Close(); err != nil {
			k.o.Logger.Warn("a replica that is to be recovered closed with an error; it is recovered from the log",
				"partition", r.Name(), "error", err)
		}
	}
}

// recoverIn returns the term in which the replica goes on alone, or 0 if it doesn't.
func (s *shared) recoverIn(p *meta.Placement, saved bool) uint64 {
	if saved || !s.ordersRecovery(p) {
		return 0
	}
	return p.Recovery.Term
}

// noteRecovered completes the recovery of a replica.
func (k *Keeper) noteRecovered(dir string, p *meta.Placement, group uint64) error {
	k.o.Logger.Warn("a partition that had lost its quorum continues with only this node's replica; writes that "+
		"only the others had are lost",
		"partition", p.Partition.String(), "replica", p.Recovery.Replica)
	return datadir.WriteSealed(dir, datadir.ReplicaFile, fmt.Sprintf("%d %d\n", p.Recovery.Replica, group))
}

// Routes adds the route that a recovery is planned with.
func (k *Keeper) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /cluster/raft/end/{partition}", k.tellEnd)
}

// tellEnd answers GET /cluster/raft/end/<namespace>-<n>.
func (k *Keeper) tellEnd(w http.ResponseWriter, req *http.Request) {
	id, err := meta.ParsePartitionID(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	ns := k.o.Table.Lookup(id.Namespace)
	if ns == nil || id.Number >= len(ns.Replicas) {
		nodeapi.Refuse(w, http.StatusNotFound, fmt.Errorf("no partition %s in this cluster", id))
		return
	}
	have, err := datadir.ReadReplica(k.replicaDir(id))
	if err != nil {
		nodeapi.Refuse(w, http.StatusInternalServerError, err)
		return
	}
	log := k.o.Log.Group(ns.Meta.GroupID(id.Number))
	end := nodeapi.ReplicaEnd{Partition: id.String(), Node: k.o.ID, Replica: have.Raft, LostHistory: k.o.Rejoin.Asked}
	last, hard := event.Position{Index: log.LastIndex()}, log.HardState()
	last.Term, _ = log.Term(last.Index) // 0 in an empty log
	end.Last, end.Term, end.Commit, end.Time = last, hard.Term, hard.Commit, lastTime(log)
	if r := ns.Replicas[id.Number].Load(); r != nil {
		end.IsLeader, end.LostHistory = r.Leading(), r.Group().Rejoining()
		if status, ok := r.Group().Status(); ok {
			conf := status.Conf()
			end.Commit, end.Term, end.Members = status.Commit, status.Term, append(conf.Voters, conf.Learners...)
		}
		if state, ok := r.State(); ok {
			end.Applied = state.Applied.String()
			if end.Time.IsZero() {
				end.Time = time.Unix(0, state.Clock).UTC()
			}
		}
	}
	nodeapi.Reply(w, end)
}

// lastTime returns the time of the last event in a log, or the zero time if there is none among the
// last entries.
func lastTime(log *wal.Group) time.Time {
	last := log.LastIndex()
	for i := last; i >= log.FirstIndex() && last-i < 64; i-- {
		entries, err := log.Entries(i, i+1, 1)
		if err != nil {
			break
		}
		var ev event.Event
		if len(entries[0].Data) > 0 && event.Decode(entries[0].Data, &ev) == nil && ev.Time > 0 {
			return time.Unix(0, ev.Time).UTC()
		}
	}
	return time.Time{}
}
