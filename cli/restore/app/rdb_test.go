package app

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/test/pairtest"
)

// The dumps are those of real servers, see make.sh beside them.
func TestDumpsOfRedisAndValkey(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		s, ctx := pairtest.NewSide(t, "dc-a", 1), pairtest.Context(t)
		conn := s.Client.Conn()
		defer conn.Close()
		expect := func(dump string, lines ...string) {
			t.Helper()
			for _, line := range lines {
				words, want, _ := strings.Cut(line, " => ")
				var args []any
				for word := range strings.FieldsSeq(words) {
					args = append(args, word)
				}
				if got, err := conn.Do(ctx, args...).Result(); err != nil || fmt.Sprint(got) != want {
					t.Errorf("%s: %s: got %v, %v, want %s", dump, words, got, err, want)
				}
			}
		}
		run := func(dump string, more ...string) (code int, stderr string) {
			t.Helper()
			data, err := os.ReadFile("../../../cluster/command/rdb/testdata/" + dump)
			path := filepath.Join(t.TempDir(), dump)
			if err == nil {
				err = os.WriteFile(path, data, 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
			code, _, stderr = command(t, append([]string{"-lookup", s.GRPC, "-data", path, "-ns", "default"}, more...)...)
			if left, _ := os.ReadDir(filepath.Dir(path)); len(left) != 1 {
				t.Errorf("%s: %v are left", dump, left)
			}
			return code, stderr
		}

		code, stderr := run("foreign.rdb")
		for _, want := range []string{
			`an array (key "`, `, and 1 more)`, `a value of the module type vectorset (key "vectors" in database 0)`,
			`a database above 15 (key "string" in database 16)`,
		} {
			if code != 2 || !strings.Contains(stderr, want) {
				t.Errorf("exit %d, want %s: %s", code, want, stderr)
			}
		}
		expect("foreign.rdb", "DBSIZE => 0")
		if code, stderr := run("foreign.rdb", "--database", "1"); code != 0 {
			t.Errorf("exit %d: %s", code, stderr)
		}
		if code, stderr := run("foreign.rdb", "--rdb-skip"); code != 0 || strings.Count(stderr, "skipped key ") != 4 {
			t.Errorf("exit %d: %s", code, stderr)
		}
		expect("foreign.rdb", "KEYS * => [string]", "SELECT 1 => OK", "GET string => one", "SELECT 0 => OK")

		for _, dump := range []string{"valkey9.rdb", "redis8.rdb"} {
			expect(dump, "FLUSHALL => OK", "FUNCTION FLUSH => OK")
			if code, stderr = run(dump); code != 0 {
				t.Fatalf("%s: exit %d: %s", dump, code, stderr)
			}
			expect(dump, "PEXPIRETIME string => 4102444800000", "HPEXPIRETIME fields FIELDS 2 a b => [4102444800000 -1]",
				"HPEXPIRETIME table FIELDS 2 a b => [4102444800001 -1]", "XPENDING stream g => [2 1-1 2-1 [[c 2]]]",
				"SELECT 1 => OK", "GET string => one", "SELECT 15 => OK", "LRANGE list 0 -1 => [fifteen]",
				"FCALL seven 0 => 7", "SELECT 0 => OK")
		}
		// Only the entry that XNACK released has been idle since 1970.
		expect("redis8.rdb", "XAUTOCLAIM released g me 1000000000000 0 JUSTID => [0-0 [1-1] []]", "XLEN produced => 2")
		if !strings.Contains(stderr, `key "produced" in database 0: the stream's entries are kept, but not`) {
			t.Errorf("no word about XADD IDMP: %s", stderr)
		}
	})
}
