package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// selecting returns the side with a client of another database.
func selecting(t *testing.T, s *pairtest.Side, number int) *pairtest.Side {
	o := *s.Client.Options()
	o.DB = number
	db := *s
	db.Client = redis.NewClient(&o)
	t.Cleanup(func() { db.Client.Close() })
	return &db
}

// diff, apply and conflicts cover all databases, and keep apart keys of the same name.
func TestRepairDatabases(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1)
		a1, b1 := selecting(t, a, 1), selecting(t, b, 1)
		between, at, dir := " --a "+a.GRPC+" --b "+b.GRPC, " --cluster "+a.GRPC, t.TempDir()
		tagsAre := func(want0, want1 string) {
			t.Helper()
			for s, want := range map[*pairtest.Side]string{a: want0, b: want0, a1: want1, b1: want1} {
				testkit.Eventually(t, want+" in "+s.ID, func() bool { return do(t, s, "lrange tags 0 -1") == want })
			}
		}

		// A database that one side lacks counts as empty.
		pairtest.MustSet(t, a1, "", "empty key")
		if r := differs(t, between, `"" db=1`); !strings.Contains(r.stderr, "dc-b has no database 1") {
			t.Errorf("%+v", r)
		}
		differs(t, "--a "+b.GRPC+" --b "+a.GRPC, `"" db=1`)
		if r := command(t, "diff --json"+between); !strings.HasPrefix(r.stdout, `{"key":"","db":1,"a":{"exists":true`) {
			t.Errorf("%+v", r)
		}

		pairtest.Adopt(t, a, b)
		pairtest.Adopt(t, b, a)
		stopA, stopB := pairtest.Carry(t, a, b), pairtest.Carry(t, b, a)
		testkit.Eventually(t, "database 1 in dc-b", func() bool { return command(t, "diff"+between).code == 0 })
		pairtest.AllArrives(t, b1, a1)
		pairtest.AllArrives(t, a1, b1)
		stopA()
		stopB()
		for s, item := range map[*pairtest.Side]string{a: "a0", b: "b0", a1: "a1", b1: "b1"} {
			do(t, s, "rpush tags "+item)
		}
		pairtest.Carry(t, a, b)
		stopB = pairtest.Carry(t, b, a)
		testkit.Eventually(t, "two diverged keys", func() bool {
			return strings.Contains(must(t, "conflicts list --diverged"+at), "2 diverged keys in namespace default")
		})
		differs(t, between, `"tags"`, `"tags" db=1`)
		differs(t, "--namespace default_db1"+between, `"tags"`)

		// A position belongs to one database. The others are compared as a whole.
		do(t, a, "set later 1")
		do(t, a1, "set later 1")
		since0, since1 := "0="+applied(t, a, "default"), "default_db1-0="+applied(t, a, "default_db1")
		differs(t, "--since "+since0+between, `"tags" db=1`)
		differs(t, "--since "+since1+between, `"tags"`)
		differs(t, "--since "+strings.Replace(since1, "default_db1-", "db1/", 1)+between, `"tags"`)
		differs(t, "--since "+since0+","+since1+between)

		top, err := a.Peer.Topology(pairtest.Context(t), "default")
		if err != nil {
			t.Fatal(err)
		}
		backup := filepath.Join(dir, "backup")
		o := dump.Options{
			Nodes: []string{a.GRPC}, Namespace: "default", Types: backupfmt.Types, Dir: backup,
			Now: time.Now, Say: func(string) {},
		}
		o.Databases = []dump.Database{{Number: 1, Namespace: "default_db1"}}
		if o.Databases[0].Topology, err = a.Peer.Topology(pairtest.Context(t), "default_db1"); err != nil {
			t.Fatal(err)
		}
		if _, _, err := dump.Run(pairtest.Context(t), o, top, &dump.Progress{}); err != nil {
			t.Fatal(err)
		}
		differs(t, "--a "+a.GRPC+" --b "+backup)
		differs(t, "--a "+backup+" --b "+b.GRPC, `"tags"`, `"tags" db=1`)
		differs(t, "--namespace default_db1 --a "+backup+" --b "+b.GRPC, `"tags"`)

		// The key has the same id in the conflict logs of both databases.
		id := rowOf(t, a, "tags", "--diverged")["id"].(string)
		for words, want := range map[string]string{
			"list --diverged --limit 1":            "1 diverged key in",
			"list --diverged":                      "  DB\n",
			"purge --diverged --all --dry-run":     "2 records",
			"show --database 1 " + id:              "default_db1-0",
			"apply --all --prefer there --dry-run": "tags db=1",
		} {
			if strings.HasPrefix(words, "apply") {
				words += " --other " + b.GRPC
			}
			if got := must(t, "conflicts "+words+at); !strings.Contains(got, want) {
				t.Errorf("%s: %s", words, got)
			}
		}
		if r := command(t, "conflicts purge --no-confirm "+id+at); r.code != 2 || !strings.Contains(r.stderr, "--database") {
			t.Errorf("an id of two databases: %+v", r)
		}
		plan := filepath.Join(dir, "plan")
		differs(t, "--prefer B --plan "+plan+between, `"tags"`, `"tags" db=1`)
		carryOut := func(file, want string) {
			t.Helper()
			if r := command(t, "apply --no-confirm "+file); r.code != 0 || !strings.Contains(r.stdout, want) {
				t.Fatalf("%+v", r)
			}
		}
		if got := must(t, "conflicts purge --no-confirm --database 0 "+id+at); got != "removed 1 row\n" {
			t.Error(got)
		}
		undo := filepath.Join(dir, "undo")
		r := command(t, "conflicts apply --all --prefer here --no-confirm --undo "+undo+" --other "+b.GRPC+at)
		if r.code != 0 || !strings.Contains(r.stdout, "resolved 1 key") {
			t.Fatalf("%+v", r)
		}
		testkit.Eventually(t, "a1 in dc-b", func() bool { return do(t, b1, "lrange tags 0 -1") == "[a1]" })
		carryOut(undo, "1 key written")
		testkit.Eventually(t, "b1 in dc-b", func() bool { return do(t, b1, "lrange tags 0 -1") == "[b1]" })

		// The cluster that gets the writes lacks one database of this plan.
		stopB()
		b2 := selecting(t, b, 2)
		do(t, b2, "rpush tags b2")
		text, err := os.ReadFile(plan)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), `take B "tags" db=1 `) {
			t.Errorf("%s", text)
		}
		differs(t, "--prefer B --plan "+plan+"2"+between, `"tags"`, `"tags" db=2`)
		carryOut(plan+"2 --through A", "2 keys written")
		tagsAre("[b0]", "[b1]")
		differs(t, between)
		carryOut(plan+"2.undo --through A", "2 keys written")
		tagsAre("[a0]", "[b1]")
		if got := do(t, b2, "exists tags"); got != "0" {
			t.Error("database 2 still has the key")
		}
	})
}
