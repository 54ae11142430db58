package importtest

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

const startsOver = "starting over with a full sync"

func (w *world) checkSaid(text string, want bool) {
	w.Helper()
	if out, _ := w.importer.Output(); strings.Contains(out, text) != want {
		w.Fatalf("%q: want %t in:\n%s", text, want, out)
	}
}

// Each party dies while random commands run. None of that needs another full sync.
func TestKills(t *testing.T) {
	master := startSource(t, "--repl-diskless-sync", "yes")
	replica := master.startReplica(t)
	fill(t, master, 20_000)
	replica.awaitReplicated(t, master) // with Redis 6.2, its lag would prolong the lives of its keys
	w := newWorld(t, master.address(), 3, 3)
	load := startWorkload(t, testkit.Seed(t), master)
	load.runs(100)
	restart := func() {
		w.checkSaid(startsOver, false)
		w.importer.Kill()
		load.runs(30)
		w.start()
	}

	w.start()
	testkit.Eventually(t, "the first copy has begun", func() bool {
		return w.target.LLen(t.Context(), "large:list").Val() > 0
	})
	restart()
	w.reached(master.Client, "reached")
	w.checkClosed(true)
	restart()

	leader, err := w.cluster.Leader(bounded(t), 0)
	must(t, err)
	w.cluster.Nodes[leader].Kill()
	load.runs(100)
	must(t, w.cluster.Nodes[leader].Start())
	w.reached(master.Client, "reached")

	do(t, master.Client, "CLIENT KILL TYPE replica")
	load.runs(30)
	w.reached(master.Client, "reached")

	w.doctor(0, "following") // from here on the dump isn't needed
	w.checkSaid(startsOver, false)
	w.importer.Kill()
	must(t, os.RemoveAll(w.dir))
	w.doctor(1, "has been silent") // the next importer may be on another machine
	w.start()
	w.says("by a partial resync")
	w.reached(master.Client, "reached")

	// Once the writers wait, only expiries and pings could reach the importer, but not the replica.
	load.Lock()
	do(t, master.Client, "CONFIG SET repl-ping-replica-period 1000|CLIENT PAUSE 600000 WRITE")
	replica.awaitReplicated(t, master)
	master.Kill()
	do(t, replica.Client, "REPLICAOF NO ONE")
	load.moveTo(replica)
	load.Unlock()
	w.says("of " + replica.address() + ", by a partial resync")
	load.runs(30)
	w.reached(replica.Client, "reached")
	restart()

	w.cutOver()
	w.checkSaid(startsOver, false)
	load.awaitEnd(replica)
	if got, err := w.target.Get(t.Context(), "count").Int64(); got != load.counted {
		t.Errorf("count is %d (%v), and %d was acknowledged last", got, err, load.counted)
	}
	t.Logf("%d steps, %d keys", load.steps, len(checkEqual(t, w.address(), replica)))
	checkLibraries(t, w, replica)
	w.checkClosed(false)
}

// Many more commands than in TestKills, half of them in the dump.
func TestRandomCommands(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	w := newWorld(t, master.address(), 1, 3)
	load := startWorkload(t, testkit.Seed(t)+1000, master)
	load.runs(500)
	w.start()
	load.runs(1500)
	func() {
		load.Lock()
		defer load.Unlock()
		w.reached(master.Client, "reached")
		checkEqual(t, w.address(), master)
	}()
	w.cutOver()
	load.awaitEnd(master)
}

func checkLibraries(t *testing.T, w *world, s *source) {
	for n := range 3 {
		call := func(c *redis.Client) any { return c.FCall(t.Context(), fmt.Sprint("f", n), []string{"k"}).Val() }
		do(t, s.Client, "CONFIG SET min-replicas-to-write 0")
		if got, want := call(w.target), call(s.Client); got != want {
			t.Errorf("function %d returns %v, want %v", n, got, want)
		}
	}
}

