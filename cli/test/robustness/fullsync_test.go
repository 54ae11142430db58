package robustness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// smallLog configures a log that soon drops entries that a consumer hasn't read.
func smallLog(int) processes.Configure {
	return func(_ int, c *config.Config) {
		c.WALRetainBytes, c.WALRetainSeconds, c.WALConsumerBytes = 64<<10, 1, 1<<20
		c.WALMaxDiskBytes = 192 << 20
		c.RocksDB.WriteBufferSize = 1 << 20
	}
}

// TestFullSyncAfterPlaceLost stops the syncers until the source's log no longer reaches back to the
// target's position. The target must then get the current state by a full sync: keys deleted in the
// meantime disappear, and keys that only the target wrote stay and are reported. A full sync whose
// syncers are killed must continue where it was.
//
//zankv:test system
func TestFullSyncAfterPlaceLost(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), inAll)
	defer cancel()
	shared := Shared{Name: "shared", Partitions: [2]int{2, 3}}
	p := startPair(t, ctx, PairOptions{Nodes: 1, Replicas: 1, Shared: []Shared{shared}, Configure: smallLog})
	a, b := patientClient(p.Clusters[0].Nodes[0], shared.Name), patientClient(p.Clusters[1].Nodes[0], shared.Name)
	defer a.Close()
	defer b.Close()
	s := &away{Pair: p, shared: shared, a: a, b: b}
	if err := errors.Join(s.before(ctx), p.Carry(0)); err != nil {
		t.Fatal(err)
	}
	if _, err := p.AwaitEqual(ctx, shared); err != nil {
		t.Fatalf("first: %v\n%s", errors.Join(err, p.differences(ctx)), p.Logs())
	}
	p.StopCarrying(0)
	if err := errors.Join(s.meanwhile(ctx), s.losePlace(ctx)); err != nil {
		t.Fatal(err)
	}
	if err := p.Carry(0, "--bandwidth", slowSync, "--redefine"); err != nil {
		t.Fatal(err)
	}
	halfway, err := s.syncing(ctx)
	if err != nil {
		t.Fatalf("%v\n%s", err, p.Logs())
	}
	p.StopCarrying(0)
	if err := p.Carry(0, "--redefine"); err != nil {
		t.Fatal(err)
	}
	if err := s.goesOn(ctx, halfway); err != nil {
		t.Errorf("%v\n%s", err, p.Logs())
	}
	if _, err := p.AwaitCarried(ctx, shared, 0); err != nil {
		t.Fatalf("%v\n%s", err, p.Logs())
	}
	s.check(t, ctx)
}

// slowSync is a bandwidth at which a full sync of the test's data takes some seconds.
const slowSync = "1MiB"

// away is a pair whose target gets no changes for a time.
type away struct {
	*Pair
	shared Shared
	a, b   *redis.Client
	lost   []map[int]place // B's places, which A's log has left behind
}

// awayKeys is the number of keys of each kind.
const awayKeys = 60

// large returns a random value that compresses badly.
func large(size int) string {
	b := make([]byte, size)
	for i := range b {
		b[i] = 'a' + byte(rand.IntN(26))
	}
	return string(b)
}

func (s *away) before(ctx context.Context) error {
	var errs []error
	for i := range awayKeys {
		errs = append(errs, s.a.Set(ctx, fmt.Sprintf("stays:%d", i), large(20<<10), 0).Err(), s.a.Set(ctx, fmt.Sprintf("goes:%d", i), i, 0).Err(),
			s.a.HSet(ctx, fmt.Sprintf("shrinks:%d", i), "a", i, "b", i).Err(), s.a.RPush(ctx, fmt.Sprintf("list:%d", i), 1, 2, 3).Err(),
			s.a.Set(ctx, fmt.Sprintf("both:%d", i), "a", 0).Err())
	}
	return errors.Join(errs...)
}

// meanwhile writes while the syncers are down: deletes and changes in A, and writes in B alone.
func (s *away) meanwhile(ctx context.Context) error {
	var errs []error
	for i := range awayKeys {
		errs = append(errs, s.a.Del(ctx, fmt.Sprintf("goes:%d", i)).Err(), s.a.HDel(ctx, fmt.Sprintf("shrinks:%d", i), "a").Err(),
			s.a.LPop(ctx, fmt.Sprintf("list:%d", i)).Err(), s.a.Set(ctx, fmt.Sprintf("new:%d", i), i, 0).Err(),
			s.a.Set(ctx, fmt.Sprintf("both:%d", i), "later in a", 0).Err(),
			s.b.Set(ctx, fmt.Sprintf("bonly:%d", i), i, 0).Err(), s.b.Set(ctx, fmt.Sprintf("both:%d", i), "latest in b", 0).Err())
	}
	return errors.Join(errs...)
}

// losePlace writes until A's log no longer has the entries that B lacks.
func (s *away) losePlace(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	places, err := reachedPlaces(ctx, s.Clusters[1], s.shared, s.Clusters[0].ClusterID)
	if err != nil {
		return err
	}
	s.lost = places
	value := large(256 << 10)
	return wait.Until(ctx, func(ctx context.Context) error {
		for i := range 20 {
			if err := s.a.Set(ctx, fmt.Sprintf("fill:%d", i), value, 0).Err(); err != nil {
				return err
			}
		}
		for from := range s.shared.Partitions[0] {
			first, err := s.Clusters[0].Nodes[0].FirstIndex(ctx, fmt.Sprintf("%s-%d", s.shared.Name, from))
			if err != nil {
				return err
			}
			for to := range places {
				if at, has := places[to][from]; has && first <= at.position.Index+1 {
					return fmt.Errorf("robustness: the log of partition %d begins at %d, the place is %d", from, first, at.position.Index)
				}
			}
		}
		return nil
	})
}

