package app

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

func TestBackupOfSeveralTables(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 1)
		restoretest.Do(t, s.Client, "MSET", "users:1", "v", "orders:1", "v", "x,y:1", "v")
		with := func(options string) []string {
			return append(strings.Fields(options), "--nodes", s.GRPC, "--data-dir", t.TempDir())
		}
		expect(t, with(`--table users,orders --table x\,y --bytes-per-second 10M`), 0,
			"users.json: 1 key", "orders.json: 1 key", "y.json: 1 key")
		expect(t, with("--table typo,users"), 0, `begins with "typo:"`, "users.json: 1 key")
		expect(t, with("--table x,y"), 4, `write a comma in a name as \,`)
		expect(t, with("--table ,"), 2, "names nothing")
		expect(t, with("--type kv --type set"), 0, "3 keys")
		expect(t, with("--type set"), 0, "no key matches --type set")

		// A run that ended after its first table is continued.
		first := with("--table users")
		expect(t, first, 0)
		expect(t, append(first, "--table", "orders"), 6, "orders.json: 1 key", `(not backed up by this run: ["users"])`)
	})
}
