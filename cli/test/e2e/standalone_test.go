package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// TestNamespacesWithoutClusterPorts checks the default of the option standalone, with both commands that create
// namespaces. Only one node has a cluster port, and only for the namespace mixed.
func TestNamespacesWithoutClusterPorts(t *testing.T) {
	c := ownCluster(t, processes.Options{
		Nodes: 2, Partitions: 1, Replicas: 1, Drivers: 1, Further: []string{"mixed", "declined", "ctl", "ctl_declined"},
		Configure: func(node int, conf *config.Config) {
			steadyLeaders(node, conf)
			if conf.ClusterPorts = map[string]int{"mixed": conf.ClusterPorts["mixed"]}; node == 0 {
				conf.ClusterPorts = nil
			}
		},
	})
	namespace(t, c, "mixed", "--partitions", "1", "--replicas", "2")
	namespace(t, c, "declined", "--partitions", "1", "--replicas", "1", "--standalone=false")
	create := []string{"ctl", "namespace", "create", "--nodes", c.Nodes[0].GRPC(), "--replicas", "1", "--wait"}
	succeeds(t, built.Driver, append(create, "ctl")...)
	succeeds(t, built.Driver, append(create, "--standalone=false", "ctl_declined")...)
	for _, n := range c.Nodes {
		for _, name := range []string{"default", "ctl"} {
			awaitServed(t, n, name)
			wantSingleRedis(t, n.Bound(name), 0)
			wantSingleRedis(t, n.Bound(name), 2)
		}
		if shards, err := plain(t, n.Bound("mixed")).ClusterShards(bounded(t)).Result(); len(shards) == 0 {
			t.Errorf("%s has no slots for mixed: %v", n.Name, err)
		}
		// Without slots, go-redis's cluster client uses the address that it was given.
		for _, name := range []string{"declined", "ctl_declined"} {
			awaitServed(t, n, name)
			client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{n.Bound(name)}})
			defer client.Close()
			must(t, "a cluster client of "+name, client.Set(bounded(t), "k", "v", 0).Err())
		}
	}
}

func wantSingleRedis(t *testing.T, addr string, database int) {
	t.Helper()
	ctx := bounded(t)
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, SelectDB: database})
	must(t, "rueidis", err)
	defer client.Close()
	if client.Mode() != rueidis.ClientModeStandalone {
		t.Errorf("rueidis is in the mode %s", client.Mode())
	}
	must(t, "SET", client.Do(ctx, client.B().Set().Key("k").Value("v").Build()).Error())
	for line, want := range map[string]string{
		"CLUSTER SLOTS": "cluster support disabled", "CLUSTER INFO": "cluster support disabled",
		"CLUSTER KEYSLOT foo": "12182", "INFO cluster": "cluster_enabled:0", "HELLO 3": "mode:standalone",
	} {
		got := fmt.Sprint(client.Do(ctx, client.B().Arbitrary(strings.Fields(line)...).Build()).ToAny())
		if !strings.Contains(got, want) {
			t.Errorf("%s in database %d: got %q, want %q", line, database, got, want)
		}
	}
}
