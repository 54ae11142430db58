package datanode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/wal"
)

// A node whose log is damaged or lost does by itself what an operator would do: it creates rejoinFile,
// and then moves a log away that still can't be opened. In this order a crash between the two is harmless.
//
// That loses nothing. The replicas neither vote nor lead until the others have brought them up to date,
// and until then the old log is kept (kept.go). If most replicas of a partition have lost their logs, the
// partition waits for an operator, as it would if their nodes hadn't started.
//
// The node leaves two cases to the operator. A partition without another replica would go on without the
// log's writes. And an empty directory or a link in the log's place looks like a disk that isn't mounted.

// openLog opens the log, and gives up a damaged one if that is safe.
func (n *Node) openLog() error {
	dir := filepath.Join(n.opts.DataDir, logFolder)
	unmounted := looksUnmounted(dir) // wal.Open creates the directory
	for moved := false; ; {
		err := n.openLogOnce()
		if err == nil {
			return nil
		}
		if moved || !errors.Is(err, wal.ErrLost) && !errors.Is(err, wal.ErrCorrupt) {
			return n.withRemedy(err)
		}
		refusal := n.othersHaveAll(n.known.saved.view())
		switch {
		case unmounted:
			refusal = fmt.Errorf("%s has no segments, as if its disk weren't mounted", dir)
		case refusal != nil:
		case !n.rejoin.asked:
			n.opts.Logger.Error("this node's log is damaged or lost; its replicas rejoin", "reason", err)
			refusal = writeDurably(n.opts.DataDir, rejoinFile, err.Error()+"\n")
		default:
			refusal, moved = n.keepLogFiles(dir, err), true
		}
		if refusal != nil {
			return n.withRemedy(fmt.Errorf("%w. The node doesn't repair that by itself: %w", err, refusal))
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
	there, _ := exists(dir)
	return there
}

// keepLogFiles moves the log to the kept files. It fails for a log on a disk of its own: the next one
// would be created on the wrong disk.
func (n *Node) keepLogFiles(dir string, reason error) error {
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() {
		return errors.Join(fmt.Errorf("%s is no plain directory", dir), err)
	}
	return n.keep(dir, logFolder, reason)
}

// othersHaveAll returns an error unless every partition that has data or a place on this node has a
// voter on another one.
func (n *Node) othersHaveAll(view *meta.View) error {
	if view.Revision == 0 {
		return errors.New("it knows no placement")
	}
	for _, ns := range view.Namespaces {
		for i := range ns.Partitions {
			if p := &ns.Partitions[i].Placement; p.Has(n.id) && !n.hasOthers(p) {
				return fmt.Errorf("%s has no other replica", p.Partition)
			}
		}
	}
	entries, err := os.ReadDir(n.opts.DataDir)
	for _, e := range entries {
		id, bad := meta.ParsePartitionID(e.Name())
		if bad != nil || !e.IsDir() {
			continue
		}
		magic, bad := readMagic(n.replicaDir(id))
		if view.Partition(id) == nil || bad == nil && magic != view.Namespaces[id.Namespace].MagicCode {
			return fmt.Errorf("it doesn't know the other replicas of %s", id)
		}
	}
	return err
}

// loseHistory makes the replicas of a running node rejoin, if that is safe. reason says what the log lacks.
func (n *Node) loseHistory(reason error) error {
	if refusal := n.othersHaveAll(n.opts.Meta.View()); refusal != nil && !n.rejoin.asked {
		return n.withRemedy(fmt.Errorf("%w. The node doesn't repair that by itself: %w", reason, refusal))
	}
	if err := n.raft.LoseHistory(reason.Error()); err != nil {
		return err
	}
	return n.noteLostHistory() // raft has it written only at the first loss in a process
}