// syncing waits until a full sync has made progress in some partition of B. It returns the last
// synced key of each.
func (s *away) syncing(ctx context.Context) (through map[string][]byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	return through, wait.Until(ctx, func(ctx context.Context) error {
		if through, err = s.through(ctx); err == nil && len(through) == 0 {
			err = errors.New("robustness: no full sync has come on")
		}
		return err
	})
}

// through returns, for each full sync that is running and has made progress, the key up to which it
// is complete.
func (s *away) through(ctx context.Context) (map[string][]byte, error) {
	all := map[string][]byte{}
	for n := range s.shared.Partitions[1] {
		places, err := leaderPlaces(ctx, s.Clusters[1], s.shared.Name, n)
		if err != nil {
			return nil, err
		}
		for _, p := range places.Senders {
			if p.Base != nil && len(p.Through) > 0 {
				all[fmt.Sprintf("%d of %d", p.Sender.Partition, n)] = p.Through
			}
		}
	}
	return all, nil
}

// goesOn watches the full syncs until they end. None may start again from the beginning.
func (s *away) goesOn(ctx context.Context, before map[string][]byte) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	var back error
	err := wait.Until(ctx, func(ctx context.Context) error {
		now, err := s.through(ctx)
		if err != nil {
			return err
		}
		for name, key := range now {
			if was, ok := before[name]; ok && bytes.Compare(key, was) < 0 {
				back = fmt.Errorf("robustness: full sync of %s was at key %q, and is at %q", name, was, key)
			}
			before[name] = key
		}
		if len(now) > 0 {
			return fmt.Errorf("robustness: full syncs at %q", now)
		}
		// One partition's sync may end before another's has begun. A place moves only at its sync's end.
		places, err := reachedPlaces(ctx, s.Clusters[1], s.shared, s.Clusters[0].ClusterID)
		for to := range places {
			for from, at := range places[to] {
				if at.position == s.lost[to][from].position {
					return fmt.Errorf("robustness: partition %d awaits the full sync of partition %d", to, from)
				}
			}
		}
		return err
	})
	return errors.Join(back, err)
}

func (s *away) check(t *testing.T, ctx context.Context) {
	t.Helper()
	var contents [2]map[string]Entry
	for i, c := range s.Clusters {
		var err error
		if contents[i], err = ReadStore(ctx, c.Nodes[0].Bound(s.shared.Name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range differing(contents, time.Now()) {
		if !strings.HasPrefix(key, "bonly:") && !strings.HasPrefix(key, "both:") {
			t.Errorf("%s: A has %.80v, B has %.80v", key, contents[0][key], contents[1][key])
		}
	}
	log, err := s.ReadConflicts(ctx, s.shared.Name)
	if err != nil {
		t.Error(err)
	}
	for i := range awayKeys {
		only, both := fmt.Sprintf("bonly:%d", i), fmt.Sprintf("both:%d", i)
		if contents[1][only].Value != fmt.Sprint(i) || contents[1][both].Value != "latest in b" {
			t.Errorf("B has %s = %q, %s = %q: its own writes don't stay", only, contents[1][only].Value, both, contents[1][both].Value)
		}
		for _, key := range []string{only, both} {
			if len(log.Sides[register{key: key}]) == 0 {
				t.Errorf("%s isn't reported", key)
			}
		}
	}
	t.Logf("%d keys in A, %d in B; rows: %v", len(contents[0]), len(contents[1]), log.Rows)
}

// TestClockGuard checks that a source clock too far ahead stops the syncer and doesn't advance the
// target's clock.
func TestClockGuard(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), inAll)
	defer cancel()
	shared := Shared{Name: "shared", Partitions: [2]int{1, 1}}
	p := startPair(t, ctx, PairOptions{Nodes: 1, Replicas: 1, Shared: []Shared{shared}, Configure: wholeLog, Env: func(cluster, _ int) []string {
		if cluster == 0 {
			return []string{"ZANKV_CLOCK_OFFSET=" + clockOff.String()}
		}
		return nil
	}})
	a, b := patientClient(p.Clusters[0].Nodes[0], shared.Name), patientClient(p.Clusters[1].Nodes[0], shared.Name)
	defer a.Close()
	defer b.Close()
	if err := errors.Join(p.Adopt(ctx, 0), p.Carry(0), a.Set(ctx, "ahead", 1, 0).Err()); err != nil {
		t.Fatal(err)
	}
	if err := p.awaitTrouble(ctx, shared, "clock-offset"); err != nil {
		t.Fatalf("%v\n%s", err, p.Logs())
	}
	if err := b.Set(ctx, "here", 1, 0).Err(); err != nil {
		t.Fatal(err)
	}
	err := ReadFeed(ctx, p.Clusters[1], shared.Name, 0, func(l *event.Line, _ event.Names) error {
		if off := time.Until(time.Unix(0, l.Mutation.Version.Time)); string(l.Mutation.Key) != "here" || off > clockOff/2 {
			t.Errorf("B has %s at %v from now: wants nothing of A, and its own clock as it was", l.Mutation.Key, off)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	n := p.Clusters[1].Nodes[0]
	n.Kill()
	n.Config.MaxClockOffset = int64(2 * clockOff / time.Second)
	if err := errors.Join(n.WriteConfig(), (&Faults{Cluster: p.Clusters[1]}).restart(ctx, n)); err != nil {
		t.Fatal(err)
	}
	if _, err := p.AwaitCarried(ctx, shared, 0); err != nil {
		t.Errorf("with a larger max_clock_offset: %v\n%s", err, p.Logs())
	}
}
