package e2e

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// nodeRoutes has a request for each route of a data node: the status, the method, the target, and
// text that the answer contains. Words in capitals stand for names (see placeholders). Requests that
// would harm the cluster lack a parameter.
const nodeRoutes = `
200 GET /ping OK
200 GET /health "ready": true
400 POST /health/driver body
200 GET /info cluster_id
200 GET /stats ns_stats
200 GET /tls "certificate": null
200 GET /raft/stats raft_stat
200 GET /metrics zankv_
200 GET /tablestats?table=users default
200 GET /topn/NAMESPACE top_n_write_keys
200 POST /topn/disable/NAMESPACE default
200 POST /topn/enable/NAMESPACE default
200 POST /topn/clear/NAMESPACE default
200 GET /db/stats level_files
200 GET /waldb/stats Segments
200 GET /loglevel "warn"
200 POST /loglevel/set?loglevel=3 "debug"
200 GET /cluster/checksum/PARTITION checksum
200 POST /cluster/scrub/PARTITION default-0
400 POST /cluster/backups/NAMESPACE overdue_seconds
200 GET /cluster/scrub "background": true
400 POST /cluster/scrub/PARTITION/replica body
400 POST /cluster/scrub/PARTITION/removal body
200 GET /cluster/leader/PARTITION "broadcast_address": "127.0.0.1"
200 GET /cluster/members/PARTITION "group_name": "default-0"
200 GET /node/allready ready
200 GET /cluster/raft/end/PARTITION last_time
200 GET /cluster/databases/NAMESPACE database_bits
200 GET /cluster/settings/NAMESPACE settings_version
200 GET /cluster/israftsynced/PARTITION ready
400 POST /kv/delrange/NAMESPACE/TABLE body
200 POST /kv/optimize "done"
200 POST /kv/optimize/NAMESPACE "done"
200 POST /kv/optimize/NAMESPACE/TABLE "done"
400 POST /kv/optimize_anyrange/NAMESPACE start_from
200 POST /kv/optimize_expire/NAMESPACE "done"
200 GET /kv/optimize expiries of namespace default
200 DELETE /kv/optimize "running": false
200 POST /kv/disable_optimize "enabled": false
200 POST /kv/enable_optimize "enabled": true
200 POST /cluster/time/repair?namespace=NAMESPACE default-0
200 POST /cluster/time/repair/PARTITION "complete": true
400 POST /cluster/node/addlearner body
400 POST /cluster/node/add body
400 POST /cluster/node/remove body
400 POST /cluster/leader/transfer/PARTITION the id of a node
200 POST /rsynclimit?limit=100 100
200 GET /rsynclimit 100
200 GET /primary/NAMESPACE writable
200 GET /synceronly complete
200 POST /synceronly?enable=false complete
200 GET /synceronly/PARTITION default-0
200 POST /synceronly/PARTITION?enable=false default-0
200 GET /switch "recorded": true
400 POST /switch body
200 GET /switch/PARTITION default-0
400 POST /switch/PARTITION body
200 GET /growth/NAMESPACE?partitions=2 room_bytes
400 POST /growth/NAMESPACE/STEP attempt
200 POST /cdc/consumer/PARTITION?id=reader reader
200 GET /logsync/stats log_synced
200 GET /syncer/runnings
400 POST /syncer/normalinit source
200 GET /syncer/normalinit
400 POST /syncer/forget/OTHER namespace
200 GET /namespaces/lost
404 POST /namespaces/lost/OTHER other
200 GET /schema/indexes/PARTITION {}
200 GET /schema/indexes/PARTITION/TABLE hset_indexes
200 GET /cluster/indexes/NAMESPACE []
200 GET /cluster/indexes/NAMESPACE/replicas built
400 POST /cluster/indexes/NAMESPACE body
404 DELETE /cluster/indexes/NAMESPACE?name=ages no such index
200 POST /cluster/indexes/NAMESPACE/complete completed
501 POST /kv/backup program backup
501 POST /kv/backup/NAMESPACE program backup
501 GET /cluster/checkbackup/PARTITION program backup
501 GET /kv/get/NAMESPACE Redis port
501 POST /cluster/raft/forcenew/PARTITION partition recover
501 POST /cluster/raft/forceclean/PARTITION partition rebuild
501 POST /slowlog/set?loglevel=1 slowlog-log-slower-than
501 POST /costlevel/set?level=1 latency-monitor-threshold
501 POST /staleread?allow=true READONLY
501 POST /disableconflictlog?disable=true conflict_log_bytes
501 GET /conf/get?type=int&key=check_snap_timeout CONFIG GET
501 POST /conf/set?type=int&key=check_snap_timeout&value=1 CONFIG SET
501 POST /db/options/set rocksdb_opts
501 POST /syncer/setindex/OTHER normalinit
501 POST /debug/setblockrate?rate=1 --pprof
501 POST /debug/setmutexrate?rate=1 --pprof
`

