package lifecycle

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/wal"
)

// TestFoldersAreDeletedWhileOthersAreFreed removes many replicas, while the folders of those before
// them are deleted.
func TestFoldersAreDeletedWhileOthersAreFreed(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		log, err := wal.Open(wal.Options{Dir: filepath.Join(dir, "wal"), SegmentBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		o := Options{Log: log, DataDir: dir, Logger: slog.New(slog.DiscardHandler)}
		n := &removals{shared: &shared{o: o}, wake: make(chan struct{}, 1)}
		ctx, end := context.WithCancel(t.Context())
		deleted := make(chan error, 1)
		go func() { deleted <- n.deleteRemoved(ctx) }()
		var group errgroup.Group
		group.SetLimit(openAtOnce)
		for i := range uint64(500) {
			replica := filepath.Join(dir, fmt.Sprint("default-", i))
			if err := os.Mkdir(replica, 0o755); err != nil {
				t.Fatal(err)
			}
			group.Go(func() error { return n.removeFolder(replica, datadir.ReplicaID{Raft: 1, Group: 1 + i}) })
		}
		if err := group.Wait(); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "all folders are deleted", func() bool {
			left, err := n.removedFolders()
			if err != nil {
				t.Fatal(err)
			}
			return len(left) == 0
		})
		end()
		if err := <-deleted; err != nil {
			t.Fatal(err)
		}
	})
}
