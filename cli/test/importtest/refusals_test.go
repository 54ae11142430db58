package importtest

import (
	"strings"
	"testing"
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

// Each of these stops the import. --abort leaves an empty namespace that takes writes, and another import.
func TestStopsAtCommand(t *testing.T) {
	t.Parallel()
	master := startSource(t, "--databases", "20")
	w := newWorld(t, master.address(), 1, 2)
	for _, c := range []struct{ commands, text string }{
		{"RENAME a b", `"RENAME" of key "a" can't be replayed: key "b" is in another partition`},
		{"RPOPLPUSH c d", `of key "c" can't be replayed`},
		{"MOVE a 1", `"MOVE" of key "a" can't be replayed`},
		{"COPY a {a}2 DB 1", `"COPY" of key "a" can't be replayed`},
		{"SWAPDB 0 1", `"SWAPDB"`},
		{"SET __cdc__:default:0 v", "reserved for the change stream"},
		{"SETRANGE a 40000000 x", `"SETRANGE" of key "a" can't be replayed: ERR`},
		{"17", `"SET" of key "k" can't be replayed: it is for database 17`},
	} {
		do(t, master.Client, "FLUSHALL|SET a 1|RPUSH c 1")
		w.start()
		w.reached(master.Client, "reached")
		if c.commands == "17" {
			do(t, connect(t, master.address(), 17), "SET k v")
		} else {
			do(t, master.Client, c.commands)
		}
		w.stops(c.text)
		w.run("", 3, c.text, "--abort")
		w.checkClosed(true)
		w.run("--abort --no-confirm", 0)
		w.checkClosed(false)
		if n, err := w.target.DBSize(t.Context()).Result(); n != 0 || err != nil {
			t.Fatalf("%d keys are left, %v", n, err)
		}
	}

	// A dump is refused before any of it is loaded, and the next run takes another.
	w.run("--cutover", 3, `a database above 15 (key "k" in database 17)`)
	if n := w.target.DBSize(t.Context()).Val(); n != 0 {
		t.Errorf("%d keys were loaded", n)
	}
	do(t, connect(t, master.address(), 17), "DEL k")
	w.cutOver()
	checkEqual(t, w.address(), master)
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