// driverRoutes is nodeRoutes for a placement driver.
const driverRoutes = `
200 GET / Nodes answering
200 GET /console/partitions default-0
200 GET /console/keys Largest tables
200 GET /console/changefeeds Links to other clusters
200 GET /console/conflicts No open conflicts
200 GET /console/history?key=k Changes found
200 GET /console/changes zankv-cdc tail
400 GET /console/stream?op=none no op
404 GET /console/static/FILE
200 GET /ping OK
200 GET /info cluster_id
200 GET /loglevel "info"
200 POST /loglevel/set?loglevel=debug "debug"
200 GET /metrics zankv_
200 GET /querytable/stats
200 GET /querytable/stats/TABLE total
200 GET /listpd pdleader
200 GET /datanodes redis_port
200 GET /namespaces default
200 GET /query/NAMESPACE partition_num
200 GET /cluster/stats stable
200 GET /cluster/health partitions
200 GET /cluster/raft/forcenew/PARTITION default-0
200 GET /cluster/steps steps
200 GET /tls certificate
200 GET /cluster/tls processes
400 POST /cluster/tls give a TLS mode
400 GET /cluster/node/safe-to-stop node is missing
200 POST /cluster/namespace/create?namespace=other&partition_num=1&replicator=1 other
200 POST /cluster/namespace/meta/update?namespace=other&optimizefsync=true other
200 POST /cluster/namespace/grow?namespace=other&partitions=2&dry_run=true obstacles
409 DELETE /cluster/namespace/grow?namespace=other isn't growing
200 POST /cluster/namespace/delete?namespace=other other
200 POST /cluster/namespace/undelete?namespace=other other
200 DELETE /cluster/namespace/delete?namespace=other&partition=** other
200 POST /cluster/balance?enable=false false
400 POST /cluster/node/remove remove_node
400 DELETE /cluster/partition/remove_node?namespace=default&partition=0 node
400 POST /cluster/raft/forcenew/PARTITION survivor
404 DELETE /cluster/steps?partition=default-0 no step
200 POST /cluster/upgrade/begin true
200 POST /cluster/upgrade/done false
200 POST /cluster/upgrade/formats event_format
400 POST /stable/nodenum?number=9 grows by itself
200 GET /cluster/indexes "complete": true
400 POST /cluster/schema/index/add namespace is missing
400 DELETE /cluster/schema/index/del namespace is missing
404 GET /learner/state learner
404 POST /learner/start learner
404 POST /learner/stop learner
404 DELETE /namespace/rmlearner learner
501 POST /cluster/pd/tombstone?node=1 stop that placement driver
`

var placeholders = strings.NewReplacer(
	"PARTITION", "default-0", "NAMESPACE", "default", "TABLE", "users", "OTHER", "other", "STEP", "hold",
)

