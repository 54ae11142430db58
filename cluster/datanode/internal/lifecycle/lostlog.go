package lifecycle

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/wal"
)

// A node whose log is damaged or lost does by itself what an operator would do: it creates RejoinFile,
// and then moves a log away that still can't be opened. In this order a crash between the two is harmless.
//
// That loses nothing. The replicas neither vote nor lead until the others have brought them up to date,
// and until then the old log is kept (quarantine.go). If most replicas of a partition have lost their logs, the
// partition waits for an operator, as it would if their nodes hadn't started.
//
// The node leaves two cases to the operator. A partition without another replica would go on without the
// log's writes. And an empty directory or a link in the log's place looks like a disk that isn't mounted.

// LogOptions configures OpenLog.
type LogOptions struct {
	ID      meta.NodeID
	DataDir string
	Meta    *metacache.Cache
	Logger  *slog.Logger
	WAL     wal.Options // without Dir, Bound and Existing
}

// OpenLog opens the log, and gives up a damaged one if that is safe.
func OpenLog(o LogOptions) (*wal.Log, *Rejoin, error) {
	j := &Rejoin{o: o, quarantine: quarantine{dataDir: o.DataDir, logger: o.Logger}}
	dir := filepath.Join(o.DataDir, datadir.LogFolder)
	unmounted := looksUnmounted(dir) // wal.Open creates the directory
	for moved := false; ; {
		err := j.openLogOnce()
		if err == nil {
			return j.log, j, nil
		}
		if moved || !errors.Is(err, wal.ErrLost) && !errors.Is(err, wal.ErrCorrupt) {
			return nil, nil, j.withRemedy(err)
		}
		refusal := j.othersHaveAll(o.Meta.SavedView())
		switch {
		case unmounted:
			refusal = fmt.Errorf("%s has no segments, as if its disk weren't mounted", dir)
		case refusal != nil:
		case !j.Asked:
			o.Logger.Error("this node's log is damaged or lost; its replicas rejoin", "reason", err)
			refusal = datadir.Write(o.DataDir, datadir.RejoinFile, err.Error()+"\n")
		default:
			refusal, moved = j.keepLogFiles(dir, err), true
		}
		if refusal != nil {
			return nil, nil, j.withRemedy(fmt.Errorf("%w. The node doesn't repair that by itself: %w", err, refusal))
		}
	}
}

// looksUnmounted reports whether there is something at dir, but no segment in it.
func looksUnmounted(dir string) bool {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".wal") {
			return false
		}
	}
	there, _ := datadir.Exists(dir)
	return there
}

// keepLogFiles moves the log to the kept files. It fails for a log on a disk of its own: the next one
// would be created on the wrong disk.
func (j *Rejoin) keepLogFiles(dir string, reason error) error {
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() {
		return errors.Join(fmt.Errorf("%s is no plain directory", dir), err)
	}
	return j.quarantine.keep(dir, datadir.LogFolder, reason)
}

// othersHaveAll returns an error unless every partition that has data or a place on this node has a
// voter on another one.
func (j *Rejoin) othersHaveAll(view *meta.View) error {
	if view.Revision == 0 {
		return errors.New("it knows no placement")
	}
	for _, ns := range view.Namespaces {
		for i := range ns.Partitions {
			if p := &ns.Partitions[i].Placement; p.Has(j.o.ID) && !hasOthers(j.o.ID, p) {
				return fmt.Errorf("%s has no other replica", p.Partition)
			}
		}
	}
	entries, err := os.ReadDir(j.o.DataDir)
	for _, e := range entries {
		id, bad := meta.ParsePartitionID(e.Name())
		if bad != nil || !e.IsDir() {
			continue
		}
		magic, bad := datadir.ReadMagic(datadir.ReplicaDir(j.o.DataDir, id))
		if view.Partition(id) == nil || bad == nil && magic != view.Namespaces[id.Namespace].MagicCode {
			return fmt.Errorf("it doesn't know the other replicas of %s", id)
		}
	}
	return err
}

// loseHistory makes the replicas of a running node rejoin, if that is safe. reason says what the log lacks.
func (rs *Rebuilds) loseHistory(reason error) error {
	if refusal := rs.o.Rejoin.othersHaveAll(rs.o.Meta.View()); refusal != nil && !rs.o.Rejoin.Asked {
		return rs.o.Rejoin.withRemedy(fmt.Errorf("%w. The node doesn't repair that by itself: %w", reason, refusal))
	}
	if err := rs.o.Raft.LoseHistory(reason.Error()); err != nil {
		return err
	}
	return rs.o.Rejoin.NoteLostHistory() // raft has it written only at the first loss in a process
}
