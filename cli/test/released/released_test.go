package released

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/offline"
	"github.com/zankv/zankv/cluster/local"
)

// TestReleasedDataOpens starts a cluster on each released folder and compares every key. Then it
// starts the cluster again, which opens the files that this version has written.
func TestReleasedDataOpens(t *testing.T) {
	samples, err := filepath.Glob("testdata/*.tar.zst")
	if err != nil || len(samples) == 0 {
		t.Fatalf("samples: %q, %v", samples, err)
	}
	for _, sample := range samples {
		commit := strings.TrimSuffix(filepath.Base(sample), ".tar.zst")
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			must(t, unpack(sample, dir))
			if full, ok := fullSamples[commit]; ok {
				testFullSample(t, dir, full)
			} else {
				testKeysSample(t, dir)
			}
		})
	}
}

// testKeysSample tests a sample that has data folders and lists of their keys.
func testKeysSample(t *testing.T, dir string) {
	clusters, err := filepath.Glob(filepath.Join(dir, "*", "node0"))
	if err != nil || len(clusters) == 0 {
		t.Fatalf("clusters %q, %v", clusters, err)
	}
	for _, node := range clusters {
		cluster := filepath.Base(filepath.Dir(node))
		t.Run(cluster, func(t *testing.T) {
			t.Parallel()
			want, err := contents(filepath.Join(dir, cluster+".json"))
			must(t, err)
			inspect(t, node, len(want))
			for range 2 {
				withCluster(t, filepath.Join(dir, cluster), cluster, func(node local.Addresses) {
					compare(t, node, want)
				})
			}
		})
	}
}

// inspect counts the keys as zankv inspect does, and checks that every event in the log can be read.
func inspect(t *testing.T, dir string, want int) {
	t.Helper()
	f, err := offline.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	partitions, err := f.Partitions()
	if err != nil {
		t.Fatal(err)
	}
	log, lost, err := f.Log()
	if err != nil || lost != nil {
		t.Fatal(err, lost)
	}
	keys := int64(0)
	for _, p := range partitions {
		s, err := f.OpenStore(p)
		if err != nil {
			t.Fatal(err)
		}
		keys += s.State().Keys
		events, err := f.Events(log.Group(p.Group), p, s, 0)
		var last event.Chain
		for err == nil {
			var st *event.Stamp
			if st, _, err = events.Next(); err == nil {
				last = st.Chain
			}
		}
		events.Close()
		if !errors.Is(err, io.EOF) || last != s.State().Chain {
			t.Errorf("%s: the log ends with %v and chain %s, the store has %s", p, err, last, s.State().Chain)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
	if int(keys) != want {
		t.Errorf("%d keys, want %d", keys, want)
	}
}

// withCluster calls use while a cluster of one node runs on dir.
func withCluster(t *testing.T, dir, cluster string, use func(local.Addresses)) {
	t.Helper()
	c, err := local.Start(t.Context(), local.Options{
		ClusterID: cluster, DataDir: dir, Nodes: 1, Replicas: 1, Partitions: 1, FreePorts: true, Logger: slog.New(slog.DiscardHandler),
	})
	must(t, err)
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	use(c.Addresses()[0])
}

// connect returns a client of a database.
func connect(t *testing.T, node local.Addresses, database, protocol int) *redis.Client {
	t.Helper()
	client := redis.NewClient(&redis.Options{
		Addr: node.Redis, Username: local.Namespace, Password: "none", DB: database, Protocol: protocol,
		DisableIdentity: true, ReadTimeout: testkit.Patience,
	})
	t.Cleanup(func() { client.Close() })
	return client
}

func compare(t *testing.T, node local.Addresses, want map[string]key) {
	t.Helper()
	client := connect(t, node, 0, 3)
	if size, err := client.DBSize(t.Context()).Result(); err != nil || int(size) != len(want) {
		t.Errorf("DBSIZE: %d, %v; want %d", size, err, len(want))
	}
	for name, want := range want {
		if got, err := read(t.Context(), client, name); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %.200q, %v; want %.200q", name, fmt.Sprint(got), err, fmt.Sprint(want))
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// key is a key in a sample's JSON.
type key struct {
	Type     string `json:"type"`
	ExpireAt int64  `json:"expire_at"`
	Value    any    `json:"value"` // string; map[string]string for a hash; []string for other types: a sorted set's members are each followed by their score, a stream is as its function says
}

func read(ctx context.Context, c *redis.Client, name string) (k key, err error) {
	kind, err := c.Type(ctx, name).Result()
	if err != nil {
		return k, err
	}
	expireAt, err := c.Do(ctx, "EXPIRETIME", name).Int64()
	k = key{Type: kind, ExpireAt: expireAt}
	if err != nil {
		return k, err
	}
	switch kind {
	case "string":
		k.Value, err = c.Get(ctx, name).Result()
	case "hash":
		k.Value, err = c.HGetAll(ctx, name).Result()
	case "list":
		k.Value, err = c.LRange(ctx, name, 0, -1).Result()
	case "set":
		var members []string
		members, err = c.SMembers(ctx, name).Result()
		slices.Sort(members)
		k.Value = members
	case "zset":
		var pairs []string
		var members []redis.Z
		members, err = c.ZRangeWithScores(ctx, name, 0, -1).Result()
		for _, m := range members {
			pairs = append(pairs, m.Member.(string), strconv.FormatFloat(m.Score, 'f', -1, 64))
		}
		k.Value = pairs
	case "stream":
		k.Value, err = stream(ctx, c, name)
	}
	return k, err
}

// stream returns the entries of a stream and its consumer groups with all that is pending, as text.
func stream(ctx context.Context, c *redis.Client, name string) ([]string, error) {
	var content []string
	entries, err := c.Do(ctx, "XRANGE", name, "-", "+").Slice()
	for _, entry := range entries {
		content = append(content, fmt.Sprint(entry))
	}
	if err != nil {
		return nil, err
	}
	groups, err := c.Do(ctx, "XINFO", "STREAM", name, "FULL", "COUNT", "0").Result()
	if err != nil {
		return nil, err
	}
	for field, value := range groups.(map[any]any) {
		if field != "entries" && !strings.HasPrefix(field.(string), "radix-tree") {
			content = append(content, fmt.Sprintf("%v: %v", field, value))
		}
	}
	slices.Sort(content)
	return content, nil
}

func contents(path string) (map[string]key, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	read := map[string]key{}
	if err := json.Unmarshal(data, &read); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	keys := map[string]key{}
	for name, k := range read {
		switch value := k.Value.(type) {
		case string:
			k.Value = text(value)
		case map[string]any:
			hash := map[string]string{}
			for field, v := range value {
				hash[text(field)] = text(v.(string))
			}
			k.Value = hash
		case []any:
			var items []string
			for _, v := range value {
				items = append(items, text(v.(string)))
			}
			k.Value = items
		}
		keys[text(name)] = k
	}
	return keys, nil
}

// text converts each character to the byte that it stands for.
func text(s string) string {
	b := make([]byte, 0, len(s))
	for _, c := range s {
		b = append(b, byte(c))
	}
	return string(b)
}
