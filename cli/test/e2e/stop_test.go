package e2e

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/robustness"
)

// anyNode returns a client with an application's defaults that connects to any node that accepts it, as
// behind a load balancer.
func anyNode(t *testing.T, c *processes.Cluster, first int) *redis.Client {
	client := redis.NewClient(&redis.Options{ReadTimeout: testkit.Patience, Dialer: c.AnyNode(first)})
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// count increments a counter alone and in transactions until done is closed, and checks each answer.
func count(t *testing.T, client *redis.Client, key string, done <-chan struct{}, reached *atomic.Int64) {
	for n := int64(1); ; n += 2 {
		select {
		case <-done:
			return
		default:
		}
		got, err := client.Incr(t.Context(), key).Result()
		if err == nil && got == n {
			got, err = incrInTransaction(t, client, key, n+1)
			got--
		}
		if err != nil || got != n {
			t.Errorf("%s after %d: %d, %v", key, n, got, err)
			return
		}
		reached.Store(n)
	}
}

// incrInTransaction increments a counter and sets its copy. If the connection ends, it sends the transaction
// again, which go-redis does only for other commands. The counter shows if the first one was run, too.
func incrInTransaction(t *testing.T, client *redis.Client, key string, want int64) (got int64, err error) {
	for range 1 + client.Options().MaxRetries {
		var incr *redis.IntCmd
		_, err = client.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
			incr = p.Incr(t.Context(), key)
			p.Set(t.Context(), "{"+key+"}:copy", want, 0)
			return nil
		})
		if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
			return incr.Val(), err
		}
		t.Logf("%s: the transaction is sent again after: %v", key, err)
	}
	return 0, err
}

// TestPlannedStops stops and restarts each node in turn. No client that connects again gets an error, no
// write is lost or done twice, and a reader of the changes goes on.
func TestPlannedStops(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 3, Partitions: 1, Replicas: 3})
	tail, err := robustness.StartTail(c.CDC, c.GRPCAddrs(), "default", 0)
	must(t, "tail", err)
	t.Cleanup(func() { _, _ = tail.Stop() })
	var clients sync.WaitGroup
	done, reached := make(chan struct{}), make([]atomic.Int64, 3)
	stop := sync.OnceFunc(func() { close(done) })
	defer clients.Wait()
	defer stop()
	for i := range reached {
		client := anyNode(t, c, i)
		clients.Go(func() { count(t, client, fmt.Sprint("counter", i), done, &reached[i]) })
	}
	goOn := func(when string) {
		t.Helper()
		for i := range reached {
			from := reached[i].Load()
			testkit.Await(t, fmt.Sprintf("client %d goes on %s", i, when), func() error {
				if !t.Failed() && reached[i].Load() < from+10 {
					return errors.New("it doesn't")
				}
				return nil
			})
		}
	}
	for _, n := range c.Nodes {
		goOn("before " + n.Name + " stops")
		must(t, "stop", n.Stop(bounded(t)))
		goOn("without " + n.Name)
		must(t, "start", n.Start())
		must(t, "health", n.Healthy(bounded(t)))
	}
	stop()
	clients.Wait()
	last := plain(t, c.Nodes[0].Bound("default"))
	must(t, "SET", last.Set(t.Context(), "marker:last", "v", 0).Err())
	if _, err := tail.Await(bounded(t), "marker:last", "v"); err != nil {
		t.Fatal(err)
	}
	_, err = tail.Stop()
	must(t, "the feed", err)
}
