package app

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
	"github.com/zankv/zankv/cli/test/restoretest"
	repair "github.com/zankv/zankv/cli/zankv-repair/app"
)

// write runs commands, which are separated by commas, in a database.
func write(t *testing.T, s *pairtest.Side, database int, commands string) {
	t.Helper()
	c := restoretest.Select(t, s.Client, database)
	for line := range strings.SplitSeq(commands, ",") {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		restoretest.Do(t, c, args...)
	}
}

func loadFunction(t *testing.T, s *pairtest.Side, name string, result int) {
	t.Helper()
	restoretest.Do(t, s.Client, "FUNCTION", "LOAD", "REPLACE",
		fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return %d end)", name, result))
}

// everything returns the keys of two databases, the libraries and the indexes.
func everything(t *testing.T, s *pairtest.Side) string {
	t.Helper()
	one := restoretest.Select(t, s.Client, 1)
	defer one.Close()
	return fmt.Sprintf("%q %q %v %v", restoretest.Content(t, s.Client), restoretest.Content(t, one),
		s.Client.Do(t.Context(), "FUNCTION", "LIST", "WITHCODE").Val(), s.Client.Do(t.Context(), "FT._LIST").Val())
}

func becomes(t *testing.T, s *pairtest.Side, want string) {
	t.Helper()
	testkit.Await(t, "the content of "+s.ID, func() error {
		if got := everything(t, s); got != want {
			return fmt.Errorf("got %s, want %s", got, want)
		}
		return nil
	})
}

// lastNight returns a cluster, and the directory of its backup.
func lastNight(t *testing.T) (*pairtest.Side, string) {
	t.Helper()
	s, data := pairtest.NewSide(t, "dc-b", 1), t.TempDir()
	write(t, s, 0, "SET balance 100, SET gone 1, SET session 1 EX 9000, HSET h a 1 b 2, RPUSH l a b, XADD x 1-1 f v,"+
		"FT.CREATE stays SCHEMA a TAG, FT.CREATE dropped SCHEMA b TAG")
	write(t, s, 1, "SET balance 100, SET gone 1")
	loadFunction(t, s, "stays", 1)
	loadFunction(t, s, "deleted", 1)
	_, backUp := allDatabases(t, s, data, "")
	if err := backUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, data
}

// offered waits until a link from a cluster offers the command with a flag, and returns it.
func offered(t *testing.T, from *pairtest.Side, flag string) (command string) {
	t.Helper()
	feeds, err := admin.Dial([]string{from.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer feeds.Close()
	pattern := regexp.MustCompile("zankv-repair [^`]*" + flag)
	testkit.Await(t, "the refusal of the link from "+from.ID, func() error {
		all, err := feeds.List(t.Context(), "default")
		for _, f := range all {
			if trouble := f.Progress[0].Trouble; trouble != nil && pattern.MatchString(trouble.Action) {
				command = pattern.FindString(trouble.Action)
				return nil
			}
		}
		return fmt.Errorf("%+v, %v", all, err)
	})
	return command
}

func runRepair(t *testing.T, line string, code int, want string) {
	t.Helper()
	var out bytes.Buffer
	got := program.Run(t.Context(), repair.New(strings.NewReader(""), &out, &out), strings.Fields(line))
	if got != code || !strings.Contains(out.String(), want) {
		t.Fatalf("%s: exit %d, want %d and %q: %s", line, got, code, want, &out)
	}
}

func TestRebuiltFromBackup(t *testing.T) {
	t.Parallel()
	realpair.Use(t)
	live, data := lastNight(t)
	// Without a link, these leave no tombstones.
	write(t, live, 0, "SET balance 50, DEL gone, PERSIST session, HDEL h b, LPOP l, XADD x 2-1 f v,"+
		"FT.DROPINDEX dropped, FUNCTION DELETE deleted")
	write(t, live, 1, "SET balance 50, DEL gone")
	loadFunction(t, live, "stays", 2)
	want := everything(t, live)

	rebuilt := pairtest.NewSide(t, "dc-a", 2)
	expect(t, []string{"-lookup", rebuilt.GRPC, "-data", data}, 0)
	write(t, rebuilt, 0, "INCR balance")
	rebuilt.SetClosed(t, true)
	pairtest.Carry(t, rebuilt, live)
	pairtest.Carry(t, live, rebuilt)
	discard := offered(t, rebuilt, "--discard")
	if back := offered(t, live, "--discard"); back != discard {
		t.Errorf("the links offer %q and %q", discard, back)
	}
	runRepair(t, "zankv-repair restored --discard --no-confirm --cluster "+live.GRPC, 0, "nothing to decide")
	runRepair(t, "zankv-repair restored --discard --cluster "+rebuilt.GRPC, 2, "Delete 8 keys in dc-a")
	runRepair(t, "zankv-repair restored --json --cluster "+rebuilt.GRPC, 0, `"state":"undecided"`)
	runRepair(t, discard, 0, "discarded 8 keys")
	becomes(t, rebuilt, want)
	runRepair(t, discard, 0, "nothing to decide")

	rebuilt.SetClosed(t, false)
	pairtest.AllArrives(t, live, rebuilt)
	pairtest.AllArrives(t, rebuilt, live)
	write(t, rebuilt, 0, "DEL "+strings.Join(rebuilt.Client.Keys(t.Context(), "marker:*").Val(), " "))
	becomes(t, live, want)

	// The cluster is live, so a restore undoes changes in both.
	expect(t, []string{"-lookup", rebuilt.GRPC, "-data", data}, 0)
	pairtest.Arrives(t, live, "balance", "100")
}

func TestRestoredClusterIsMeant(t *testing.T) {
	t.Parallel()
	old, data := lastNight(t)
	want := everything(t, old)
	rebuilt := func(id string) (*pairtest.Side, []string) {
		s := pairtest.NewSide(t, id, 1)
		return s, []string{"-lookup", s.GRPC, "-data", data}
	}
	t.Run("it fills an empty cluster", func(t *testing.T) {
		a, args := rebuilt("dc-a")
		b, _ := rebuilt("dc-b")
		expect(t, args, 0)
		pairtest.Carry(t, a, b)
		becomes(t, b, want)
	})
	t.Run("the operator keeps it", func(t *testing.T) {
		pairtest.MustSet(t, old, "balance", "50")
		s, args := rebuilt("dc-c")
		expect(t, args, 0)
		pairtest.Carry(t, s, old)
		runRepair(t, offered(t, s, "--keep"), 0, "kept 8 keys")
		pairtest.Arrives(t, old, "balance", "100")
	})
	t.Run("the link starts before the restore", func(t *testing.T) {
		pairtest.MustSet(t, old, "balance", "50")
		s, args := rebuilt("dc-d")
		pairtest.Carry(t, s, old)
		pairtest.AllArrives(t, s, old)
		expect(t, args, 3, "nothing was written", "--overwrite-peers")
		expect(t, append(args, "--overwrite-peers"), 0)
		pairtest.Arrives(t, old, "balance", "100")
	})
}
