package datanode

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/datanode/internal/admin"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/placedriver"
)

// startDriver runs a placement driver that moves nothing, and returns its address. s may be nil.
func (w *network) startDriver(store *memmeta.Store, s *stranger) string {
	l := w.listen()
	self := meta.Driver{ID: l.Addr().String(), BroadcastAddr: "127.0.0.1", HTTPPort: port(l)}
	if s != nil {
		l = strangersListener{l, s}
	}
	d := placedriver.New(placedriver.Options{
		Self: self, Meta: store, Drivers: store.Drivers(), Listener: l, Logger: slog.New(slog.DiscardHandler), Dial: w.dial,
	})
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- d.Run(ctx) }()
	w.t.Cleanup(func() {
		stop()
		must(w.t, <-done)
	})
	return self.ID
}

// fetch returns the status and the body of a GET, without white space outside of strings.
func fetch(t *testing.T, client *http.Client, address string) (int, string) {
	t.Helper()
	resp, err := client.Get("http://" + address)
	must(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	must(t, err)
	compact, err := json.Marshal(json.RawMessage(body))
	must(t, err)
	return resp.StatusCode, string(compact)
}

// shows checks the status of a GET, and that its answer has some texts and lacks those after a "!".
func shows(t *testing.T, client *http.Client, address string, status int, texts ...string) {
	t.Helper()
	got, body := fetch(t, client, address)
	for _, text := range texts {
		if text, lacks := strings.CutPrefix(text, "!"); got != status || strings.Contains(body, text) == lacks {
			t.Errorf("%s: %d %s\nwant %d, with %s: %t", address, got, body, status, text, !lacks)
		}
	}
}

// clusterTables is a placement driver's answer about tables.
type clusterTables struct {
	Complete bool
	Total    map[string]tablestats.Table
	Nodes    map[meta.NodeID]map[string]tablestats.Table
	tablestats.Report
}

func TestTableStats(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 2, 2, 0)
		driver, ctx := c.startDriver(c.store, nil), t.Context()
		client := c.client()
		c.fill(c.nodes[0], 0, 20)
		for _, key := range []string{"\xff\x00:1", "plain", "t"} {
			must(t, client.Set(ctx, key, "v", 0).Err())
		}
		must(t, client.Set(ctx, "t:brief", "v", time.Second).Err())
		must(t, c.database(1).HSet(ctx, "t:h", "f", strings.Repeat("v", 5000)).Err())
		time.Sleep(3 * time.Second) // until t:brief is removed
		query := func(path string) (answer clusterTables) {
			status, body := fetch(t, c.web, driver+"/querytable/stats"+path)
			if err := json.Unmarshal([]byte(body), &answer); err != nil || status != http.StatusOK {
				t.Fatalf("%s: %d %s: %v", path, status, body, err)
			}
			return answer
		}

		one, sum := query("/t?namespace=default"), int64(0)
		for _, n := range c.nodes {
			var here struct {
				Table     map[string]tablestats.Table `json:"table_stats"`
				Elsewhere []string
				tablestats.Report
			}
			askJSON(t, n, "GET", "/tablestats?table=t", 200, &here)
			sum += here.Table["default"].Keys
			named := len(here.Elsewhere)
			for _, ns := range here.Namespaces {
				named += len(ns.Partitions)
			}
			if named != 4 || here.Table["default"] != one.Nodes[n.id]["default"] {
				t.Errorf("node %d has %+v, and the driver says %+v", n.id, here, one.Nodes[n.id])
			}
		}
		if db := one.Total["default_db1"]; !one.Complete || sum != 20 || one.Total["default"].Keys != 20 ||
			one.Total["default"].Estimated || db.Keys != 1 || db.Bytes < 5000 {
			t.Errorf("table t: %+v; the nodes have %d keys", one, sum)
		}
		if both := query("/t?leader_only=false"); !both.Complete || both.Total["default"].Keys != 40 {
			t.Errorf("all replicas: %+v", both)
		}
		shows(t, c.web, driver+"/querytable/stats/%FF%00", 200, `"default":{"name":"/wA=","enc":"base64","key_num":1,`)
		shows(t, c.web, driver+"/querytable/stats/none", 200, `"default":{"name":"none","key_num":0,"key_num_exact":true`)
		shows(t, c.web, driver+"/querytable/stats", 200, `"complete":true`,
			`"partitions":[0,1],"keys":23,"keys_without_table":2`)
		shows(t, c.web, driver+"/querytable/stats?limit=1", 200, `"complete":false`, `"next":"_wA6"`,
			`"key_num":20`, `!/wA=`)
		shows(t, c.web, driver+"/querytable/stats?from=_wA6", 200, `"name":"/wA="`, `!"name":"t"`, `!"next"`)
		node := c.nodes[0].http
		shows(t, c.web, node+"/stats?leader_only=false&table_detail=true", 200, `"table_stats":[{"name":"t","key_num":1,`)
		leader, _ := c.leads(0) // one node may lead all partitions
		shows(t, c.web, leader.http+"/stats", 200, `"db_write_stats":{"value_size_stats":[`,
			`"cluster_write_stats":{`, "!table_stats")
		shows(t, c.web, node+"/tablestats?partitions=other-1", 200, `"missing":[{"partitions":["other-1"]`)

		for _, address := range []string{node + "/tablestats?", driver + "/querytable/stats?"} {
			shows(t, c.web, address+"namespace=none", 404, "no namespace")
			for _, bad := range []string{"table=a:b", "limit=0", "timeout=3", "timeout=2m", "from=dDox", "table=t&from=dDo"} {
				shows(t, c.web, address+bad, 400, "message")
			}
		}
		for range admin.SurveysAtOnce {
			must(t, c.nodes[0].admin.Surveys.Turn(ctx, time.Now()))
		}
		shows(t, c.web, node+"/tablestats", 503, "try again")
		shows(t, c.web, driver+"/querytable/stats/t?leader_only=false", 200, `"complete":false`, "try again")
		for range admin.SurveysAtOnce {
			c.nodes[0].admin.Surveys.Done()
		}

		c.nodes[1].end(t)
		half := query("/t?leader_only=false&namespace=default_db1")
		if half.Complete || len(half.Missing) != 1 ||
			fmt.Sprint(half.Missing[0].Partitions) != "[default_db1-0 default_db1-1]" ||
			!strings.Contains(half.Missing[0].Why, fmt.Sprint(c.nodes[1].id)) || half.Total["default_db1"].Keys != 1 {
			t.Errorf("without a node: %+v", half)
		}
	})
}

