package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/peer/carry"
)

// firstFormat creates namespaces as they are before `upgrade formats`.
type firstFormat struct{ meta.Store }

func (s firstFormat) CreateNamespace(ctx context.Context, ns meta.Namespace, at []meta.Placement,
) (meta.Namespace, error) {
	ns.EventFormat = 1
	return s.Store.CreateNamespace(ctx, ns, at)
}

func TestUnfitTarget(t *testing.T) {
	ctx := t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := local.Start(ctx, local.Options{
		ClusterID: "dc-a", DataDir: t.TempDir(), Nodes: 1, Partitions: 1, Replicas: 1, FreePorts: true,
		Logger: slog.New(slog.DiscardHandler), OptimizedFsync: true,
	})
	must(nil, err)
	defer c.Close()
	store, err := etcdmeta.Open(etcdmeta.Options{Endpoints: []string{c.EtcdEndpoint()}, ClusterID: "dc-a"})
	must(nil, err)
	defer store.Close()
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = "old", 1, 1
	must(admin.CreateNamespace(ctx, firstFormat{store}, admin.CreateOptions{Namespace: ns}))
	must(nil, admin.WaitReady(ctx, store, ns.Name))

	node, data := c.Addresses()[0], t.TempDir()
	connect := func(namespace string) *redis.Client {
		client := redis.NewClient(&redis.Options{Addr: node.Redis, Username: namespace, Password: "none"})
		t.Cleanup(func() { client.Close() })
		return client
	}
	source, target := connect("default"), connect("old")
	for _, write := range [][]any{
		{"SET", "plain:k", "v"}, {"XADD", "s", "1-1", "f", "v"}, {"JSON.SET", "j", "$", "{}"},
		{"HSETEX", "h", "EX", 9000, "FIELDS", 1, "f", "v"},
	} {
		restoretest.Do(t, source, write...)
	}
	side := &pairtest.Side{ID: "dc-a", GRPC: node.GRPC, Peer: client.Dial([]string{node.GRPC})}
	defer side.Peer.Close()
	save(t, side, data, 0, nil)
	args := []string{"-lookup", node.GRPC, "-data", data, "-ns", "old"}
	dry := append([]string{"--dry-run"}, args...)
	const refusal = "takes no streams, no JSON documents, no fields that expire; nothing was written"
	testkit.Await(t, "the refusal", func() error { return try(t, dry, 3, refusal, "upgrade formats") })
	expect(t, args, 3, refusal)
	expect(t, append([]string{"--only", "plain"}, dry...), 0)

	must(store.Update(ctx, "old", func(ns *meta.Namespace) error {
		ns.EventFormat = event.Format
		return nil
	}))
	testkit.Await(t, "the new format", func() error { return try(t, dry, 0) })
	if keys, err := target.Keys(ctx, "*").Result(); err != nil || len(keys) > 0 {
		t.Errorf("after refusals and dry runs: %q, %v", keys, err)
	}
	expect(t, args, 0, "4 keys restored")

	checkIndexFormats(t, side, source, target, func(format int) {
		must(store.Update(ctx, "old", func(ns *meta.Namespace) error {
			ns.EventFormat = format
			return nil
		}))
	})

	// A deleted database is neither missing nor usable.
	restoretest.Do(t, restoretest.Select(t, source, 1), "SET", "k", "v")
	both := t.TempDir()
	_, run := allDatabases(t, side, both, t.TempDir())
	must(nil, run(ctx))
	must(store.Update(ctx, "default_db1", func(ns *meta.Namespace) error { return ns.Delete(time.Now(), time.Hour) }))
	dry = []string{"-lookup", node.GRPC, "-data", both, "--dry-run"}
	testkit.Await(t, "the refusal", func() error { return try(t, dry, 3, "default_db1 was deleted", "--database") })
	expect(t, append(dry, "--database", "0"), 0)
}

// checkIndexFormats raises the format of the namespace old. Until it allows an index's options, a restore
// and a syncer's round name that index, and bring the others.
func checkIndexFormats(t *testing.T, side *pairtest.Side, source, target *redis.Client, raise func(format int)) {
	ctx, data := t.Context(), t.TempDir()
	open := func(namespace string) *libraries.Namespace {
		live, err := contents.Open(ctx, side.Peer, namespace)
		if err != nil {
			t.Fatal(err)
		}
		return live.Libraries()
	}
	carrier := carry.Carrier{From: open("default"), To: open("old")}
	wantIndexes := func(want string) {
		t.Helper()
		if got, err := target.Do(ctx, "FT._LIST").StringSlice(); err != nil || strings.Join(got, " ") != want {
			t.Errorf("the target has the indexes %q, %v; want %s", got, err, want)
		}
	}
	restoretest.Do(t, source, "FT.CREATE", "options", "SCHEMA", "f", "TAG", "INDEXMISSING")
	restoretest.Do(t, source, "FT.CREATE", "restored", "SCHEMA", "f", "TAG")
	save(t, side, data, 0, nil)
	restoretest.Do(t, source, "FT.CREATE", "synced", "SCHEMA", "f", "TAG")

	raise(event.IndexFormat)
	create := []any{"FT.CREATE", "local", "SCHEMA", "f", "TAG"}
	testkit.Await(t, "the format of indexes", func() error { return target.Do(ctx, create...).Err() })
	if err := target.Do(ctx, append(create, "INDEXEMPTY")...).Err(); !strings.Contains(fmt.Sprint(err), "newer event") {
		t.Errorf("INDEXEMPTY before its format: %v", err)
	}
	expect(t, []string{"-lookup", side.GRPC, "-data", data, "-ns", "old"}, 1, "lacks the index options,", "INDEXMISSING")
	wantIndexes("local restored")
	_, err := carrier.Round(ctx)
	if !errors.Is(err, libraries.ErrNoIndexes) || !strings.HasPrefix(err.Error(), "index options: ") {
		t.Errorf("a round before the format of options: %v", err)
	}
	wantIndexes("local restored synced")

	raise(event.IndexOptionsFormat)
	testkit.Await(t, "the format of options", func() error {
		_, err := carrier.Round(ctx)
		return err
	})
	wantIndexes("local options restored synced")
}
