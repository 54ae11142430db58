package lifecycle

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
)

// A raft group is founded once, by the voters that its namespace was created with. Metadata can't
// tell whether that has happened: a backup of it may be from the moment after the creation. Each node
// knows it for itself, though. It founds replicas only while their namespace is new to it, and notes
// in groupsFile when that is over. Every other replica without a state waits for the leader's snapshot.
//
//   - A founder that was down at the creation founds its replica later. It has promised nothing, and
//     is a follower that lacks all entries. So is one that crashed before the note.
//   - A node that gave a replica up never opens that raft id again, nor a lower one. It has forgotten
//     its votes, and two such replicas would be a quorum that lacks all data.
//   - A node that has an id and no log has forgotten everything. To it, no namespace of its first view
//     is new, and it doesn't vote before it has caught up (rejoin.go).
//   - In the folder of an earlier release, the namespaces of the saved placement aren't new.

// groupsFile is JSON. For each namespace that isn't new, by its MinGID, it has the highest raft id that
// the node gave up, by partition number. So it holds at most one number for a partition.
const groupsFile = "groups.json"

// pastGroups is the content of groupsFile. It names namespaces by their MinGID. All methods may be
// called from any goroutine.
type pastGroups struct {
	dir    string
	logger *slog.Logger
	mu     struct {
		sync.Mutex
		givenUp map[uint64]map[int]uint64
		blank   bool // the namespaces of the store's first view aren't new
		dirty   bool
	}
}

// MarkEmptied makes the replicas rejoin if the data folder has an id and no log. It must be called
// before a new folder gets its id.
func MarkEmptied(dir string) error {
	hasID, err1 := datadir.Exists(filepath.Join(dir, "myid"))
	hasLog, err2 := datadir.Exists(filepath.Join(dir, datadir.LogFolder))
	marked, err3 := datadir.Exists(filepath.Join(dir, datadir.RejoinFile))
	partitions, err4 := hasPartitions(dir) // then OpenLog notices the loss
	if err := errors.Join(err1, err2, err3, err4); err != nil || !hasID || hasLog || marked || partitions {
		return err
	}
	return datadir.Write(dir, datadir.RejoinFile, "the node had its id, and neither a log nor replicas\n")
}

// openPastGroups reads groupsFile. The saved placement stands in for a file that is missing or damaged.
func (k *Keeper) openPastGroups() {
	g := &k.past
	g.dir, g.logger = k.o.DataDir, k.o.Logger
	data, err := datadir.Read(g.dir, groupsFile)
	if err == nil {
		err = json.Unmarshal(data, &g.mu.givenUp)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		g.logger.Warn("the record of the replicas that this node gave up is unreadable, and begins again", "err", err)
	}
	missing := err != nil || g.mu.givenUp == nil
	if missing {
		g.mu.givenUp, g.mu.dirty = map[uint64]map[int]uint64{}, true
	}
	if missing || k.o.Rejoin.Asked {
		for _, ns := range k.o.Meta.SavedNamespaces() {
			g.addLocked(ns.MinGID) // no other goroutine runs yet
		}
	}
	g.mu.blank = k.o.Rejoin.Asked || missing && k.o.Meta.SavedView().Revision == 0
	k.o.Meta.OnFirst = g.begin
}

// begin takes the store's first view, before that is saved.
func (g *pastGroups) begin(v *meta.View) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.blank {
		for _, ns := range v.Namespaces {
			g.addLocked(ns.MinGID)
		}
	}
	g.saveLocked()
}

func (g *pastGroups) addLocked(namespace uint64) {
	if g.mu.givenUp[namespace] == nil {
		g.mu.givenUp[namespace], g.mu.dirty = map[int]uint64{}, true
	}
}

// saveLocked writes the file if it is out of date. A failure stops nothing, because a full disk needs
// its replicas removed. The saved placement has the same news.
func (g *pastGroups) saveLocked() {
	if !g.mu.dirty {
		return
	}
	data, err := json.Marshal(g.mu.givenUp)
	if err == nil {
		err = datadir.WriteSealed(g.dir, groupsFile, string(data))
	}
	if g.mu.dirty = err != nil; g.mu.dirty {
		g.logger.Error("the record of this node's raft groups can't be saved", "err", err)
	}
}