func TestTopN(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 2, 1, 0)
		n, client, ctx := c.nodes[0], c.client(), t.Context()
		grow := func(client *redis.Client, key string, writes, each int) {
			for range writes {
				must(t, client.RPush(ctx, key, make([]string, each)).Err())
			}
		}
		post := func(path string, status int) { askJSON(t, n, "POST", path, status, new(any)) }
		long := "x" + strings.Repeat("é", 1000)
		grow(client, "\xff", 5, 10)
		grow(client, long, 3, 1)
		grow(client, "once", 1, 31)
		top := n.http + "/topn/default"
		hot := `{"key":"/w==","enc":"base64","cnt":5,`
		large := `"top_n_large_coll_keys":[{"key":"/w==","enc":"base64","cnt":50,"type":"list",`
		shows(t, c.web, top, 200, `"top_n_write_keys":[`+hot, large, `"top_n_complete":true`, "!once",
			`{"key":"`+long[:255]+`","key_bytes":2001,"cnt":3,`)
		shows(t, c.web, n.http+"/stats", 200, hot, large)
		shows(t, c.web, n.http+"/stats?top_n=false", 200, "!top_n")

		post("/topn/enable/default", 200) // it is on already
		shows(t, c.web, top, 200, hot)
		post("/topn/clear/default", 200)
		shows(t, c.web, top, 200, `"top_n_write_keys":[]`, large)

		post("/topn/disable/default", 200)
		db := c.database(2)
		grow(db, "later", 2, 40)
		shows(t, c.web, top, 200, `"top_n_write_keys":[],"top_n_large_coll_keys":[]`,
			`"top_n_enabled":false,"top_n_complete":false`)
		post("/topn/enable/default", 200)
		shows(t, c.web, top, 200, `"top_n_write_keys":[]`,
			`"top_n_large_coll_keys":[{"key":"later","cnt":80,"type":"list","partition":"default_db2-`)

		must(t, db.PExpire(ctx, "later", time.Second).Err())
		grow(client, "\xff", 2, 1)
		time.Sleep(time.Second)
		shows(t, c.web, top, 200, "!later", `"cnt":52`, `"cnt":2,`)
		post("/topn/clear/none", 404)
		post("/topn/disable/none", 404)
		shows(t, c.web, n.http+"/topn/none", 404, "no namespace")
		shows(t, c.web, top+"?timeout=-1s", 400, "timeout")
	})
}

