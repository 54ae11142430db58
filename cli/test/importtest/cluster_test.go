package importtest

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// shardPorts returns two free ports that are 10000 apart, as Redis 6.2 needs them. The lower one lies below those of
// freeport, and both lie below those of outgoing connections.
func shardPorts(t *testing.T) (port, bus int) {
	const apart, firstOfFreeport = 10000, 15000
	for {
		bus, err := freeport.Range(1)
		must(t, err)
		if port = bus - apart; port >= firstOfFreeport {
			continue
		}
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			must(t, l.Close())
			return port, bus
		}
	}
}

// startShards starts a Redis Cluster: a master of the lower slots, one of the higher ones, and a replica of that.
func startShards(t *testing.T) (low, high, replica *source) {
	var all []*source
	for range 3 {
		port, bus := shardPorts(t)
		s := startSource(t, "--port", fmt.Sprint(port),
			"--cluster-enabled", "yes", "--repl-backlog-size", "16kb", "--cluster-node-timeout", "60000")
		s.Port = port
		s.Client = connect(t, s.address(), 0)
		meet := fmt.Sprint("CLUSTER MEET 127.0.0.1 ", port, " ", bus)
		for _, other := range all {
			do(t, other.Client, meet)
		}
		all = append(all, s)
	}
	low, high, replica = all[0], all[1], all[2]
	must(t, low.ClusterAddSlotsRange(t.Context(), 0, 7999).Err())
	must(t, high.ClusterAddSlotsRange(t.Context(), 8000, 16383).Err())
	testkit.Await(t, "the replica", func() error { return replica.ClusterReplicate(t.Context(), id(t, high)).Err() })
	for _, s := range all {
		testkit.Eventually(t, "the cluster is up", func() bool {
			return strings.Contains(s.ClusterInfo(t.Context()).Val(), "cluster_state:ok")
		})
	}
	replica.awaitReplicated(t, high)
	return low, high, replica
}

func id(t *testing.T, s *source) string {
	text, err := s.Do(t.Context(), "CLUSTER", "MYID").Text()
	must(t, err)
	return text
}

// The tag {b} is in slot 3300, and {a} in slot 15495. With three partitions, both masters write to the second.
func TestRedisCluster(t *testing.T) {
	t.Parallel()
	low, high, replica := startShards(t)
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{low.address()}})
	defer c.Close()
	write := func() {
		for i := range 300 {
			must(t, c.RPush(t.Context(), fmt.Sprint("list:", i), i).Err())
		}
	}
	write()
	w := newWorld(t, replica.address(), 1, 3)
	w.run("--dry-run", 0, low.address(), high.address())
	w.start()
	both := func(high *source) {
		w.reached(low.Client, "{b}reached")
		w.reached(high.Client, "{a}reached")
		checkEqual(t, w.address(), low, high)
	}
	write()
	do(t, high.Client, "SET {a}1 v|RENAME {a}1 {a}2")
	do(t, low.Client, "FLUSHALL")
	both(high)
	must(t, connect(t, w.address(), 0).ClusterInfo(t.Context()).Err())

	write()
	w.importer.Kill()
	do(t, low.Client, "FLUSHALL")
	for range 100 { // more than the backlog holds
		do(t, low.Client, "SET {b}more "+strings.Repeat("y", 20_000))
	}
	w.start()
	w.says(low.address() + " can't continue")
	both(high)

	replica.awaitReplicated(t, high)
	high.Kill()
	do(t, replica.Client, "CLUSTER FAILOVER TAKEOVER")
	testkit.Await(t, "the new master", func() error { return replica.Incr(t.Context(), "{a}reached").Err() })
	both(replica)
	w.cutOver()
	checkEqual(t, w.address(), low, replica)
	for key, s := range map[string]*source{"{b}": low, "{a}": replica} {
		if err := s.Set(t.Context(), key, 1, 0).Err(); !redis.HasErrorPrefix(err, "NOREPLICAS") {
			t.Errorf("a write of %s gives %v", key, err)
		}
	}
}

func TestSlotMigrationStops(t *testing.T) {
	t.Parallel()
	low, high, _ := startShards(t)
	w := newWorld(t, low.address(), 1, 2)
	w.start()
	w.reached(low.Client, "{b}reached")
	// Valkey sends this to its replicas first, and gives up because the importer acknowledges nothing.
	err := high.Do(t.Context(), "CLUSTER", "SETSLOT", 3300, "IMPORTING", id(t, low)).Err()
	if !redis.HasErrorPrefix(err, "NOREPLICAS") {
		must(t, err)
	}
	w.stops("can't follow a migration of slots")
	w.run("--cutover", 3, "migration of slots")
}

func TestSingleRedisIsReplacedByNoCluster(t *testing.T) {
	t.Parallel()
	s := startSource(t)
	w := newWorld(t, s.address(), 1, 1)
	w.start()
	w.reached(s.Client, "reached")
	w.cutOver()
	got, want := connect(t, w.address(), 0).ClusterInfo(t.Context()), s.ClusterInfo(t.Context())
	if got.String() != want.String() {
		t.Errorf("got %v, want %v", got, want)
	}
}
