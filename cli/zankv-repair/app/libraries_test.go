package app

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cluster/peer/carry"
)

// libraryCode returns a library with one function of the same name, which returns version.
func libraryCode(name string, version int) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function{function_name='%[1]s', flags={'no-writes'}, "+
		"callback=function() return %d end}", name, version)
}

func loadLibrary(t *testing.T, s *pairtest.Side, name string, version int) {
	t.Helper()
	if err := s.Client.FunctionLoadReplace(t.Context(), libraryCode(name, version)).Err(); err != nil {
		t.Fatal(err)
	}
}

// runs returns an error unless a cluster has exactly these libraries, in every partition.
func runs(ctx context.Context, s *pairtest.Side, want map[string]int) error {
	all, err := s.Client.FunctionList(ctx, redis.FunctionListQuery{}).Result()
	if err != nil || len(all) != len(want) {
		return fmt.Errorf("%s has %v (%v), want %v", s.ID, all, err, want)
	}
	for name, version := range want {
		for _, key := range []string{"a", "b", "c", "d"} { // in each of up to three partitions
			if got, err := s.Client.FCallRO(ctx, name, []string{key}).Int(); got != version {
				return fmt.Errorf("%s: %s returns %d (%v) for key %s, want %d", s.ID, name, got, err, key, version)
			}
		}
	}
	return nil
}

func awaitLibraries(t *testing.T, want map[string]int, sides ...*pairtest.Side) {
	t.Helper()
	for _, s := range sides {
		testkit.Await(t, "the libraries", func() error { return runs(pairtest.Context(t), s, want) })
	}
}

func librariesOf(t *testing.T, s *pairtest.Side) *libraries.Namespace {
	t.Helper()
	live, err := contents.Open(pairtest.Context(t), s.Peer, "default")
	if err != nil {
		t.Fatal(err)
	}
	return live.Libraries()
}

// Libraries go from dc-a to dc-b and back, and from dc-b on to dc-c.
func TestLibrariesReplicate(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b, c := pairtest.NewSide(t, "dc-a", 2), pairtest.NewSide(t, "dc-b", 3), pairtest.NewSide(t, "dc-c", 1)
		loadLibrary(t, b, "both", 1)
		loadLibrary(t, a, "both", 2)
		loadLibrary(t, a, "mine", 1)
		loadLibrary(t, a, "other", 1)
		loadLibrary(t, b, "other", 2)
		dump := a.Client.FunctionDump(t.Context()).Val()
		stopThere, stopBack := pairtest.Carry(t, a, b), pairtest.Carry(t, b, a)
		pairtest.Carry(t, b, c)
		awaitLibraries(t, map[string]int{"both": 2, "mine": 1, "other": 2}, a, b, c)
		pairtest.AllArrives(t, a, b) // from here on, all partitions keep tombstones

		loadLibrary(t, a, "mine", 2)
		do(t, a, "function delete other")
		awaitLibraries(t, map[string]int{"both": 2, "mine": 2}, a, b, c)

		stopThere()
		stopBack()
		loadLibrary(t, b, "mine", 3)
		do(t, a, "function flush")
		pairtest.Carry(t, b, a) // the flush is later, and stays
		pairtest.Carry(t, a, b)
		awaitLibraries(t, nil, b, c, a)

		if err := a.Client.FunctionRestore(t.Context(), dump).Err(); err != nil {
			t.Fatal(err)
		}
		before, err := librariesOf(t, a).ReadAll(pairtest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		awaitLibraries(t, map[string]int{"both": 2, "mine": 1, "other": 1}, a, b, c)
		back := carry.Carrier{From: librariesOf(t, b), To: librariesOf(t, a)}
		if again, err := back.Round(pairtest.Context(t)); again || err != nil {
			t.Fatal(again, err)
		}
		after, err := librariesOf(t, a).ReadAll(pairtest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		for i, p := range after.Partitions {
			if !maps.Equal(p, before.Partitions[i]) {
				t.Errorf("the change came back to partition %d: %v, was %v", i, p, before.Partitions[i])
			}
		}
	})
}