// look returns the highest raft id that the node gave up in a partition, and whether the namespace is
// new.
func (g *pastGroups) look(namespace uint64, number int) (givenUp uint64, isNew bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mu.givenUp[namespace][number], g.mu.givenUp[namespace] == nil
}

// giveUp notes a replica before it is deleted.
func (g *pastGroups) giveUp(namespace uint64, number int, raftID uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.addLocked(namespace)
	g.mu.givenUp[namespace][number], g.mu.dirty = max(g.mu.givenUp[namespace][number], raftID), true
	g.saveLocked()
}

// forget drops a purged namespace. purgedFile keeps it from being opened again.
func (g *pastGroups) forget(namespace uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.mu.givenUp, namespace)
	g.mu.dirty = true
	g.saveLocked()
}

// noteFounded ends the founding of the namespaces whose replicas are all open.
func (k *Keeper) noteFounded(served map[*replicas.Namespace]*meta.NamespaceView) {
	g := &k.past
	g.mu.Lock()
	defer g.mu.Unlock()
	before := len(g.mu.givenUp)
	for ns, nv := range served {
		if g.mu.givenUp[nv.MinGID] == nil && k.holdsAll(ns, nv) {
			g.addLocked(nv.MinGID)
		}
	}
	if len(g.mu.givenUp) > before {
		g.saveLocked()
	}
}

func (k *Keeper) holdsAll(ns *replicas.Namespace, nv *meta.NamespaceView) bool {
	for i := range nv.Partitions {
		if nv.Partitions[i].Placement.HasReplica(k.o.ID) && ns.Replicas[i].Load() == nil {
			return false
		}
	}
	return true
}

// founders returns the voters with which a replica without a state founds its group, or nil if it has to
// join. A group's first voters have the raft ids from 1 on. In a namespace that has grown, only a copy founds one.
func (k *Keeper) founders(ns *replicas.Namespace, p *meta.Placement) (voters []uint64) {
	if !p.Has(k.o.ID) {
		return nil
	}
	if len(p.RaftIDs) == 1 && k.o.Rejoin.acceptsLoss() {
		return []uint64{p.RaftIDs[k.o.ID]}
	}
	if _, isNew := k.past.look(ns.Meta.MinGID, p.Partition.Number); !isNew || ns.Meta.LastGrowth() != nil {
		return nil
	}
	for _, node := range p.Nodes {
		if p.RaftIDs[node] > uint64(len(p.Nodes)) {
			return nil
		}
		voters = append(voters, p.RaftIDs[node])
	}
	return voters
}

// errGivenUp: only old metadata places a replica here that this node has deleted.
var errGivenUp = errors.New("this node gave the replica up, so etcd was restored from an older backup")

// checkNotGivenUp refuses a replica that this node has deleted. A folder that is still there was
// noted just before a crash, and opens until the order comes again.
func (k *Keeper) checkNotGivenUp(ns *replicas.Namespace, p *meta.Placement) error {
	givenUp, _ := k.past.look(ns.Meta.MinGID, p.Partition.Number)
	if p.RaftIDs[k.o.ID] > givenUp {
		return nil
	}
	if has, err := datadir.Exists(k.replicaDir(p.Partition)); has || err != nil {
		return err
	}
	return fmt.Errorf("%w: replica %d. A node that knows the newer placement corrects etcd",
		errGivenUp, p.RaftIDs[k.o.ID])
}

// closeGone closes a replica that has left its group without an order to delete it: the node opened it
// under old metadata. It deletes the replica if that never got any state.
func (k *Keeper) closeGone(ns *replicas.Namespace, number int, p *meta.Placement) error {
	r := ns.Replicas[number].Load()
	if r == nil {
		return nil
	}
	id, err := datadir.ReadReplica(k.replicaDir(p.Partition))
	if err != nil || id.Raft == 0 || id.Raft == p.RaftIDs[k.o.ID] || id.Raft > p.MaxRaftID {
		return nil // a damaged file is reported at the next start
	}
	if r.Applied() <= 1 && k.o.Log.Group(id.Group).LastIndex() <= 1 {
		return k.removeReplica(ns, number, id.Raft)
	}
	k.closeReplica(ns, number)
	return nil
}
