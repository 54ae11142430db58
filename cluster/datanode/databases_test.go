package datanode

import (
	"context"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/test/conformance"
	"github.com/zankv/zankv/cluster/auth/password"
	"github.com/zankv/zankv/cluster/meta"
	metaadmin "github.com/zankv/zankv/cluster/meta/admin"
)

// TestDatabasesLikeRedis compares two clients of different nodes that select databases with those of Redis.
//
//zankv:test system
func TestDatabasesLikeRedis(t *testing.T) {
	t.Parallel()
	// Redis runs outside the bubble. The bubble's clock stands still while the test waits for its answer.
	addr := conformance.StartRedis(t)
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 2, 2, 0)
		next := 0
		ours := func() *conformance.Conn {
			next++
			conn, err := c.dial(t.Context(), c.nodes[next%2].bound)
			must(t, err)
			return conformance.Over(t, conn)
		}
		conformance.RunDatabases(t, ours, func() *conformance.Conn { return conformance.Dial(t, addr) }, testkit.Seed(t))
	})
}

// database returns a client that selects a database of the first node's namespace.
func (c *testCluster) database(number int, tune ...func(*redis.Options)) *redis.Client {
	o := redis.Options{Addr: c.nodes[0].bound, DB: number}
	for _, t := range tune {
		t(&o)
	}
	return c.connect(o)
}

// TestDatabases checks what clients and readers see of databases beyond their keys.
func TestDatabases(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		ctx := t.Context()
		zero, one := c.client(), c.database(1)
		must(t, one.Ping(ctx).Err())
		if c.store.View().Namespaces["default_db1"] != nil {
			t.Error("SELECT alone has created the database")
		}
		must(t, zero.ConfigSet(ctx, "notify-keyspace-events", "KEA").Err())
		events, messages := zero.PSubscribe(ctx, "__key*"), zero.Subscribe(ctx, "news")
		defer events.Close()
		defer messages.Close()
		for _, sub := range []*redis.PubSub{events, messages} {
			_, err := sub.Receive(ctx)
			must(t, err)
		}
		must(t, zero.Set(ctx, "k", "zero", 0).Err())
		must(t, one.Set(ctx, "k", "one", 0).Err())
		must(t, one.Publish(ctx, "news", "hello").Err())
		for _, want := range []string{"__keyspace@0__:k set", "__keyevent@0__:set k", "__keyspace@1__:k set", "__keyevent@1__:set k"} {
			m, err := events.ReceiveMessage(ctx)
			must(t, err)
			if got := m.Channel + " " + m.Payload; got != want {
				t.Errorf("notified of %q, want %q", got, want)
			}
		}
		if m, err := messages.ReceiveMessage(ctx); err != nil || m.Payload != "hello" {
			t.Errorf("a message from another database: %v, %v", m, err)
		}
		testkit.Eventually(t, "INFO shows both databases", func() bool {
			info := zero.Info(ctx, "keyspace").Val()
			return strings.Contains(info, "db0:keys=1,") && strings.Contains(info, "db1:keys=1,")
		})
		if list := one.ClientInfo(ctx).Val(); list == nil || list.DB != 1 {
			t.Errorf("CLIENT INFO: %+v", list)
		}
		in, err := feed.Open(ctx, feed.Config{Nodes: c.addresses(), Dial: c.dialOptions(), Namespace: "default_db1"})
		must(t, err)
		defer in.Close()
		for {
			item, err := in.Next()
			must(t, err)
			if item.Event != nil {
				if got := string(item.Event.Mutations[0].Value); got != "one" {
					t.Errorf("the feed of database 1 begins with %q", got)
				}
				break
			}
		}
		for _, line := range []struct{ command, want string }{
			{"copy k l db 1", ""}, {"copy k l db 0", "ERR Copying to another database is not allowed in cluster mode"}, {"move k 0", "ERR MOVE is not allowed in cluster mode"},
			{"swapdb 0 1", "ERR SWAPDB is not allowed in cluster mode"}, {"select 16", "ERR DB index is out of range"},
		} {
			var args []any
			for _, word := range strings.Fields(line.command) {
				args = append(args, word)
			}
			if err := one.Do(ctx, args...).Err(); err == nil && line.want != "" || err != nil && err.Error() != line.want {
				t.Errorf("%s: %v, want %q", line.command, err, line.want)
			}
		}
		_, err = one.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Do(ctx, "select", 0).Err() })
		if err == nil || !strings.HasPrefix(err.Error(), "EXECABORT") {
			t.Errorf("SELECT inside MULTI: %v", err)
		}
	})
}

// TestDatabasesShareSettings checks that a database has the password of its namespace, also after a change, and
// that an unrelated namespace with the name of a database stays out of reach.
func TestDatabasesShareSettings(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		must(t, c.database(1).Set(ctx, "k", "v", 0).Err())
		_, err := metaadmin.Update(ctx, c.store, "default", func(ns *meta.Namespace) error { ns.Password = "secret"; return nil })
		must(t, err)
		if got := c.store.View().Namespaces["default_db1"].Password; !password.Matches(got, []byte("secret")) {
			t.Errorf("the database has the password %q", got)
		}
		testkit.Eventually(t, "the password is needed", func() bool {
			return strings.HasPrefix(ask(t, c.nodes[0], "GET", "default_db1:t:k"), "-NOAUTH")
		})
		if err := c.database(1).Get(ctx, "k").Err(); err == nil || !strings.HasPrefix(err.Error(), "NOAUTH") {
			t.Errorf("without the password: %v", err)
		}
		if got, err := c.database(1, func(o *redis.Options) { o.Password = "secret" }).Get(ctx, "k").Result(); got != "v" {
			t.Errorf("with the password: %q, %v", got, err)
		}

		other := meta.DefaultNamespace()
		other.Name, other.Partitions, other.Replicas = "default_db2", 1, 1
		_, err = metaadmin.CreateNamespace(ctx, c.store, metaadmin.CreateOptions{Namespace: other})
		must(t, err)
		must(t, metaadmin.WaitReady(ctx, c.store, other.Name))
		err = c.database(2, func(o *redis.Options) { o.Password = "secret" }).Get(ctx, "k").Err()
		if err == nil || !strings.Contains(err.Error(), "database 2 can't be used") {
			t.Errorf("another namespace as database 2: %v", err)
		}
	})
}
