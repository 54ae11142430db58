package e2e

import (
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestClientsLogInAsUsers manages users with go-redis and redis-py, which parse the replies, and logs in with
// them and with redis-cli.
func TestClientsLogInAsUsers(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	namespace(t, c, nsUsers, "--partitions", "2", "--replicas", "3")
	own := plain(t, c.Nodes[0].Bound(nsUsers))
	must(t, "ACL SETUSER", own.ACLSetUser(bounded(t), "ann", "on", ">secret", "~*", "+@all").Err())
	must(t, "ACL SETUSER", own.ACLSetUser(bounded(t), "default", "off").Err())

	for _, protocol := range []int{2, 3} {
		client := redis.NewUniversalClient(&redis.UniversalOptions{
			Addrs: []string{c.Nodes[1].Cluster(nsUsers)}, IsClusterMode: true, Protocol: protocol,
			Username: "ann", Password: "secret", ReadTimeout: testkit.Patience,
		})
		must(t, "SET", client.Set(bounded(t), "k", "v", 0).Err())
		must(t, "close", client.Close())
	}
	bound := c.Nodes[2].Bound(nsUsers)
	out := succeeds(t, "env", "REDISCLI_AUTH=secret", "redis-cli", "-p", port(bound), "--user", "ann", "get", "k")
	if out != "v\n" {
		t.Errorf("redis-cli --user: %q", out)
	}
	libraries := "PYTHONPATH=" + filepath.Join(installedClients(t), "python")
	succeeds(t, "env", libraries, "python3", filepath.Join("testdata", "clients", "python", "users.py"), bound)

	ann := redis.NewClient(&redis.Options{Addr: bound, Username: "ann", Password: "secret", ReadTimeout: testkit.Patience})
	defer ann.Close()
	entries, err := ann.ACLLog(bounded(t), 1).Result()
	if err != nil || len(entries) != 1 || entries[0].Username != "bob" || entries[0].ClientInfo.User != "default" {
		t.Errorf("ACL LOG: %+v, %v", entries, err)
	}
}
