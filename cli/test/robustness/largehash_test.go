package robustness

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// crawl is a bandwidth at which the full sync of a large hash takes minutes.
const crawl = "192KiB"

// TestLargeHash checks that a large hash doesn't hold back other keys: neither those of other
// partitions during its full sync, nor any key while it is written.
//
//zankv:test system
func TestLargeHash(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), inAll)
	defer cancel()
	shared := Shared{Name: "shared", Partitions: [2]int{2, 2}}
	p := startPair(t, ctx, PairOptions{Nodes: 1, Replicas: 1, Shared: []Shared{shared}})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v\n%s", err, p.Logs())
		}
	}
	carried := func(partitions ...int) {
		t.Helper()
		_, err := p.AwaitCarried(ctx, shared, 0, partitions...)
		must(err)
	}
	a := patientClient(p.Clusters[0].Nodes[0], shared.Name)
	defer a.Close()
	mib, at := testkit.Rounds(t, 48), int(slotOfKey([]byte("large")))*shared.Partitions[0]/slots
	syncing := func() bool {
		places, err := leaderPlaces(ctx, p.Clusters[1], shared.Name, at)
		must(err)
		return slices.ContainsFunc(places.Senders, func(s *replaypb.SenderPlace) bool { return s.Base != nil })
	}

	must(writeHash(ctx, a, "large", 0, mib))
	must(p.Carry(0, "--bandwidth", crawl))
	testkit.Eventually(t, "the hash's full sync", syncing)
	carried(1 - at)
	if !syncing() {
		t.Error("a key of the other partition came only after the hash")
	}
	p.StopCarrying(0)
	must(p.Carry(0, "--redefine"))
	carried()

	const parts = 4
	for part := range parts {
		must(writeHash(ctx, a, "{large}2", part*mib/parts, (part+1)*mib/parts))
		carried()
	}
	_, err := p.AwaitEqual(ctx, shared)
	must(err)
}

// writeHash writes the MiB from first to before end of a hash, with many commands.
func writeHash(ctx context.Context, c *redis.Client, key string, first, end int) error {
	const each, perCommand = 64 << 10, 8
	value := large(each)
	for i := first << 20 / each; i < end<<20/each; i += perCommand {
		var fields []any
		for j := range perCommand {
			fields = append(fields, fmt.Sprint("f", i+j), value)
		}
		if err := c.HSet(ctx, key, fields...).Err(); err != nil {
			return err
		}
	}
	return nil
}
