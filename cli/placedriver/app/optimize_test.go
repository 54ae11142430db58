package app

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/program"
)

// TestOptimize runs ctl optimize on two nodes with RocksDB.
func TestOptimize(t *testing.T) {
	c := startLocal(t, 2)
	t.Setenv("ZANKV_DRIVERS", c.DriverAddress())
	client := redis.NewClient(&redis.Options{Addr: c.Addresses()[0].Namespace, ReadTimeout: testkit.Patience})
	defer client.Close()
	do := func(args ...any) any {
		t.Helper()
		reply, err := client.Do(t.Context(), args...).Result()
		if err != nil {
			t.Fatalf("%v: %v", args[0], err)
		}
		return reply
	}
	optimize := func(options string) (results []optimized) {
		t.Helper()
		code, stdout, stderr := run(t, "placedriver ctl optimize --json "+options)
		if err := json.Unmarshal([]byte(stdout), &results); err != nil || code != 0 || len(results) != 2 {
			t.Fatalf("%s: exit %d, %v\n%s%s", options, code, err, stdout, stderr)
		}
		return results
	}
	const keys, size = 40, 25_000
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, size)
	for i := range keys {
		_, _ = random.Read(value)
		do("SET", fmt.Sprint("logs:", i), value)
	}
	do("SET", "users:1", "kept")
	testkit.Eventually(t, "both nodes have the keys in their files", func() bool {
		r := optimize("")
		return min(r[0].Job.DiskAfter, r[1].Job.DiskAfter) > keys*size
	})
	for i := range keys {
		do("DEL", fmt.Sprint("logs:", i))
	}
	var results []optimized
	testkit.Eventually(t, "the space of the deleted keys is free on both nodes", func() bool {
		results = optimize("--namespace default --table logs")
		return max(results[0].Job.DiskAfter, results[1].Job.DiskAfter) < size
	})
	first, second := results[0].Job, results[1].Job
	ended := first.Started.Add(time.Duration(first.Seconds*float64(time.Second)) - time.Millisecond)
	if second.Started.Before(ended) || second.PartitionsDone != 2 || second.Scope != "a table of namespace default" {
		t.Errorf("want one job after the other: %+v, %+v", first, second)
	}
	if got := do("GET", "users:1"); got != "kept" {
		t.Errorf("users:1 is %v", got)
	}

	check := func(options string, want int, prints string) {
		t.Helper()
		code, stdout, stderr := run(t, "placedriver ctl optimize "+options)
		if code != want || !regexp.MustCompile(prints).MatchString(stdout+stderr) {
			t.Errorf("%s: exit %d, want %d, with %s\n%s%s", options, code, want, prints, stdout, stderr)
		}
	}
	check(fmt.Sprint("--node ", results[1].Node), 0,
		fmt.Sprintf(`^node %d: 2 partitions in .* before, .* after\n$`, results[1].Node))
	check("--namespace default --table ..", 0, `^(node \d+: 2 partitions .*\n){2}$`)
	check("--table logs", 2, `needs --namespace`)
	check("--namespace default --table a:b --table c", 2, `no node has optimised the tables \["c"\]`)
	check("--namespace default --table a:b", 2,
		fmt.Sprintf(`(?s)colon.*--node %d,%d`, results[0].Node, results[1].Node))
	check("--namespace nobody", 4, `no namespace`)
	check("--node 7", 4, `no data node "7"`)
	resp, err := http.Post("http://"+c.Addresses()[1].HTTP+"/kv/disable_optimize", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	check("", 6, `^[^\n]*switched off.*nothing was done`)
}

// TestOptimizeWithTrouble gives the command a node that is away, one of an earlier release, and a job
// that lasts until the command is interrupted.
func TestOptimizeWithTrouble(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var endless, stopped atomic.Bool
	serve := func(handler http.HandlerFunc) string {
		s := httptest.NewServer(handler)
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	node := serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && endless.Load() {
			interrupt()
			<-r.Context().Done()
			return
		}
		if r.Method == http.MethodDelete {
			stopped.Store(true)
		}
		fmt.Fprint(w, `{"enabled":true,"state":"done"}`)
	})
	nodes := []dataNode{
		{ID: 1, Replicas: 1}, {ID: 2, Replicas: 1, Live: true, Address: node},
		{ID: 3, Replicas: 1, Live: true, Address: serve(http.NotFound)},
	}
	t.Setenv("ZANKV_DRIVERS", serve(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"nodes": nodes}) // the command reports a failure
	}))
	check := func(options string, want int, prints string) {
		t.Helper()
		var out bytes.Buffer
		code := program.Run(ctx, New(nil, &out, &out), strings.Fields("placedriver ctl optimize "+options))
		if code != want || !regexp.MustCompile(prints).Match(out.Bytes()) {
			t.Errorf("%s: exit %d, want %d, with %s\n%s", options, code, want, prints, &out)
		}
	}
	check("", 1, `(?s)^[^\n]*node 3 answers .* 404.*nothing was done.*upgrade`)
	check("--node 1,2", 5, `(?s)^node 2: .*are down.*--node 1\n`)
	endless.Store(true)
	check("--node 2", 1, `(?s)interrupted.*--node 2\n`)
	if !stopped.Load() {
		t.Error("the interrupted command left its job running")
	}
}