// The import starts over if the source can't continue where it is, and keeps nothing of the lost past.
func TestStartsOver(t *testing.T) {
	t.Parallel()
	t.Run("the backlog is too short", func(t *testing.T) {
		master := startSource(t, "--repl-backlog-size", "16kb", "--repl-diskless-sync", "no")
		w := newWorld(t, master.address(), 1, 2)
		do(t, connect(t, master.address(), 4), "SET gone 1|RPUSH list a")
		w.start()
		w.reached(master.Client, "reached")
		w.importer.Kill()
		do(t, connect(t, master.address(), 4), "DEL gone|RPUSH list b")
		fill(t, master, 1000)
		w.start()
		w.says(startsOver)
		w.cutOver()
		checkEqual(t, w.address(), master)
	})
	// The record is written once a second, so it usually lies before the lost write, unlike the partition.
	t.Run("the new master lacks a write, and the spool is lost", func(t *testing.T) {
		master := startSource(t, "--repl-ping-replica-period", "1000")
		replica := master.startReplica(t)
		w := newWorld(t, master.address(), 1, 2)
		w.start()
		w.doctor(0, "following")
		replica.awaitReplicated(t, master)
		do(t, replica.Client, "REPLICAOF NO ONE|SET other 1|SET more 2|SET most 3")
		w.reached(master.Client, "lost")
		w.importer.Kill()
		master.Kill()
		must(t, os.RemoveAll(w.dir+"/dc-a-default/spools"))
		w.start()
		w.says(startsOver)
		w.cutOver()
		checkEqual(t, w.address(), replica)
	})
}

// An index, a standby and the feed get the imported writes, also those of a key that returns from expiry.
func TestReadersSeeImport(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	w := newWorld(t, master.address(), 1, 2)
	standby := w.startCluster("dc-b", 1, 3)
	syncer := processes.NewSyncer(processes.SyncerOptions{Name: "link", Dir: t.TempDir(), From: w.cluster, To: standby})
	must(t, syncer.Start())
	t.Cleanup(syncer.Kill)
	do(t, w.target, "FT.CREATE ages PREFIX 1 user: SCHEMA age NUMERIC")
	do(t, master.Client, "HSET user:1 age 30|HSET user:2 age 40|SET flushed 1")
	w.start()
	w.reached(master.Client, "reached")
	do(t, master.Client, "FLUSHALL|HSET user:1 age 30 name anna|HSET user:2 age 40|HSET user:3 age 50|DEL user:3")
	w.importer.Signal(syscall.SIGSTOP)
	must(t, master.Eval(t.Context(), `redis.call('pexpire', KEYS[1], 500) redis.call('hincrby', KEYS[1], 'age', 1)
		return redis.call('persist', KEYS[1])`, []string{"user:1"}).Err()) // time stands still in a script
	must(t, wait.For(t.Context(), 600*time.Millisecond))
	w.importer.Signal(syscall.SIGCONT)
	w.cutOver()
	checkEqual(t, w.address(), master)
	checkEqual(t, standby.Nodes[0].Bound("default"), master)
	found, err := w.target.Do(t.Context(), "FT.SEARCH", "ages", "@age:[0 99]", "NOCONTENT", "SORTBY", "age").Result()
	if fmt.Sprint(found) != "[2 user:1 user:2]" {
		t.Errorf("the index finds %v, %v", found, err)
	}
	out, err := processes.Output(bounded(t), "sh", "-c",
		`"$0" tail --nodes "$1" --from earliest | tee "$2" | "$0" verify - && cat "$2"`, w.CDC, w.nodes(), w.dir+"/lines")
	// A reader may have dropped the expired key, so PERSIST brings all of it. From Redis 6.2 it hasn't expired.
	revived := strings.Contains(regexp.MustCompile(`(?m)^.*"command":"persist".*$`).FindString(out), "anna")
	if err != nil || !strings.Contains(out, `"command":"hincrby"`) || !revived && master.has(t, "pexpiretime") {
		t.Errorf("the change stream: %v\n%s", err, out)
	}
}