// TestStatisticsKeepKeysSecret checks who sees keys and names of tables, at nodes and drivers.
func TestStatisticsKeepKeysSecret(t *testing.T) {
	t.Parallel()
	for _, allowed := range []bool{false, true} {
		testkit.Bubble(t, func(t *testing.T) {
			var store *memmeta.Store
			n, s := startGuarded(t, func(o *Options) {
				if store = o.Meta.(*memmeta.Store); allowed {
					o.Allow = access.Everywhere
				}
			})
			driver := n.startDriver(store, s)
			secret := n.connect(redis.Options{Addr: n.redis, Username: "secret", Password: "sésame"})
			for range 2 {
				must(t, secret.Incr(t.Context(), "hidden:1").Err())
				ask(t, n, "INCR", "default:open:1")
			}
			far := &http.Client{Transport: &http.Transport{DialContext: s.dialContext}}
			defer far.CloseIdleConnections()
			const login, wrong = "secret:s%C3%A9same@", "secret:sesame@"
			stats, tables := n.http+"/stats?table_detail=true", n.http+"/tablestats"
			for _, address := range []string{stats, tables, n.http + "/topn/secret", driver + "/querytable/stats"} {
				shows(t, n.web, address, 200, "hidden")
				shows(t, far, login+address, 200, "hidden")
			}
			shows(t, far, n.http+"/topn/secret", 403, "curl -u")
			shows(t, far, wrong+tables+"?namespace=secret", 403, "curl -u")
			shows(t, far, driver+"/querytable/stats", 403, "message")
			shows(t, far, login+driver+"/querytable/stats", 200, "!open", `"complete":false`, `"partitions":["default-0"]`)
			if allowed {
				shows(t, far, stats, 200, "open", "!hidden", "key_stats_missing")
				shows(t, far, tables, 200, "open", "!hidden", `"partitions":["secret-0"]`)
				return
			}
			shows(t, far, stats, 200, "!open", "!hidden", "db_write_stats", "10.9.0.2")
			shows(t, far, tables, 403, "message")
			shows(t, far, n.http+"/topn/default", 403, "10.9.0.2")
			toNode := func(ctx context.Context, _, _ string) (net.Conn, error) { return n.dial(ctx, n.http) }
			byName := &http.Client{Transport: &http.Transport{DialContext: toNode}}
			defer byName.CloseIdleConnections()
			shows(t, byName, "page.example/topn/default", 403, "web page")
			shows(t, byName, "page.example/stats", 200, "!open", "!hidden")
		})
	}
}

// A pipeline's commands are each timed. Commands that wait aren't, nor are unknown ones.
func TestCommandLatencyMetrics(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		client, ctx := c.client(), t.Context()
		must(t, client.ClientPause(ctx, 0).Err())
		p := client.Pipeline()
		for range 3 {
			p.Set(ctx, "k", "v", 0)
		}
		p.BLPop(ctx, time.Second, "nothing")
		p.Get(ctx, "k")
		p.Do(ctx, "nonsense")
		_, _ = p.Exec(ctx) // BLPOP and the unknown command fail
		c.settle()
		page := get(t, c.nodes[0], "/metrics")
		for text, want := range map[string]bool{
			`_count{command="set"} 3`: true, `_bucket{command="set",le="17.179869184"} 3`: true,
			`_bucket{command="get",le="1.6384e-05"} 1`: true, `_count{command="client|pause"} 1`: true,
			`_count{command="blpop"}`: false, `_count{command="nonsense"}`: false,
		} {
			if strings.Contains(page, "zankv_command_duration_seconds"+text) != want {
				t.Errorf("%s is there: %t", text, !want)
			}
		}
	})
}
