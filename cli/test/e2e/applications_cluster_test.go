package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/hibiken/asynq"

	"github.com/zankv/zankv/cli/test/processes"
)

// TestApplicationsInClusterMode moves all leaders while the applications keep their connections and scripts. With one
// partition, two nodes are listed as replicas. With three, all are masters.
func TestApplicationsInClusterMode(t *testing.T) {
	home := installedClients(t)
	applications := []application{
		{"python/cluster_mode.py", "PYTHONPATH=" + filepath.Join(home, "python"), []string{"python3"}},
		{"node/cluster_mode.js", "NODE_PATH=" + filepath.Join(home, "node", "node_modules"), []string{"node"}},
		{"java/ClusterMode.java", "CLASSPATH=", processes.JavaLine(home)},
	}
	if processes.HasRubyAndPHP() {
		applications = append(applications, application{"php/cluster_mode.php", "", []string{"php"}})
	}
	for _, partitions := range []int{1, 3} {
		t.Run(fmt.Sprint("partitions=", partitions), func(t *testing.T) {
			t.Parallel()
			c := &sdkCluster{Cluster: ownCluster(t, processes.Options{
				Nodes: 3, Partitions: partitions, Replicas: 3, Drivers: 1, Configure: steadyLeaders,
			})}
			c.lookup = c.Drivers[0].Address
			move := func() {
				first := c.leaders(t, c.Namespace)[0].Number + 1
				for p := range partitions {
					c.lead(t, c.Namespace, c.Nodes[(first+p)%len(c.Nodes)], p)
				}
			}
			move()
			mover := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { move() }))
			defer mover.Close()
			addr := c.Nodes[0].Cluster(c.Namespace)
			for _, a := range applications {
				t.Run(a.program, func(t *testing.T) { a.run(t, addr, "MOVE_LEADERS="+mover.URL) })
			}
			asynqTasks(t, asynq.RedisClusterClientOpt{Addrs: []string{addr}}, move)
			rueidisCache(t, c.Nodes[0].Bound(c.Namespace), move) // it finds the cluster ports by itself
		})
	}
}
