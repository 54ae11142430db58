package e2e

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/wal"
)

// TestKilledNodeWithoutItsLog checks that a killed node doesn't start if its log is missing or cut
// short among its entries. The error names the log and the remedy. With the log restored, the node
// has all its data.
func TestKilledNodeWithoutItsLog(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 1, Partitions: 1, Replicas: 1})
	n := c.Nodes[0]
	client := plain(t, n.Bound("default"))
	for i := range 50 {
		must(t, "set", client.Set(t.Context(), fmt.Sprint("key:", i), i, 0).Err())
	}
	n.Kill()
	logDir := filepath.Join(n.Config.DataDir, "wal")
	away := filepath.Join(t.TempDir(), "wal")
	must(t, "copy", os.CopyFS(away, os.DirFS(logDir)))
	for name, damage := range map[string]func(){
		"missing":   func() {},
		"cut short": func() { must(t, "copy", os.CopyFS(logDir, os.DirFS(away))); cutInHalf(t, logDir) },
	} {
		must(t, "remove", os.RemoveAll(logDir))
		damage()
		must(t, "start", n.Start())
		if err := n.Wait(bounded(t)); err == nil {
			t.Errorf("%s: the node ends without an error", name)
		}
		_, last, _ := strings.Cut(n.LogTail(), "\nzankv: ")
		if !strings.Contains(last, logDir) || !strings.Contains(last, filepath.Join(n.Config.DataDir, "rejoin")) {
			t.Errorf("%s: its last words don't name the log and the remedy: %s", name, last)
		}
	}
	must(t, "remove", os.RemoveAll(logDir))
	must(t, "copy", os.CopyFS(logDir, os.DirFS(away)))
	must(t, "start", n.Start())
	must(t, "ready", c.Ready(bounded(t), n))
	if size, err := plain(t, n.Bound("default")).DBSize(t.Context()).Result(); err != nil || size != 50 {
		t.Errorf("DBSIZE: %d, %v; want 50", size, err)
	}
}

// cutInHalf truncates a log's first segment in the middle of its written part.
func cutInHalf(t *testing.T, logDir string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(logDir, "*.wal"))
	must(t, "list", err)
	content, err := os.ReadFile(files[0])
	must(t, "read", err)
	const header = 4096
	end := len(bytes.TrimRight(content, "\x00"))
	must(t, "truncate", os.Truncate(files[0], int64(header+(end-header)/2)))
}

// TestOlderCopyOfANode restores an older copy of one node's folder and starts it while the leader
// is down. The third node never had the last writes, so these two could elect each other and lose
// them. They must wait for the node that has the writes, and no acknowledged write may be missing.
func TestOlderCopyOfANode(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 3, Partitions: 1, Replicas: 3})
	i, err := c.Leader(bounded(t), 0)
	must(t, "leader", err)
	leader, restored, third := c.Nodes[i], c.Nodes[(i+1)%3], c.Nodes[(i+2)%3]
	w := writer{t: t, client: redis.NewClient(&redis.Options{
		Addr: leader.Bound("default"), ReadTimeout: testkit.Patience,
	})}
	defer w.client.Close()
	write := func(n int) {
		t.Helper()
		for range n {
			must(t, "set", w.next())
		}
	}
	write(20)
	must(t, "stop", restored.Stop(bounded(t)))
	dir, saved := restored.Config.DataDir, filepath.Join(t.TempDir(), "copy")
	must(t, "copy", os.CopyFS(saved, os.DirFS(dir)))
	must(t, "start", restored.Start())
	must(t, "ready", c.Ready(bounded(t), restored))
	write(20)
	awaitWitness(t, third, restored, saved)
	third.Kill()
	write(20)
	restored.Kill()
	leader.Kill()

	must(t, "remove", os.RemoveAll(dir))
	must(t, "copy", os.CopyFS(dir, os.DirFS(saved)))
	must(t, "start", third.Start())
	must(t, "start", restored.Start())
	must(t, "start", leader.Start())
	must(t, "ready", c.Ready(bounded(t), third))
	w.check(plain(t, third.Bound("default")))
}

// awaitWitness waits until witness has stored that n's log reaches further than in an older copy of
// n's directory. No API shows that, so it reads the logs: see cluster/multiraft/witness.go.
func awaitWitness(t *testing.T, witness, n *processes.Node, older string) {
	t.Helper()
	var info struct {
		ID uint64 `json:"node_id"`
	}
	jsonGet(t, "http://"+n.HTTP()+"/info", &info)
	read := func(dataDir string, get func(*wal.Log) uint64) (uint64, error) {
		dir := t.TempDir()
		defer os.RemoveAll(dir)
		if err := os.CopyFS(dir, os.DirFS(filepath.Join(dataDir, "wal"))); err != nil {
			return 0, err
		}
		log, err := wal.Open(wal.Options{Dir: dir, NoPrezero: true, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return 0, err
		}
		return get(log), log.Close()
	}
	end, err := read(older, func(l *wal.Log) uint64 { return l.Extent().Opened })
	must(t, "the older log", err)
	processes.Await(t, "the witness", func(context.Context) error {
		known, err := read(witness.Config.DataDir, func(l *wal.Log) uint64 {
			return l.Group(math.MaxUint64 - info.ID).HardState().Commit
		})
		if err == nil && known <= end {
			err = fmt.Errorf("%s knows of frame %d, and the copy ends with %d", witness.Name, known, end)
		}
		return err
	})
}
