package app

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// differs checks that diff prints these keys, each as in a plan, and has the exit code for that.
func differs(t *testing.T, options string, want ...string) result {
	t.Helper()
	r := command(t, "diff "+options)
	var got []string
	for line := range strings.Lines(r.stdout) {
		name, _, _ := strings.Cut(line, "  ")
		got = append(got, name)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) || r.code != min(len(want), 1) {
		t.Fatalf("diff %s: %+v, want %s", options, r, want)
	}
	return r
}

// applied returns the position of the only partition of a namespace.
func applied(t *testing.T, s *pairtest.Side, namespace string) string {
	t.Helper()
	places, err := s.Peer.Places(pairtest.Context(t), namespace)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%d-%d", places[0].Applied.Term, places[0].Applied.Index)
}

// --since leaves out no key that was changed later, on either side and in whatever way.
func TestSinceMissesNothing(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1)
		between := " --a " + a.GRPC + " --b " + b.GRPC
		for _, s := range []*pairtest.Side{b, a} {
			do(t, s, "mset t:old "+s.ID+" removed 1 expired 1")
		}
		do(t, a, "set k old")
		a.SetClosed(t, false) // an entry that is no event, as in an idle partition
		at := applied(t, a, "default")
		do(t, b, "mset k new order paid")
		do(t, a, "set stray 1")
		differs(t, "--since "+at+between, `"k"`, `"order"`, `"stray"`)
		differs(t, "--since "+at+".1"+between, `"k"`, `"order"`, `"stray"`)
		differs(t, "--since default-0="+at+between, `"k"`, `"order"`, `"stray"`)

		now := time.Now().UTC().Format(time.RFC3339Nano)
		do(t, a, "del removed")
		do(t, a, "pexpire expired 1")
		// These clusters keep no tombstones, so any key that one of them lacks may have been removed.
		differs(t, "--since "+now+between, `"expired"`, `"order"`, `"removed"`, `"stray"`)

		plan := filepath.Join(t.TempDir(), "plan")
		differs(t, "--table t --plan "+plan+between, `"t:old"`)
		if counts, _, err := (&applying{path: plan}).countPlan(io.Discard); err != nil || len(counts) != 1 {
			t.Errorf("the plan of one table: %v, %v", counts, err)
		}
	})
}

// A key that couldn't be compared is named, and the exit code isn't 0.
func TestBusyKeyIsNamed(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]string{
		"--json":       `{"db":1,"key":"hot","not_compared":"busy"}`,
		"--json=false": `"hot" db=1  not compared: it is written all the time`,
	} {
		var out strings.Builder
		app := &cli.App{Writer: &out, ErrWriter: &out, Flags: []cli.Flag{jsonFlag()}, Action: func(c *cli.Context) error {
			m := &comparison{c: c, a: &databases{}, b: &databases{}}
			if err := m.leftOut(1, []byte("hot")); err != nil {
				return err
			}
			return m.sumUp()
		}}
		err := app.Run([]string{"diff", flag})
		if err == nil || failure.Of(err).Code != failure.Incomplete || out.String() != want+"\n" {
			t.Errorf("%s: %q, %v", flag, out.String(), err)
		}
	}
}
