package importtest

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

func TestRefusesToBegin(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	w := newWorld(t, master.address(), 1, 2)
	w.run("--abort --no-confirm", 4, "no import")
	w.run("--abort", 2, "--no-confirm")
	w.run("--dry-run --cutover", 2, "contradicts")
	w.run("--source redis://host/3", 2, "an import takes all")
	w.run("--source host:6379", 2, "want redis://")
	w.run("--namespace none", 4, "none")

	other := connect(t, w.address(), 5)
	do(t, other, "SET k v")
	w.run("", 3, "has keys or function libraries in database 5")
	do(t, other, "DEL k")

	do(t, master.Client, "ACL SETUSER default -psync")
	for _, s := range []*source{master, startSource(t, "--rename-command", "PSYNC", "")} {
		w.url = "redis://" + s.address()
		if out := w.run("", 3, "forbids PSYNC", "by a dump"); strings.Count(out, "\n") != 1 {
			t.Errorf("want one line:\n%s", out)
		}
	}
	w.checkClosed(false)
}

// The keys of a command that can't be replayed are copied again, also with later commands that read them.
func TestCopiesKeysAgain(t *testing.T) {
	t.Parallel()
	master := startSource(t, "--databases", "20")
	w := newWorld(t, master.address(), 1, 2)
	fill(t, master, 1500)
	w.start()
	for n, commands := range []string{
		"RENAME a b|INCR b|COPY b {b}2|INCR {b}2",
		"RPOPLPUSH c d|RPUSH d 2|EXPIRE d 9000",
		"MOVE a 1|COPY c c DB 2|SUNIONSTORE a large:set|RENAME large:stream b",
		"MULTI|SET __cdc__:default:0 v|DEL __cdc__:default:0|INCR a|EXEC",
		"MULTI|INCR a|SETRANGE big 40000000 x|DEL big|EXEC|RPUSH big 1",
	} {
		w.reached(master.Client, "reached")
		if n%2 == 1 {
			w.importer.Kill()
		}
		do(t, master.Client, "DEL a b c d|SET a 1|RPUSH c 1|"+commands)
		if n%2 == 1 {
			w.start()
		}
	}
	do(t, connect(t, master.address(), 17), "MULTI|INCR k|DEL k|EXEC")
	w.says("it is for database 17")
	w.cutOver()
	w.checkSaid(startsOver, false)
	checkEqual(t, w.address(), master)
}

// An import that must stop continues once the cause is gone.
func TestStopsAndContinues(t *testing.T) {
	t.Parallel()
	master := startSource(t, "--databases", "20")
	w, far := newWorld(t, master.address(), 1, 2), connect(t, master.address(), 17)
	// A dump is refused before any of it is loaded, and the next run takes another.
	do(t, master.Client, "SET a 1")
	do(t, far, "SET k v")
	w.run("--cutover", 3, `a database above 15 (key "k" in database 17)`)
	if n := w.target.DBSize(t.Context()).Val(); n != 0 {
		t.Errorf("%d keys were loaded", n)
	}
	do(t, far, "DEL k")
	w.start()
	w.reached(master.Client, "reached")
	do(t, master.Client, "SETRANGE a 40000000 x")
	w.stops(`key "a" in database 0: a value above max_value_bytes`)
	w.run("", 3, "it continues")
	do(t, master.Client, "SET a 2")
	w.start()
	w.reached(master.Client, "reached")
	w.checkSaid(startsOver, false)

	do(t, master.Client, "SWAPDB 0 1")
	w.stops(`"SWAPDB"`)
	w.run("", 3, "--start-over")
	w.checkClosed(true)
	w.cutOver("--start-over")
	checkEqual(t, w.address(), master)
	w.run("--abort --no-confirm", 4, "CONFIG SET min-replicas-to-write 0")
}

func TestAbort(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	w := newWorld(t, master.address(), 1, 2)
	for range 2 {
		w.start()
		w.reached(master.Client, "reached")
		w.importer.Kill()
		w.run("--abort --no-confirm", 0)
		w.checkClosed(false)
		if n, err := w.target.DBSize(t.Context()).Result(); n != 0 || err != nil {
			t.Fatalf("%d keys are left, %v", n, err)
		}
	}
}

func TestDryRunWatches(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	replica := master.startReplica(t)
	master.startSentinel(t)
	w := newWorld(t, replica.address(), 1, 1)
	fill(t, master, 21_000)
	host, port, _ := net.SplitHostPort(startSource(t).address())
	do(t, master.Client, "SET moved 1|MIGRATE "+host+" "+port+" moved 0 60000")
	w.run("--dry-run", 0, "is a replica: the dump", "Sentinel watches the source", "ZanKV lacks MIGRATE")
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for wait.For(ctx, 10*time.Millisecond) == nil {
			master.Eval(ctx, "redis.call('rpush', 'large:list', 1) redis.call('copy', 'a', 'a', 'db', 1, 'replace')", nil)
			master.Incr(ctx, "a")
		}
	})
	w.run("--dry-run --watch 2s", 3, `"COPY" of key "a" can't be replayed`, `the large key "large:list" is busy`)
	stop()
	writing.Wait()
}

func TestDryRun(t *testing.T) {
	t.Parallel()
	master := startSource(t, "--databases", "20")
	w := newWorld(t, master.address(), 1, 2)
	do(t, master.Client, "SET a 1|MSET b 1 c 2|DEL b c|BLPOP none other 0.01|ACL SETUSER app on >secret ~* +@all")
	before := settings(t, master)
	w.run("--dry-run", 0, "has 1 key", `user "app" can be taken over`, "nothing in the data")
	w.run("--dry-run", 0) // the first run's own commands are no finding

	do(t, master.Client, "RENAME a b")
	w.run("--dry-run --json", 1, `"weight": "check"`, "each call of RENAME must be in one of the 2 partitions")

	do(t, master.Client, "MOVE b 1|SETRANGE large 40000000 x")
	do(t, connect(t, master.address(), 17), "SET k v")
	do(t, w.target, "SET here 1")
	w.run("--dry-run", 3, "lacks the write command MOVE (calls: 1)", "a database above 15", "max_value_bytes",
		`key "large"`, "has keys or function libraries")
	w.checkClosed(false)
	if settings(t, master) != before {
		t.Error("the source has other settings")
	}
}
