package app

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

func TestIndexesAreRestored(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s, target := pairtest.NewSide(t, "dc-a", 2), pairtest.NewSide(t, "dc-b", 1)
		create := func(side *pairtest.Side, name, field string) {
			t.Helper()
			if err := side.Client.Do(t.Context(), "FT.CREATE", name, "SCHEMA", field, "TAG").Err(); err != nil {
				t.Fatal(err)
			}
		}
		versions := func(side *pairtest.Side) library.Set {
			t.Helper()
			live, err := contents.Open(pairtest.Context(t), side.Peer, "default")
			if err != nil {
				t.Fatal(err)
			}
			all, err := live.Libraries().ReadAll(pairtest.Context(t))
			if err != nil {
				t.Fatal(err)
			}
			return all.Latest
		}
		pairtest.MustSet(t, s, "k", "v")
		create(s, "equal", "a")
		create(s, "other", "a")
		create(s, "new", "a")
		create(target, "equal", "a")
		create(target, "other", "b")
		data := t.TempDir()
		save(t, s, data, 0, nil)
		before := versions(target)

		for _, c := range []struct {
			flags     []string
			differing string
		}{{[]string{"--if-absent"}, "index:other"}, {nil, ""}} {
			code, _, stderr := command(t, append(c.flags, "-lookup", target.GRPC, "-data", data)...)
			after := versions(target)
			if got := strings.Join(library.Differing(versions(s), after), " "); code != 0 || got != c.differing {
				t.Errorf("%q: exit %d, and %q differ: %s", c.flags, code, got, stderr)
			}
			if after["index:equal"] != before["index:equal"] {
				t.Errorf("%q: the equal index was created again", c.flags)
			}
		}

		restoretest.Do(t, restoretest.Select(t, target.Client, 1), "SET", "k", "v")
		code, _, stderr := command(t, "-lookup", target.GRPC, "-data", data, "-ns", "default_db1")
		if code != 1 || !strings.Contains(stderr, "the restore lacks the indexes equal, new, other") {
			t.Errorf("into database 1: exit %d: %s", code, stderr)
		}
	})
}
