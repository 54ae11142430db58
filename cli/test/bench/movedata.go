package bench

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// The partition that moves has as many bytes as Options.Keys small keys would have, 2 GiB for a
// million. Its values are larger, so that it is filled sooner.
const (
	movePerKey   = 2 << 10
	moveValue    = 64 << 10
	movePipeline = 16
)

// fill writes values that RocksDB can't compress.
func (m *moving) fill(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for i := range fillClients {
		values := m.o.Keys * movePerKey / moveValue
		first, end := values*i/fillClients, values*(i+1)/fillClients
		group.Go(func() error {
			c := redis.NewClient(&redis.Options{Addr: m.c.Nodes[0].Bound(localNamespace), MaxRetries: -1})
			defer func() { _ = c.Close() }()
			random := rand.NewChaCha8([32]byte{byte(i)})
			for first < end {
				n := min(movePipeline, end-first)
				_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
					for j := range n {
						value := make([]byte, moveValue)
						_, _ = random.Read(value) // never fails
						p.Set(ctx, fmt.Sprint("move:", first+j), value, 0)
					}
					return nil
				})
				if err != nil {
					return err
				}
				first += n
			}
			return nil
		})
	}
	return group.Wait()
}

func partitionDir(n *processes.Node) string {
	return filepath.Join(n.Config.DataDir, localNamespace+"-0")
}

// settle waits until a node's engine has nothing left to write, because compactions would disturb
// a copy.
func settle(ctx context.Context, n *processes.Node) error {
	before := ""
	for {
		files, err := os.ReadDir(filepath.Join(partitionDir(n), "store"))
		if err != nil {
			return err
		}
		if now := fmt.Sprint(files); now == before {
			return nil
		} else {
			before = now
		}
		if err := wait.For(ctx, 3*time.Second); err != nil {
			return fmt.Errorf("the store of %s doesn't come to rest: %w", n.Name, err)
		}
	}
}

// copyStore copies a node's store with cp into the folder of another node, syncs the copy's files,
// and removes it. It returns the size in MiB and the seconds. cp has the priority that nodes give
// to copies.
func copyStore(ctx context.Context, from, to *processes.Node) (mib, seconds float64, err error) {
	source, copied := filepath.Join(partitionDir(from), "store"), filepath.Join(to.Config.DataDir, "copy")
	defer func() { _ = os.RemoveAll(copied) }()
	began := time.Now()
	if _, err := processes.Output(ctx, "nice", "cp", "-r", "--", source, copied); err != nil {
		return 0, 0, err
	}
	files, err := filepath.Glob(filepath.Join(copied, "*"))
	if err != nil {
		return 0, 0, err
	}
	if _, err := processes.Output(ctx, "sync", append([]string{"--", copied}, files...)...); err != nil {
		return 0, 0, err
	}
	seconds = time.Since(began).Seconds()
	mib, err = size(copied)
	return mib, seconds, err
}

// size returns the size of a folder in MiB.
func size(dir string) (mib float64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			mib += float64(info.Size()) / (1 << 20)
		}
		return err
	})
	return mib, err
}

// arriving reports whether a snapshot is arriving at a node.
func arriving(n *processes.Node) bool {
	entries, _ := os.ReadDir(partitionDir(n)) // there is none before the replica
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "in-") {
			return true
		}
	}
	return false
}
