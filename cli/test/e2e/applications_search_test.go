package e2e

import (
	"fmt"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestSearchLibraries runs the libraries that use secondary indexes, as they come. Each empties the
// database, so they take turns, and don't share the cluster of TestApplications.
func TestSearchLibraries(t *testing.T) {
	home := installedClients(t)
	python := "PYTHONPATH=" + filepath.Join(home, "python")
	node := "NODE_PATH=" + filepath.Join(home, "node", "node_modules")
	for _, shape := range []struct{ nodes, partitions int }{{1, 1}, {3, 4}} {
		t.Run(fmt.Sprint(shape.partitions, " partitions"), func(t *testing.T) {
			t.Parallel()
			addr := startLocal(t, dataDir(t), shape.nodes, shape.partitions).Addr(processes.NamespacePort, 0)
			for _, protocol := range []int{2, 3} {
				for _, program := range []string{"python/om_models.py", "python/redis_search.py"} {
					t.Run(fmt.Sprint(program, " RESP", protocol), func(t *testing.T) {
						application{program, python, []string{"python3"}}.run(t, addr, fmt.Sprint("PROTOCOL=", protocol))
					})
				}
				t.Run(fmt.Sprint("go-redis RESP", protocol), func(t *testing.T) { goRedisSearch(t, addr, protocol) })
			}
			t.Run("node/om_models.js", func(t *testing.T) { // its client speaks only RESP2
				application{"node/om_models.js", node, []string{"node"}}.run(t, addr)
			})
		})
	}
}

func goRedisSearch(t *testing.T, addr string, protocol int) {
	ctx := bounded(t)
	c := redis.NewClient(&redis.Options{Addr: addr, Protocol: protocol, ReadTimeout: testkit.Patience})
	defer c.Close()
	must(t, "FLUSHDB", c.FlushDB(ctx).Err())
	must(t, "FT.CREATE", c.FTCreate(ctx, "cars", &redis.FTCreateOptions{OnHash: true, Prefix: []any{"car:"}},
		&redis.FieldSchema{FieldName: "color", FieldType: redis.SearchFieldTypeTag},
		&redis.FieldSchema{FieldName: "seats", FieldType: redis.SearchFieldTypeNumeric, Sortable: true}).Err())
	for i, color := range []string{"red", "blue", "red", "red", "red"} {
		must(t, "HSET", c.HSet(ctx, fmt.Sprint("car:", i), "color", color, "seats", i+2).Err())
	}
	must(t, "HSET", c.HSet(ctx, "car:bus", "seats", "many").Err())

	found, err := c.FTSearchWithArgs(ctx, "cars", "@color:{$color} @seats:[-inf (6]", &redis.FTSearchOptions{
		Params: map[string]any{"color": "red"}, SortBy: []redis.FTSearchSortBy{{FieldName: "seats", Desc: true}},
		Return: []redis.FTSearchReturn{{FieldName: "seats"}}, LimitOffset: 1, Limit: 1,
	}).Result()
	want := []redis.Document{{ID: "car:2", Fields: map[string]string{"seats": "4"}}}
	if err != nil || found.Total != 3 || !reflect.DeepEqual(found.Docs, want) {
		t.Errorf("FT.SEARCH: %+v, %v; want 3 and %+v", found, err, want)
	}
	info, err := c.FTInfo(ctx, "cars").Result()
	if err != nil || info.NumDocs != 6 || info.HashIndexingFailures != 1 || info.PercentIndexed != 1 ||
		info.IndexDefinition.KeyType != "HASH" || len(info.Attributes) != 2 || !info.Attributes[1].Sortable {
		t.Errorf("FT.INFO: %+v, %v", info, err)
	}
	must(t, "FT.DROPINDEX", c.FTDropIndexWithArgs(ctx, "cars", &redis.FTDropIndexOptions{DeleteDocs: true}).Err())
	if names, err := c.FT_List(ctx).Result(); err != nil || len(names) != 0 || c.Exists(ctx, "car:0").Val() != 0 {
		t.Errorf("FT._LIST after FT.DROPINDEX with DD: %q, %v; want neither indexes nor keys", names, err)
	}
}
