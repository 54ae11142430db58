package datanode

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/wal"
)

// TestFoldersAreDeletedWhileOthersAreFreed removes many replicas, while the folders of those before
// them are deleted.
func TestFoldersAreDeletedWhileOthersAreFreed(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		log, err := wal.Open(wal.Options{Dir: filepath.Join(dir, "wal"), SegmentBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
		must(t, err)
		defer log.Close()
		n := &Node{log: log, opts: Options{DataDir: dir, Logger: slog.New(slog.DiscardHandler)}}
		n.removals.wake = make(chan struct{}, 1)
		ctx, end := context.WithCancel(t.Context())
		deleted := make(chan error, 1)
		go func() { deleted <- n.deleteRemoved(ctx) }()
		var group errgroup.Group
		group.SetLimit(openAtOnce)
		for i := range uint64(500) {
			replica := filepath.Join(dir, fmt.Sprint("default-", i))
			must(t, os.Mkdir(replica, 0o755))
			group.Go(func() error { return n.removeFolder(replica, replicaID{Raft: 1, Group: 1 + i}) })
		}
		must(t, group.Wait())
		testkit.Eventually(t, "all folders are deleted", func() bool {
			left, err := n.removedFolders()
			must(t, err)
			return len(left) == 0
		})
		end()
		must(t, <-deleted)
	})
}
