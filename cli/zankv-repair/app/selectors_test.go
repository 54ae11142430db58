package app

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/pairtest"
)

func TestTablesAndTimesAsTyped(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1)
		do(t, a, "mset t:1 1 t:eu:1 1 t2:1 1 x,y:1 1 other:1 1 same:1 1")
		do(t, b, "set same:1 1")
		between := " --content --a " + a.GRPC + " --b " + b.GRPC
		differs(t, "--table t,t2"+between, `"t2:1"`, `"t:1"`, `"t:eu:1"`)
		differs(t, `--table x\,y --table t:eu --table t`+between, `"t:1"`, `"t:eu:1"`, `"x,y:1"`)
		differs(t, "--table same"+between)
		before := time.Now().Add(-time.Hour)
		for _, since := range []string{"1d", "-1h", fmt.Sprint(before.Unix()), before.Format("2006-01-02T15:04Z07:00")} {
			differs(t, "--table t2 --since "+since+between, `"t2:1"`)
		}

		file, at := filepath.Join(t.TempDir(), "export"), " --nodes "+a.GRPC
		for _, c := range []struct {
			words string
			code  int
			says  string
		}{
			{"diff --table t:*" + between, 4, "t:* matches no key"},
			{"diff --table same,typo" + between, 4, "--table typo matches no key"},
			{"diff --table t,typo" + between, 1, "--table typo matches no key"},
			{"diff --since 0" + between, 2, "ambiguous"},
			{"diff --since 2200-01-01" + between, 2, "in the future"},
			{"conflicts list --table t:*" + at, 2, "matches no key"},
			{"conflicts list --json --table typo" + at, 0, "no row matches"},
			{"conflicts list --database 3 --database 0" + at, 4, "has no database 3"},
			{"conflicts list --nodes " + b.GRPC + at, 0, "of cluster dc-a"},
			{"export " + file + " --since 1d" + at, 0, file},
		} {
			if r := command(t, c.words); r.code != c.code || !strings.Contains(r.stdout+r.stderr, c.says) {
				t.Errorf("%s: got %+v, want exit %d and %q", c.words, r, c.code, c.says)
			}
		}
	})
}

func TestExportWithBlankLines(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		stop := pairtest.Carry(t, w.A, w.B)
		pairtest.AllArrives(t, w.A, w.B)
		stop()
		do(t, w.A, "set lost 1")
		file := filepath.Join(t.TempDir(), "export")
		must(t, "export "+file+" --nodes "+w.A.GRPC+" --survivor "+w.B.GRPC)
		words := "loss --file " + file + " --survivor " + w.B.GRPC
		want := command(t, words)
		text, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(file, append(text, "\n\r\n "...), 0o600)
		}
		if got := command(t, words); err != nil || got != want || !strings.Contains(got.stdout, "lost") {
			t.Errorf("got %+v and %v, want %+v", got, err, want)
		}
	})
}
