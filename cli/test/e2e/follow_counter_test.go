package e2e

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
)

// counter is an application that increments the keys count:1, count:2 and so on, each once. It has the user shop,
// and otherwise go-redis's defaults. cli/test/sentinel runs the other libraries.
type counter struct {
	stop func()
	mu   sync.Mutex
	keys []string // those that were acknowledged
}

func startCounter(t *testing.T, sentinels []string) *counter {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "default", SentinelAddrs: sentinels, Username: "shop", Password: "secret",
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	c := &counter{stop: func() { cancel(); running.Wait() }}
	t.Cleanup(c.stop)
	running.Go(func() {
		defer client.Close()
		for n := 1; wait.For(ctx, 10*time.Millisecond) == nil; n++ {
			if key := fmt.Sprint("count:", n); client.Incr(t.Context(), key).Err() == nil {
				c.mu.Lock()
				c.keys = append(c.keys, key)
				c.mu.Unlock()
			}
		}
	})
	return c
}

func (c *counter) acknowledged() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keys
}

// across runs an event, and waits until the application has written again. It returns the keys that were
// acknowledged meanwhile.
func (c *counter) across(t *testing.T, what string, event func()) []string {
	t.Helper()
	before := len(c.acknowledged())
	event()
	after := len(c.acknowledged())
	testkit.Await(t, "writes after "+what, func() error {
		if written := len(c.acknowledged()) - after; written < 10 {
			return fmt.Errorf("%d keys are written", written)
		}
		return nil
	})
	return c.acknowledged()[before:]
}