// TestAllHTTPRoutes sends a request to every route of both programs. The table, the routes in the
// source and those in the manual must be the same.
func TestAllHTTPRoutes(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{
		Nodes: 1, Partitions: 1, Replicas: 1, Drivers: 1,
		Configure: func(_ int, conf *config.Config) { must(t, "log_level", conf.LogLevel.Set("warn")) },
	})
	node, driver := c.Nodes[0], c.Drivers[0]
	testkit.Eventually(t, "the placement driver leads, and the cluster is ready", func() bool {
		var is struct{ Leads, Stable, Ready bool }
		err := errors.Join(
			processes.GetJSON(t.Context(), driver.Address, "/info", &is),
			processes.GetJSON(t.Context(), driver.Address, "/cluster/stats", &is),
			processes.GetJSON(t.Context(), node.HTTP(), "/node/allready", &is), node.Healthy(t.Context()),
		)
		return err == nil && is.Leads && is.Stable && is.Ready
	})
	oneVerdict(t, c)
	root, err := testkit.Root()
	must(t, "root", err)
	page, err := os.ReadFile(filepath.Join(root, "deployments/manual/http.md"))
	must(t, "the manual", err)
	ofNodes, ofDrivers, _ := strings.Cut(string(page), "\n## Placement drivers\n")

	for _, p := range []struct{ source, address, table, manual string }{
		{"cluster/datanode", node.HTTP(), nodeRoutes, ofNodes},
		{"cluster/placedriver", driver.Address, driverRoutes, ofDrivers},
	} {
		asked := askRoutes(t, p.address, p.table)
		sameRoutes(t, p.source, asked, routesInSource(t, filepath.Join(root, p.source)))
		documented := routesInManual(p.manual)
		sameRoutes(t, "the manual of "+p.source, asked, documented)
		for route, replaced := range documented {
			if replaced != asked[route] {
				t.Errorf("%s, %s: the manual is wrong about 501", p.source, route)
			}
		}
	}

	log, err := node.Output()
	must(t, "the node's log", err)
	if strings.Contains(log, "node started") || !strings.Contains(log, "optimising is done") {
		t.Error("want the node's messages of level info only after the level has changed")
	}
	must(t, "the driver's log", driver.AwaitOutput(bounded(t), "log_level=debug"))
}

// askRoutes sends the requests of a table. It returns the routes, with true for those that get 501.
func askRoutes(t *testing.T, address, table string) map[string]bool {
	t.Helper()
	routes := map[string]bool{}
	for line := range strings.SplitSeq(strings.TrimSpace(table), "\n") {
		words := strings.SplitN(line+" ", " ", 4)
		status, method, target, text := words[0], words[1], words[2], strings.TrimSpace(words[3])
		req, err := http.NewRequestWithContext(bounded(t), method, "http://"+address+placeholders.Replace(target), nil)
		must(t, line, err)
		resp, err := http.DefaultClient.Do(req)
		must(t, line, err)
		body, err := io.ReadAll(resp.Body)
		must(t, line, err)
		must(t, line, resp.Body.Close())
		if strconv.Itoa(resp.StatusCode) != status || !strings.Contains(string(body), text) {
			t.Errorf("%s: got %s, %.500s", line, resp.Status, body)
		}
		routes[routeOf(method+" "+target)] = status == "501"
	}
	return routes
}

var (
	nameInPath    = regexp.MustCompile(`/([A-Z][A-Z-]*|\{[a-z.]+\})`)
	routeInSource = regexp.MustCompile(`"((?:GET|POST|PUT|DELETE) /[^" ]*)"[,:}]`)
	routeInManual = regexp.MustCompile("`((?:GET|POST|PUT|DELETE) /[^` ]*)`")
)

// routeOf returns a method and a path without parameters, with a star for each name.
func routeOf(request string) string {
	request, _, _ = strings.Cut(strings.TrimSuffix(request, "{$}"), "?")
	return nameInPath.ReplaceAllString(request, "/*")
}

// routesInSource returns the patterns that a package registers.
func routesInSource(t *testing.T, dir string) map[string]bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	must(t, dir, err)
	parts, err := filepath.Glob(filepath.Join(dir, "internal/*/*.go"))
	must(t, dir, err)
	routes := map[string]bool{}
	for _, file := range append(files, parts...) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		text, err := os.ReadFile(file)
		must(t, file, err)
		for _, found := range routeInSource.FindAllSubmatch(text, -1) {
			routes[routeOf(string(found[1]))] = false
		}
	}
	return routes
}

// routesInManual returns the routes in the first column of tables, with true for those under a heading
// about 501.
func routesInManual(text string) map[string]bool {
	routes, replaced := map[string]bool{}, false
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			replaced = strings.Contains(line, "501")
		}
		if cells := strings.Split(line, "|"); len(cells) > 2 && cells[0] == "" {
			for _, found := range routeInManual.FindAllStringSubmatch(cells[1], -1) {
				routes[routeOf(found[1])] = replaced
			}
		}
	}
	return routes
}

func sameRoutes(t *testing.T, where string, table, found map[string]bool) {
	t.Helper()
	for _, route := range slices.Sorted(maps.Keys(table)) {
		if _, ok := found[route]; !ok {
			t.Errorf("%s lacks %s", where, route)
		}
	}
	for _, route := range slices.Sorted(maps.Keys(found)) {
		if _, ok := table[route]; !ok {
			t.Errorf("%s has %s, which isn't in this test's table", where, route)
		}
	}
}
