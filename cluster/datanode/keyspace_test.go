package datanode

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestInfoKeyspace checks that every node counts all keys of each database, whichever replicas it
// has, and also when partitions have no leader.
func TestInfoKeyspace(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3, 2, 0)
		ctx := t.Context()
		must(t, c.database(2).Set(ctx, "k", 1, 0).Err())
		time.Sleep(time.Second) // until each node knows the new database's leaders
		var clients []*redis.Client
		for i, n := range c.nodes {
			client := c.connect(redis.Options{Addr: n.bound})
			clients = append(clients, client)
			p := client.Pipeline()
			for j := range 20 {
				p.Set(ctx, strconv.Itoa(20*i+j), 1, time.Duration(j%2)*time.Hour)
			}
			info, size := p.Info(ctx, "keyspace"), p.DBSize(ctx)
			_, err := p.Exec(ctx)
			must(t, err)
			want := fmt.Sprintf("db0:keys=%d,expires=%d,avg_ttl=3600000\r\ndb2:keys=1,expires=0,", 20*(i+1), 10*(i+1))
			if !strings.Contains(info.Val(), want) || size.Val() != int64(20*(i+1)) {
				t.Errorf("node %d: DBSIZE is %d and INFO has %q, want %q", i, size.Val(), info.Val(), want)
			}
		}
		time.Sleep(time.Second)
		c.nodes[2].end(t) // two of the partitions lose their quorum
		time.Sleep(5 * time.Second)
		for i, client := range clients[:2] {
			began := time.Now()
			info := client.Info(ctx, "keyspace").Val()
			if took := time.Since(began); !strings.Contains(info, "db0:keys=60,expires=30,") || took > time.Second {
				t.Errorf("node %d without leaders: %q after %v", i, info, took)
			}
		}
	})
}
