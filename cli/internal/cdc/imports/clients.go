package imports

import (
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cli/internal/cdc/imports/compare"
)

// targetClients has a client for each database of the namespace. Any goroutine may call get.
type targetClients struct {
	o       *Options
	mu      sync.Mutex
	clients [database.Count]*redis.Client
}

func (t *targetClients) get(ctx context.Context, number int) (c *redis.Client, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.clients[number] != nil {
		return t.clients[number], nil
	}
	if c, err = t.o.Cluster.Redis(ctx, database.Name(t.o.Namespace, number), t.o.Password); err != nil {
		return nil, err
	}
	defer c.Close()
	// All shards share the connections, so a page may wait long for one.
	o := c.Options()
	t.clients[number] = redis.NewClient(&redis.Options{
		Addr: o.Addr, Username: o.Username, Password: o.Password, Dialer: o.Dialer, Protocol: 2, DisableIdentity: true,
		PoolSize: compare.Connections, PoolTimeout: time.Hour, ReadTimeout: o.ReadTimeout, ContextTimeoutEnabled: true,
		MaintNotificationsConfig: o.MaintNotificationsConfig,
	})
	return t.clients[number], nil
}

func (t *targetClients) close() {
	for _, c := range t.clients {
		if c != nil {
			_ = c.Close()
		}
	}
}
