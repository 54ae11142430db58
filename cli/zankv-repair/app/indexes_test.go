package app

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
	"github.com/zankv/zankv/cluster/peer/carry"
)

// A definition doesn't reach those who can't use it, and holds up no library.
func TestIndexesStayApartFromFunctions(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b := pairtest.NewSide(t, "dc-a", 2), pairtest.NewSide(t, "dc-b", 1)
		ctx := pairtest.Context(t)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(a.Client.Do(ctx, "FT.CREATE", "ages", "SCHEMA", "age", "NUMERIC").Err())
		must(a.Client.FunctionFlush(ctx).Err())
		loadLibrary(t, a, "orders", 1)
		must(runs(ctx, a, map[string]int{"orders": 1}))

		earlier := librariesOf(t, a)
		earlier.OnlyFunctions = true // the request of an earlier release
		p, err := earlier.Changes(ctx, 0)
		must(err)
		if !slices.Equal(p.Versions.Names(), []string{"orders"}) || len(p.Changes) != 1 {
			t.Errorf("an earlier release gets %v and %v", p.Versions, p.Changes)
		}

		restoretest.Do(t, restoretest.Select(t, b.Client, 1), "SET", "k", "v")
		to := &libraries.Namespace{Name: "default_db1", Partitions: 1}
		to.AtLeader = func(ctx context.Context, number uint32, do func(context.Context, *grpc.ClientConn) error) error {
			return b.Peer.AtLeader(ctx, to.Name, number, func(conn *grpc.ClientConn) error { return do(ctx, conn) })
		}
		carrier := carry.Carrier{From: librariesOf(t, a), To: to}
		_, err = carrier.Round(ctx)
		if !errors.Is(err, libraries.ErrNoIndexes) || !strings.HasPrefix(err.Error(), "index ages: ") {
			t.Errorf("a round into database 1: %v", err)
		}
		if p, err = to.Read(ctx, 0); err != nil || !slices.Equal(p.Versions.Names(), []string{"orders"}) {
			t.Errorf("database 1 has %v, %v", p, err)
		}

		// The partitions check for themselves. A replica would stop at a code that is no definition.
		p, err = carrier.From.Read(ctx, 0, "index:ages")
		must(err)
		for _, c := range []struct{ namespace, name, code, want string }{
			{"default_db1", "index:ages", string(p.Codes["index:ages"]), "needs database 0"},
			{"default", "index:other", string(p.Codes["index:ages"]), "has the definition of"},
			{"default", "index:ages", "FT.CREATE", "isn't a definition"},
		} {
			err := b.Peer.AtLeader(ctx, c.namespace, 0, func(conn *grpc.ClientConn) error {
				_, err := replaypb.NewLibrariesClient(conn).Merge(ctx, &replaypb.MergeLibrariesRequest{
					Namespace: c.namespace, Libraries: []*replaypb.Library{{Name: c.name, Time: 5, Code: []byte(c.code)}},
				})
				return err
			})
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%+v: %v", c, err)
			}
		}
	})
}
