package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// switchClients is the number of clients that write during a switch.
	switchClients = 8
	// switchKeys is the number of keys of each client. Their hashes spread them over all partitions.
	switchKeys = 1000
	// writesAfterSwitch is the number of writes of each client after the command has ended. They reveal a
	// partition that opens late.
	writesAfterSwitch = 100
)

// switchWriters are the clients that write during a switch.
type switchWriters struct {
	from, to redis.Options
	rest     time.Duration // before each attempt to write
	expiry   time.Duration // of every fourth key; 0 for none
}

// during calls switchOver while the clients write. It returns the longest time between two
// acknowledged writes of one client, and the duration of the call.
func (w switchWriters) during(ctx context.Context, switchOver func() error) (pause, took time.Duration, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	pauses, failed := make([]time.Duration, switchClients), make([]error, switchClients)
	switched := make(chan struct{})
	var all sync.WaitGroup
	for i := range pauses {
		all.Go(func() { pauses[i], failed[i] = w.write(ctx, i, switched) })
	}
	began := time.Now()
	if err := switchOver(); err != nil {
		stop()
		all.Wait()
		return 0, 0, err
	}
	took = time.Since(began)
	close(switched)
	all.Wait()
	return slices.Max(pauses), took, errors.Join(failed...)
}

// write offers each write to the clusters in turn until one accepts it. It returns the longest time
// between two successes. In the end the new primary must have every acknowledged value that doesn't
// expire.
func (w switchWriters) write(ctx context.Context, number int, switched <-chan struct{}) (time.Duration, error) {
	var clients [2]*redis.Client
	for i, options := range []redis.Options{w.from, w.to} {
		options.MaxRetries = -1
		clients[i] = redis.NewClient(&options)
		defer clients[i].Close()
	}
	last, longest, at := time.Now(), time.Duration(0), 0
	acknowledged := map[string]string{}
	for n, left := 0, writesAfterSwitch; left > 0; {
		if w.rest > 0 {
			_ = wait.For(ctx, w.rest) // Set reports ctx's end
		}
		key, value := fmt.Sprintf("switching:%d:%d", number, n%switchKeys), fmt.Sprintf("%d %s", n, value)
		var expiry time.Duration
		if n%4 == 0 {
			expiry = w.expiry
		}
		if err := clients[at].Set(ctx, key, value, expiry).Err(); err != nil {
			if !strings.Contains(err.Error(), "only allowing syncer write") {
				return 0, err
			}
			at = 1 - at
			continue
		}
		longest, last = max(longest, time.Since(last)), time.Now()
		if n++; expiry == 0 {
			acknowledged[key] = value
		}
		select {
		case <-switched:
			left--
		default:
		}
	}
	if at == 0 {
		return 0, errors.New("the old primary takes writes after the switch")
	}
	return longest, holds(ctx, clients[1], acknowledged)
}

// holds checks that a cluster has these values.
func holds(ctx context.Context, client *redis.Client, values map[string]string) error {
	keys := slices.Collect(maps.Keys(values))
	got, err := client.MGet(ctx, keys...).Result()
	if err != nil {
		return err
	}
	for i, key := range keys {
		if got[i] != values[key] {
			return fmt.Errorf("%s is %.20q after the switch, and %.20q was acknowledged", key, got[i], values[key])
		}
	}
	return nil
}
