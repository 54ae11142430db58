package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// Damaged stores and logs are kept for inspection in keptFolder, each in a directory <number>-<partition>
// or <number>-wal, with a file that has the reason. Numbers give the order, because clocks can be wrong.
// The node never reads these files again.
const keptFolder = "damaged"

const (
	// At most keptCount directories are kept, which take at most 1/keptShare of the disk.
	keptCount = 8
	keptShare = 10
	// keptEvery is the interval at which the bounds are checked.
	keptEvery = 10 * time.Second
)

// quarantine keeps damaged files within bounds.
type quarantine struct {
	dataDir string
	logger  *slog.Logger
	refused sync.Map // directories whose failed deletion has been logged
}

// kept is one directory in keptFolder.
type kept struct {
	dir    string
	number int
	name   string // of the partition, or LogFolder
}

// listKept returns the directories in a data folder's keptFolder, the newest first.
func listKept(dataDir string) (all []kept) {
	entries, _ := os.ReadDir(filepath.Join(dataDir, keptFolder)) // most nodes have none
	for _, e := range entries {
		digits, name, _ := strings.Cut(e.Name(), "-")
		if number, err := strconv.Atoi(digits); err == nil && e.IsDir() {
			all = append(all, kept{filepath.Join(dataDir, keptFolder, e.Name()), number, name})
		}
	}
	slices.SortFunc(all, func(a, b kept) int { return b.number - a.number })
	return all
}

// keep moves a damaged directory to the kept files, with one rename.
func (q *quarantine) keep(path, name string, reason error) error {
	number := 1
	if all := listKept(q.dataDir); len(all) > 0 {
		number += all[0].number
	}
	dir := filepath.Join(q.dataDir, keptFolder, fmt.Sprintf("%04d-%s", number, name))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := os.Rename(path, filepath.Join(dir, filepath.Base(path))); err != nil {
		return errors.Join(err, os.Remove(dir))
	}
	_ = os.WriteFile(filepath.Join(dir, "reason"), []byte(reason.Error()+"\n"), 0o600) // the node's log has it, too
	q.logger.Warn("damaged files are kept for inspection", "directory", dir)
	return errors.Join(durable.SyncDir(dir), durable.SyncDir(filepath.Dir(dir)), durable.SyncDir(q.dataDir),
		durable.SyncDir(filepath.Dir(path)))
}

// boundKept deletes the kept files that exceed the bounds, until ctx ends.
func (q *quarantine) boundKept(ctx context.Context, disk func() health.Disk) error {
	for ctx.Err() == nil {
		if all := listKept(q.dataDir); len(all) > 0 {
			q.deleteKept(ctx, surplus(all, disk(), datadir.HasFile(q.dataDir, datadir.RejoinFile)))
		}
		_ = wait.For(ctx, keptEvery)
	}
	return nil
}

// surplus returns the directories that have to go: those that don't fit beside newer ones, and then the
// oldest while the disk is low on space. While the node rejoins, the newest log may hold the last copy of
// some writes, and stays.
func surplus(all []kept, disk health.Disk, rejoining bool) (gone []kept) {
	if i := slices.IndexFunc(all, func(k kept) bool { return k.name == datadir.LogFolder }); rejoining && i >= 0 {
		all = slices.Delete(slices.Clone(all), i, i+1)
	}
	var stay []kept
	var sizes []uint64
	room := disk.Size / keptShare
	for _, k := range all {
		if size := sizeOf(k.dir); len(stay) < keptCount && (size <= room || disk.Size == 0) {
			stay, sizes, room = append(stay, k), append(sizes, size), room-size
		} else {
			gone, disk.Free = append(gone, k), disk.Free+size
		}
	}
	for i := len(stay) - 1; i >= 0 && disk.Low(); i-- {
		gone, disk.Free = append(gone, stay[i]), disk.Free+sizes[i]
	}
	return gone
}

// sizeOf returns the bytes of those files in a directory that can be found.
func sizeOf(dir string) (size uint64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return nil
		}
		if info, err := e.Info(); err == nil {
			size += uint64(info.Size())
		}
		return nil
	})
	return size
}

func (q *quarantine) deleteKept(ctx context.Context, all []kept) {
	for _, k := range all {
		err := deleteFolder(ctx, k.dir)
		if err == nil {
			q.logger.Info("damaged files are deleted, to keep within their bounds", "directory", k.dir)
		} else if _, said := q.refused.LoadOrStore(k.dir, true); !said && ctx.Err() == nil {
			q.logger.Error("damaged files can't be deleted", "directory", k.dir, "error", err)
		}
	}
}

// purgeKept deletes the kept stores of a namespace that was deleted for good. A bad disk may refuse that,
// which must not end the node.
func (q *quarantine) purgeKept(namespace string) {
	for _, k := range listKept(q.dataDir) {
		if k.name == datadir.LogFolder || replicas.PartitionID(k.name).Namespace != namespace {
			continue
		}
		if err := os.RemoveAll(k.dir); err != nil {
			q.logger.Error("damaged files can't be deleted", "directory", k.dir, "error", err)
		}
	}
}
