package datanode

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/conformance"
)

// TestWritesAreSeenAsInRedis compares WATCH, client-side caching and notifications for all writes.
//
//zankv:test system norace
func TestWritesAreSeenAsInRedis(t *testing.T) {
	t.Parallel()
	c := onSockets(t).startCluster(1, 1, 1, 0, nil)
	ours, oracle := conformance.DialWatching(t, c.nodes[0].bound), conformance.DialWatching(t, conformance.StartRedis(t))
	conformance.RunNotifications(t, ours, oracle, testkit.Seed(t), 1)
}

// The bubble's clock stands still between commands, so each write finds the expired key before its removal.
func TestExpiredKeyIsAbsentForWatchers(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		n := inMemory(t).startCluster(1, 1, 1, 0, nil).nodes[0]
		writer, watcher := talk(t, n, n.bound), talk(t, n, n.bound)
		for write, changes := range map[string]bool{
			"DEL k": false, "EXPIRE k 100": false, "PERSIST k": false, "GETDEL k": false, "GETEX k PERSIST": false,
			"SET k w XX": false, "SET k w NX": true, "APPEND k w": true, "INCR k": true, "HSET k f v": true,
		} {
			writer.do("SET k v PXAT 1")
			watcher.do("WATCH k")
			if got := writer.do("DBSIZE"); got != "1" {
				t.Fatalf("before %s, the node stores %s keys", write, got)
			}
			writer.do(write)
			time.Sleep(time.Second) // the removal is no change either
			watcher.do("MULTI")
			watcher.do("ECHO done")
			if got := watcher.do("EXEC"); (got != "done") != changes {
				t.Errorf("after %s, EXEC returns %q", write, got)
			}
		}
	})
}
