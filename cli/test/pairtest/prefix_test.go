package pairtest

import (
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// Two clusters converge while a prefix is deleted and written again in both. The first syncer begins
// after a range delete, which it can't replay.
func TestPrefixConverges(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		a, b, ctx := NewSide(t, "dc-a", 2), NewSide(t, "dc-b", 3), Context(t)
		const keys = 1100 // more than a page, in one partition
		fill := func() {
			var pairs []any
			for i := range keys {
				pairs = append(pairs, fmt.Sprint("log:{a}", i), "old")
			}
			if err := a.Client.MSet(ctx, pairs...).Err(); err != nil {
				t.Fatal(err)
			}
		}
		fill()
		if n, err := a.Client.Do(ctx, "DELPREFIX", "log:").Int(); n != keys || err != nil {
			t.Fatal(n, err)
		}
		MustSet(t, a, "logs:kept", "v")
		Carry(t, a, b)
		AllArrives(t, a, b)
		if left := b.Client.Keys(ctx, "log:*").Val(); len(left) > 0 {
			t.Fatalf("%d keys have come back", len(left))
		}
		Carry(t, b, a)
		AllArrives(t, b, a)

		fill()
		var group errgroup.Group
		for _, s := range []*Side{a, b} {
			group.Go(func() (err error) {
				for i := 0; i < 150 && err == nil; i++ {
					key := fmt.Sprint("log:{a}", i%7)
					switch i % 25 {
					case 9:
						err = s.Client.Do(ctx, "DELPREFIX", "log:").Err()
					case 1, 5, 12, 20:
						err = s.Client.HSet(ctx, key+"h", s.ID, i).Err()
					default:
						err = s.Client.Do(ctx, "SET", key, s.ID+fmt.Sprint(i), "EX", 900+i).Err()
					}
				}
				return err
			})
		}
		if err := group.Wait(); err != nil {
			t.Fatal(err)
		}
		MustSet(t, a, "log:last", "v")
		AllArrives(t, a, b)
		AllArrives(t, b, a)
		Arrives(t, b, "log:last", "v")
		Arrives(t, b, "logs:kept", "v")
		if n := len(b.Client.Keys(ctx, "log:*").Val()); n > 15 {
			t.Errorf("%d keys are left, and only 15 were written after the first deletion", n)
		}
		var sides []*equal.Cluster
		for _, s := range []*Side{a, b} {
			c, err := equal.Dial([]string{s.GRPC})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			sides = append(sides, c)
		}
		testkit.Await(t, "equal checksums", func() error {
			r, err := equal.Compare(ctx, sides[0], sides[1], Namespace, equal.Options{})
			if err == nil && !r.Equal() {
				err = fmt.Errorf("slots %v differ", r.Differing)
			}
			return err
		})
	})
}
