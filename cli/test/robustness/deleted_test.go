package robustness

import (
	"context"
	"errors"
	"testing"

	"github.com/redis/go-redis/v9"
)

// TestDeletedStaysDeleted checks that an older write of the other cluster, arriving later, doesn't
// revive deleted keys of all types, fields or members.
func TestDeletedStaysDeleted(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), inAll)
	defer cancel()
	shared := Shared{Name: "shared", Partitions: [2]int{2, 2}, Policy: "element"}
	p := startPair(t, ctx, PairOptions{Nodes: 1, Replicas: 1, Shared: []Shared{shared}, Env: offset, Configure: tolerant})
	a, b := patientClient(p.Clusters[0].Nodes[0], shared.Name), patientClient(p.Clusters[1].Nodes[0], shared.Name)
	defer a.Close()
	defer b.Close()
	if err := errors.Join(p.Adopt(ctx, 0), p.Adopt(ctx, 1), p.Carry(0), p.Carry(1)); err != nil {
		t.Fatal(err)
	}
	fill := func(c *redis.Client, value string) error {
		return errors.Join(c.Set(ctx, "s", value, 0).Err(), c.HSet(ctx, "h", "f", value, "g", value).Err(), c.HSet(ctx, "fields", "f", value, "g", value).Err(),
			c.SAdd(ctx, "m", value).Err(), c.SAdd(ctx, "members", "x", "y").Err(), c.ZAdd(ctx, "z", redis.Z{Score: 1, Member: value}).Err())
	}
	if err := fill(b, "first"); err != nil { // B's clock is behind
		t.Fatal(err)
	}
	if _, err := p.AwaitEqual(ctx, shared); err != nil {
		t.Fatalf("%v\n%s", err, p.Logs())
	}
	for _, c := range p.Clusters {
		p.Link.Cut(c.GRPCAddrs()...)
	}
	// A's deletes are 20 minutes later than B's writes. Without A's tombstones the writes would
	// apply, because B knows the versions that A deleted.
	err := errors.Join(a.Del(ctx, "s", "h", "m", "z").Err(), a.HDel(ctx, "fields", "f").Err(), a.SRem(ctx, "members", "x").Err(),
		fill(b, "older"), b.SRem(ctx, "members", "x").Err(), b.SAdd(ctx, "members", "x").Err())
	if err != nil {
		t.Fatal(err)
	}
	p.Link.Heal()
	if _, err := p.AwaitEqual(ctx, shared); err != nil {
		t.Fatalf("%v\n%s", errors.Join(err, p.differences(ctx)), p.Logs())
	}
	content, err := p.SameContent(ctx, shared.Name)
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"s", "h", "m", "z"} {
		if e, ok := content[key]; ok {
			t.Errorf("%s is back: %+v", key, e)
		}
	}
	if got := partsOf(content["fields"]); len(got) != 1 || got["g"] != "older" {
		t.Errorf("fields are %q, want g alone", got)
	}
	if got := partsOf(content["members"]); len(got) != 1 {
		t.Errorf("members are %q, want y alone", got)
	}
}
