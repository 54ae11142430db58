package lifecycle

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/wal"
)

// Rejoin is the node's state after it has lost a part of its folder.
type Rejoin struct {
	o          LogOptions
	log        *wal.Log
	quarantine quarantine
	Asked      bool // RejoinFile existed at the start
	mu         sync.Mutex
}

// openLogOnce opens the log. It refuses a log that has lost records, unless the replicas are to rejoin.
func (j *Rejoin) openLogOnce() error {
	dir := j.o.DataDir
	partitions, err := hasPartitions(dir)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	j.Asked, err = datadir.Exists(filepath.Join(dir, datadir.RejoinFile))
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	bound := filepath.Join(dir, datadir.BoundFile)
	if j.Asked {
		j.o.Logger.Warn("this node lost a part of its data: its replicas neither vote nor lead until they have "+
			"caught up",
			"file", filepath.Join(dir, datadir.RejoinFile))
		if err := durable.Remove(bound); err != nil {
			return fmt.Errorf("log: %w", err)
		}
	}
	o := j.o.WAL
	o.Dir, o.Bound, o.Existing = filepath.Join(dir, datadir.LogFolder), bound, partitions && !j.Asked
	j.log, err = wal.Open(o)
	if err != nil {
		return fmt.Errorf("log: %w", err)
	}
	return nil
}

// withRemedy adds instructions for the operator to an error about a lost or damaged part of the
// folder.
func (j *Rejoin) withRemedy(err error) error {
	marker := filepath.Join(j.o.DataDir, datadir.RejoinFile)
	const take = "the node takes what it lost from the other replicas. Writes of partitions that have no other replica are lost"
	damaged, _ := errors.AsType[*wal.CorruptError](err)
	switch {
	case damaged != nil && damaged.File == filepath.Join(j.o.DataDir, datadir.BoundFile):
		return fmt.Errorf("%w. If nothing in this directory was lost or restored from a copy, remove the file and "+
			"start again", err)
	case errors.Is(err, wal.ErrLost), errors.Is(err, multiraft.ErrLogLost), errors.Is(err, multiraft.ErrStateLost):
		return fmt.Errorf("%w. Put back what is missing, as it was when the node stopped. If that is lost for good, create the file %s and start again: %s", err, marker, take)
	case damaged != nil:
		return fmt.Errorf("%w. Check the disk. Then move the directory %s away, create the file %s and start again: %s",
			err, filepath.Join(j.o.DataDir, datadir.LogFolder), marker, take)
	}
	return err
}

// hasPartitions reports whether the data folder has replicas. They need a log.
func hasPartitions(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if _, err := meta.ParsePartitionID(e.Name()); err != nil || !e.IsDir() {
			continue
		}
		if has, err := datadir.Exists(filepath.Join(dir, e.Name(), "store")); has || unreadable(err) {
			return true, nil
		} else if err != nil {
			return false, err
		}
	}
	return false, nil
}

// NoteLostHistory creates RejoinFile, so that the replicas also rejoin at the next start. The raft
// loop calls it.
func (j *Rejoin) NoteLostHistory() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return datadir.Write(j.o.DataDir, datadir.RejoinFile,
		"another node remembers more of this node's log than there was\n")
}

// MaybeRejoined removes RejoinFile when every replica placed here has caught up. This can't hide a
// loss found meanwhile: NoteLostHistory is called after the replicas are marked, and it waits for
// the lock before it writes the file.
func (rs *Rebuilds) MaybeRejoined() error {
	if rs.o.Table.Opening() {
		return nil
	}
	rs.o.Rejoin.mu.Lock()
	defer rs.o.Rejoin.mu.Unlock()
	if rs.o.Raft.Rejoining() || rs.any() { // a replica that is rebuilt is out of its group at times
		return nil
	}
	path := filepath.Join(rs.o.DataDir, datadir.RejoinFile)
	if has, err := datadir.Exists(path); !has || err != nil {
		return err
	}
	rs.o.Raft.Rejoined()
	if err := os.Remove(path); err != nil {
		return err
	}
	rs.o.Logger.Info("all replicas of this node have caught up, and vote again", "removed", path)
	return durable.SyncDir(rs.o.DataDir)
}

// acceptsLoss reports whether an operator created RejoinFile, and so lets a partition whose only
// replica is lost go on empty. The node itself never leaves that file empty.
func (j *Rejoin) acceptsLoss() bool {
	info, err := os.Stat(filepath.Join(j.o.DataDir, datadir.RejoinFile))
	return j.Asked && err == nil && info.Size() == 0
}
