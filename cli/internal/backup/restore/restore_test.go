//zankv:test system
package restore

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/internal/backup/unfinished"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// load writes two keys of one partition in transactions, with the same value, until stop is
// called.
func load(t *testing.T, c *redis.Client) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
				p.Set(ctx, "load:a{1}", i, 0)
				return p.Set(ctx, "load:b{1}", i, 0).Err()
			})
			if err != nil && ctx.Err() == nil {
				t.Errorf("load: %v", err)
				return
			}
		}
	})
	return func() { cancel(); all.Wait() }
}

func save(t *testing.T, s *pairtest.Side, dir string) {
	t.Helper()
	top, err := s.Peer.Topology(t.Context(), pairtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	applied, err := dump.Applied(t.Context(), []string{s.GRPC}, pairtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	o := dump.Options{AtLeast: applied, Nodes: []string{s.GRPC}, Namespace: pairtest.Namespace, Types: backupfmt.Types, Dir: dir, Now: time.Now, Say: func(line string) { t.Log(line) }}
	if _, _, err := dump.Run(t.Context(), o, top, &dump.Progress{}); err != nil {
		t.Fatal(err)
	}
}

// bring restores the backup at a path. change may change the options.
func bring(ctx context.Context, t *testing.T, s *pairtest.Side, path string, change func(o *Options)) (Counts, error) {
	t.Helper()
	top, err := s.Peer.Topology(t.Context(), pairtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	b, err := backupdir.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	var progress Progress
	contents, err := Check(t.Context(), b, func(line string) { t.Log(line) }, &progress)
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Backup: b, Namespace: pairtest.Namespace, Now: time.Now, Say: func(line string) { t.Log(line) }}
	ledger := unfinished.Ledger{Spare: t.TempDir() + "/spare", Cluster: s.Peer.Restores(pairtest.Namespace)}
	if err = ledger.Read(t.Context()); err == nil {
		o.Record, err = ledger.Begin(t.Context(), "test", unfinished.Plan{})
	}
	if err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(&o)
	}
	return Run(ctx, o, contents, top, &progress)
}

// A backup that was made while clients wrote is restored into a cluster with another number of
// partitions, in several runs that break off.
func TestAnotherCluster(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	a, b := pairtest.NewSide(t, "dc-a", 3), pairtest.NewSide(t, "dc-b", 5)
	restoretest.Fill(t, r, a.Client)
	// One key is alive in the backup, and has expired on the clock of the restore.
	a.Client.Set(t.Context(), "short:1", "v", 30*time.Minute)
	later := func(o *Options) { o.Now = func() time.Time { return time.Now().Add(30 * time.Minute) } }
	dir := filepath.Join(t.TempDir(), "data")
	stop := load(t, a.Client)
	save(t, a, dir)
	stop()
	a.Client.Del(t.Context(), "short:1")
	want := restoretest.Content(t, a.Client)

	// Four runs break off: in turn at a random time, and at a random record. The fifth has no limit, so
	// a slow machine doesn't need more runs.
	breaks := 0
	for {
		ctx, cancel := context.WithCancel(t.Context())
		switch breaks {
		case 0, 2:
			wait.Then(time.Duration(r.IntN(500))*time.Millisecond, cancel)
		case 1, 3:
			broken := &countdown{Context: ctx}
			broken.n.Store(r.Int64N(600))
			ctx = broken
		}
		counts, err := bring(ctx, t, b, dir, later)
		cancel()
		if err == nil {
			if counts.Expired != 1 || counts.Restored != int64(len(want))+2 {
				t.Errorf("%+v, want %d keys and the load's", counts, len(want))
			}
			break
		}
		if !errors.Is(err, context.Canceled) || breaks == 4 {
			t.Fatal(err)
		}
		breaks++
	}
	t.Logf("it broke off %d times", breaks)
	restoretest.Same(t, "restored", restoretest.Content(t, b.Client), want)
	if got, err := b.Client.FCall(t.Context(), "one", nil).Int(); err != nil || got != 1 {
		t.Errorf("a function returns %d, %v", got, err)
	}
	if x, y := b.Client.Get(t.Context(), "load:a{1}").Val(), b.Client.Get(t.Context(), "load:b{1}").Val(); x != y || x == "" {
		t.Errorf("a transaction was cut: %q and %q", x, y)
	}
	// Once more: every key is replaced by itself, in commands that are smaller than a piece.
	if _, err := bring(t.Context(), t, b, dir, func(o *Options) { later(o); o.Limits.Batch = 1000 }); err != nil {
		t.Fatal(err)
	}
	restoretest.Same(t, "restored twice", restoretest.Content(t, b.Client), want)
}

// A database that is complete isn't restored again when the command is repeated for a later one, unless it has
// changed.
func TestKeep(t *testing.T) {
	s, dir := pairtest.NewSide(t, "dc-a", 1), t.TempDir()
	pairtest.MustSet(t, s, "", "saved")
	save(t, s, dir)
	var kept *Options
	run := func(value string, skips bool) {
		t.Helper()
		pairtest.MustSet(t, s, "", value)
		said := ""
		counts, err := bring(t.Context(), t, s, dir, func(o *Options) {
			o.Keep, o.Say, kept = true, func(text string) { said += text }, o
		})
		got := s.Client.Get(t.Context(), "").Val()
		skipped := strings.Contains(said, "resuming") && !strings.Contains(said, "again")
		if err != nil || counts.Restored != 1 || got != "saved" || skipped != skips {
			t.Fatalf("%+v, %v, %q: the key is %q", counts, err, said, got)
		}
	}
	run("changed", false)
	run("saved", true)
	run("changed", false)
	if err := Forget(kept, s.ID); err != nil {
		t.Fatal(err)
	}
	run("saved", false)
}
