package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

func TestScriptKillFromEachNode(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 2, Partitions: 1, Replicas: 1,
		Configure: func(_ int, c *config.Config) { c.MaxScriptSeconds = 60 }})
	ctx, loop := bounded(t), redis.NewScript("redis.call('SET', 'k', 1) while true do pcall(redis.call, 'GET', 'k') end")
	for i, n := range c.Nodes {
		client, ended := plain(t, n.Bound(c.Namespace)), make(chan error, 1)
		go func() { ended <- loop.Eval(ctx, client, nil).Err() }()
		testkit.Await(t, "a finding with the script", func() error {
			said, _ := processes.Output(ctx, built.CDC, "doctor", "--nodes", n.GRPC())
			if !strings.Contains(said, loop.Hash()) {
				return fmt.Errorf("doctor says %s", said)
			}
			return nil
		})
		testkit.Await(t, "SCRIPT KILL", func() error { return client.ScriptKill(ctx).Err() })
		if err := <-ended; !strings.Contains(fmt.Sprint(err), "SCRIPT KILL") || client.Exists(ctx, "k").Val() != 0 {
			t.Errorf("node %d: the script has ended with %v, or has left its key", i, err)
		}
		if err := client.ScriptKill(ctx).Err(); !redis.HasErrorPrefix(err, "NOTBUSY") {
			t.Errorf("node %d: a further SCRIPT KILL gives %v", i, err)
		}
	}
}
