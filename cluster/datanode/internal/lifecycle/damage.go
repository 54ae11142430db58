package lifecycle

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/raft/v3"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/wal"
)

// The files about damage in a replica's directory. Earlier releases ignore them.
const (
	// damagedFile says that the store is damaged. It holds the reason, for people.
	damagedFile = "damaged"
	// keepFile is the operator's order to treat the replica as the last copy.
	keepFile = "keep-damaged"
	// copiesFile has the times at which copies for a rebuild arrived, in seconds since 1970, one a line.
	copiesFile = "rebuilds"
)

// copiesPerDay bounds the copies, good or bad, that a replica takes for rebuilds.
const copiesPerDay = 5

func logKnows(log *wal.Group) bool {
	return log.LastIndex() > 0 || !raft.IsEmptyHardState(log.HardState())
}

// unreadable reports whether an error of the file system means that a file or directory is damaged.
func unreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.EBADMSG)
}

// hasOthers reports whether a partition has a voter on another node. Only a voter can send a copy.
func hasOthers(self meta.NodeID, p *meta.Placement) bool {
	return slices.ContainsFunc(p.Nodes, func(id meta.NodeID) bool { return id != self })
}

// replaceable reports whether this node's replica of a partition should make way when it is damaged.
func (rs *Rebuilds) replaceable(id meta.PartitionID) bool {
	p := rs.o.Meta.View().Partition(id)
	return p != nil && hasOthers(rs.o.ID, &p.Placement) && !datadir.HasFile(rs.replicaDir(id), keepFile)
}

func markDamaged(dir string, reason error) error {
	if datadir.HasFile(dir, damagedFile) {
		return nil
	}
	return datadir.Write(dir, damagedFile, reason.Error()+"\n")
}

// markedDamage returns the reason in a directory's damagedFile, or nil if there is no such file.
func markedDamage(dir string) error {
	if !datadir.HasFile(dir, damagedFile) {
		return nil
	}
	text, _ := os.ReadFile(filepath.Join(dir, damagedFile))
	if reason := strings.TrimSpace(string(text)); reason != "" {
		return errors.New(reason)
	}
	return fmt.Errorf("the file %s exists", filepath.Join(dir, damagedFile))
}

// awaitsCopy begins a repair, and returns true, if a replica can't be opened because of damage. err is
// the outcome of the opening so far. With nil, the directory's damagedFile decides.
func (rs *Rebuilds) awaitsCopy(ns *replicas.Namespace, number int, p *meta.Placement, saved bool, err error) bool {
	group := ns.Meta.GroupID(number)
	switch {
	case err == nil:
		if err = markedDamage(rs.replicaDir(p.Partition)); err == nil || !rs.replaceable(p.Partition) {
			return false
		}
	case partition.IsDamage(err):
	case !hasOthers(rs.o.ID, p):
		return false
	case errors.Is(err, multiraft.ErrLogLost): // the store is good, and opens at the next attempt
		defer rs.poke()
		return rs.loseHistory(err) == nil
	case errors.Is(err, datadir.ErrGarbled), unreadable(err):
		if !logKnows(rs.o.Log.Group(group)) { // the directory may be another namespace's
			return false
		}
	default:
		return false
	}
	rs.beginRebuild(group, p.Partition, err)
	rs.tendStandIn(ns, number, p, saved)
	return true
}

// noteOpened ends a rebuild. If the replica was opened although it is marked, it is told so.
func (rs *Rebuilds) noteOpened(r *partition.Replica, group uint64, dir string) {
	if reason := markedDamage(dir); reason != nil {
		r.NoteDamage(reason)
	}
	rs.endRebuild(group)
}

// prepareDir marks a replica's directory as damaged, and restores the files that name the replica. The
// mark comes first: a directory with those files and without a store would pass for a new replica.
func (rs *Rebuilds) prepareDir(dir string, magic int64, id datadir.ReplicaID, reason error) error {
	mark := func() error {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		return errors.Join(markDamaged(dir, reason), durable.SyncDir(rs.o.DataDir))
	}
	err := mark()
	if unreadable(err) && rs.o.Rejoin.quarantine.keep(dir, filepath.Base(dir), reason) == nil {
		err = mark()
	}
	if _, bad := datadir.ReadMagic(dir); err == nil && bad != nil {
		err = datadir.WriteSealed(dir, "magic", strconv.FormatInt(magic, 10)+"\n")
	}
	if _, bad := datadir.ReadReplica(dir); err == nil && bad != nil {
		err = datadir.WriteSealed(dir, datadir.ReplicaFile, id.String())
	}
	if err != nil {
		return err
	}
	return datadir.CheckReplica(dir, id)
}

// recentCopies returns the lines of a directory's copiesFile that are less than a day from now. The
// clock may have been set back.
func recentCopies(dir string) (lines []string) {
	text, _ := os.ReadFile(filepath.Join(dir, copiesFile))
	for line := range strings.FieldsSeq(string(text)) {
		if at, err := strconv.ParseInt(line, 10, 64); err == nil && time.Since(time.Unix(at, 0)).Abs() < 24*time.Hour {
			lines = append(lines, line)
		}
	}
	return lines
}

func countCopy(dir string) error {
	lines := append(recentCopies(dir), strconv.FormatInt(time.Now().Unix(), 10))
	return datadir.Write(dir, copiesFile, strings.Join(lines, "\n")+"\n")
}

// Damaged returns the damaged replicas for a picture of the node.
func (rs *Rebuilds) Damaged(groups []multiraft.GroupState) (all []health.Damaged) {
	for _, r := range rs.o.Table.All {
		if err := r.Damage(); err != nil && !r.Retired() {
			all = append(all, health.Damaged{
				Partition: r.Name(), Dir: rs.replicaDir(replicas.PartitionID(r.Name())), Reason: err.Error(),
				Serving: true, Obstacle: health.LastCopy,
			})
		}
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for i := range groups {
		if b := rs.byGroup[groups[i].Group]; b != nil {
			b.led = groups[i].Led
		}
	}
	for _, b := range rs.byGroup {
		d := health.Damaged{
			Partition: b.id.String(), Dir: rs.replicaDir(b.id), Reason: b.reason.Error(), Obstacle: b.obstacle,
		}
		if d.Obstacle == health.NoObstacle && !b.led {
			d.Obstacle = health.NoSource
		}
		all = append(all, d)
	}
	return all
}

// ReleaseDamaged drops the committed entries of a replica that waits for a copy, because they keep the
// node's log from shrinking. Votes need only the end of a log. If no other replica leads, the entries
// stay: together with the old store they may be the last copy.
func (rs *Rebuilds) ReleaseDamaged(group uint64) {
	b, _ := rs.get(group)
	if b.standIn != nil && b.led && b.arrived == "" && b.obstacle != health.LastCopy {
		_ = rs.o.Log.Group(group).Truncate(b.standIn.Group().Reported()) // the replica may have been removed meanwhile
	}
}