// The tools name a library that no syncer has carried, and switchover carries it.
func TestLibrariesInTools(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		between, plan := " --a "+w.A.GRPC+" --b "+w.B.GRPC, filepath.Join(t.TempDir(), "plan")
		if err := w.B.Client.FunctionLoad(t.Context(), libraryCode("orders", 1)).Err(); err == nil {
			t.Fatal("the closed cluster takes a library")
		}
		loadLibrary(t, w.A, "orders", 1)
		for words, want := range map[string]string{
			"diff" + between + " --plan " + plan:                     "library orders  dc-a: code ",
			"diff" + between + " --json":                             `"b":{"exists":false},"library":"orders"}`,
			"loss --cluster " + w.A.GRPC + " --survivor " + w.B.GRPC: "  dc-b: absent\n",
		} {
			if r := command(t, words); r.code != 1 || !strings.Contains(r.stdout, want) {
				t.Errorf("%s: %+v", words, r)
			}
		}
		if r := command(t, "diff --table users"+between); r.code != 4 || r.stdout != "" { // no key, and no library
			t.Errorf("a table: %+v", r)
		}
		if s := standing(t, w); way(t, &s, "dc-a").Entries != 1 {
			t.Errorf("status: %+v", s)
		}
		pairtest.Carry(t, w.A, w.B)
		pairtest.AllArrives(t, w.A, w.B)
		r := command(t, "apply --no-confirm "+plan)
		if r.code != 3 || !strings.Contains(r.stderr, "leaves out library orders") {
			t.Errorf("apply: %+v", r)
		}

		// A later change in dc-b doesn't go back, so the clusters differ.
		w.B.SetClosed(t, false)
		loadLibrary(t, w.B, "orders", 2)
		w.B.SetClosed(t, true)
		switchover := "switchover --no-reverse --from " + w.A.GRPC + " --to " + w.B.GRPC + " --state " + plan + ".json"
		r = command(t, switchover, "--dry-run")
		if r.code != 3 || !strings.Contains(r.stderr, "dc-a and dc-b: library orders") {
			t.Errorf("switchover: %+v", r)
		}
		loadLibrary(t, w.A, "orders", 3)
		must(t, switchover)
		if err := runs(pairtest.Context(t), w.B, map[string]int{"orders": 3}); err != nil {
			t.Error(err)
		}
		if r := command(t, "diff"+between); r.code != 0 {
			t.Errorf("after the switch: %+v", r)
		}
		evensOut(t, w.B, w.A)
	})
}

// evensOut checks that a version in one partition of the target reaches the others, and that bad
// ones change nothing.
func evensOut(t *testing.T, from, to *pairtest.Side) {
	merge := func(name string, at time.Time) error {
		l := &replaypb.Library{Name: name, Time: at.UnixNano(), Code: []byte(libraryCode(name, 9))}
		req := &replaypb.MergeLibrariesRequest{Namespace: "default", Partition: 1, Libraries: []*replaypb.Library{l}}
		return to.Peer.AtLeader(pairtest.Context(t), "default", 1, func(conn *grpc.ClientConn) error {
			_, err := replaypb.NewLibrariesClient(conn).Merge(pairtest.Context(t), req)
			return err
		})
	}
	if merge("no name", time.Now()) == nil || merge("ahead", time.Now().Add(time.Hour)) == nil {
		t.Error("a bad version is taken")
	}
	if err := merge("orders", time.Now()); err != nil {
		t.Fatal(err)
	}
	carrier := carry.Carrier{From: librariesOf(t, from), To: librariesOf(t, to)}
	for round, repaired := range []bool{false, true} {
		again, err := carrier.Round(pairtest.Context(t))
		uneven := runs(pairtest.Context(t), to, map[string]int{"orders": 9})
		if err != nil || again == repaired || (uneven == nil) != repaired {
			t.Errorf("round %d: again %v, %v: %v", round, again, err, uneven)
		}
	}
}
