package app

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
)

// setIn writes a key in a database, and creates the database if necessary.
func (c *nodeCluster) setIn(number int, key, value string) {
	c.t.Helper()
	client := redis.NewClient(&redis.Options{Addr: c.Options().Addr, DB: number, ReadTimeout: testkit.Patience})
	defer client.Close()
	if err := client.Set(c.t.Context(), key, value, 0).Err(); err != nil {
		c.t.Fatal(err)
	}
}

// lockedText collects text from any goroutine.
type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// hasLine reports whether one line has all the parts.
func hasLine(text string, parts ...string) bool {
	return slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	})
}

func TestChangefeedOfAllDatabases(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 1)
	t.Setenv("ZANKV_NODES", c.grpc)
	var got lockedText
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a body that broke off comes again
		_, _ = got.Write(append(body, '\n'))
	}))
	defer hook.Close()
	arrives := func(namespace, value string) {
		t.Helper()
		testkit.Eventually(t, value+" in the sink", func() bool {
			return hasLine(got.String(), `"namespace":"`+namespace+`"`, `"value":"`+value+`"`)
		})
	}
	feeds := func() map[string]*changefeed.Feed { return c.nodes.Meta().Changefeeds().View().Feeds }
	defined := func(want ...string) {
		t.Helper()
		if ids := slices.Sorted(maps.Keys(feeds())); !slices.Equal(ids, want) {
			t.Fatalf("changefeeds %v, want %v", ids, want)
		}
	}
	c.setIn(1, "k", "before")

	const create = "changefeed create --all-databases -c all --sink-uri "
	for _, refused := range []struct{ words, stderr string }{
		{create + "kafka://127.0.0.1:1/orders", `topic "orders": put {namespace} into its name`},
		{create + "redis://127.0.0.1:1/orders", `stream "orders": put {namespace}`},
		{create + "nats://127.0.0.1:1/orders", `subject "orders": put {namespace}`},
		{create + hook.URL + " --from 2-5", "valid in one database only"},
		{create + hook.URL + " --to 0=2-5", "valid in one database only"},
		{strings.Replace(create, "-c all", "-c "+strings.Repeat("x", 124), 1) + hook.URL,
			"want at most 123 characters"},
	} {
		if r := command(t, refused.words); r.code == 0 || !strings.Contains(r.stderr, refused.stderr) {
			t.Errorf("%s: %+v", refused.words, r)
		}
	}
	defined()

	must(t, create+hook.URL+" --from latest")
	defined("all", "all_db1")
	if out := must(t, "doctor -c all"); !strings.Contains(out, "2 changefeeds") || strings.Contains(out, "left-out") {
		t.Errorf("doctor: %s", out)
	}
	testkit.Eventually(t, "begun", func() bool { return feeds()["all_db1"].Progress[0].Began != "" })
	c.setIn(1, "k", "after")
	arrives("default_db1", "after")
	if strings.Contains(got.String(), `"value":"before"`) {
		t.Error("--from latest doesn't apply to the database that existed")
	}

	// The first write of a later database isn't skipped, although the changefeed begins after it.
	must(t, "changefeed pause -c all")
	if child := feeds()["all_db1"]; !child.Spec.Paused || len(child.Owners) > 0 {
		t.Errorf("after the pause: %+v", child)
	}
	c.setIn(15, "k", "first")
	testkit.Eventually(t, "a child for database 15", func() bool { return feeds()["all_db15"] != nil })
	must(t, "changefeed update -c all --no-confirm --bandwidth 5MiB")
	if s := feeds()["all_db15"].Spec; !s.Paused || s.BandwidthBytes != 5<<20 || s.Runner == changefeed.RunByNodes {
		t.Errorf("after the update: %+v", s)
	}
	for _, words := range []string{"resume", "remove --no-confirm", "update --no-confirm --bandwidth 1MiB"} {
		r := command(t, "changefeed "+words+" -c all_db15")
		if want := strings.Fields(words)[0] + " all instead"; r.code == 0 || !strings.Contains(r.stderr, want) {
			t.Errorf("%s of a child: %+v", words, r)
		}
	}
	r := command(t, "changefeed create -c all_db2 --sink-uri "+hook.URL)
	if !strings.Contains(r.stderr, "needs this id") {
		t.Errorf("the id of a later child: %+v", r)
	}
	must(t, "changefeed resume -c all")
	arrives("default_db15", "first")
	if out := must(t, "changefeed query -c all"); !strings.Contains(out, "default_db15: changefeed all_db15") {
		t.Errorf("query: %s", out)
	}
	must(t, "changefeed remove -c all --no-confirm")
	defined()

	// An existing archive gets the databases by an update, in the same directory.
	folder := t.TempDir()
	left := "leaves out  default_db1, default_db15; to carry: zankv-cdc changefeed update -c files --nodes " +
		os.Getenv("ZANKV_NODES") + " --all-databases"
	for _, words := range []string{"create --sink-uri file://" + folder, "query"} {
		if out := must(t, "changefeed "+words+" -c files"); !strings.Contains(out, left) {
			t.Errorf("%s: %s", words, out)
		}
	}
	defined("files")
	for words, code := range map[string]int{
		"doctor --namespace default": 1,
		"doctor":                     1, "doctor -c files": 1, "doctor --leave-out default_db1": 1,
		"doctor -c files --leave-out default_db1,default_db15": 0,
	} {
		if err := command(t, words).check(code, "but not its database default_db15", ""); err != nil {
			t.Errorf("%s: %v", words, err)
		}
	}
	if err := command(t, "doctor --namespace none").check(4, "", "has no namespace none"); err != nil {
		t.Error(err)
	}
	must(t, "changefeed update -c files --no-confirm --all-databases")
	defined("files", "files_db1", "files_db15")
	out := command(t, "doctor").stdout
	if !strings.Contains(out, "3 changefeeds") || strings.Contains(out, "left-out") {
		t.Errorf("doctor: %s", out)
	}
	for _, number := range []int{1, 15} {
		testkit.Eventually(t, "archived", func() bool {
			report := command(t, "verify file://"+folder).stdout
			return hasLine(report, fmt.Sprintf("default_db%d-0: ok", number))
		})
	}
	must(t, "changefeed update -c files --no-confirm --all-databases=false")
	defined("files")
}

// The children of a changefeed into a cluster create their databases there, under the target's
// name.
func TestAllDatabasesReachAnotherCluster(t *testing.T) {
	a, b := newNodeCluster(t, "dc-a", 1), newNodeCluster(t, "dc-b", 1)
	b.namespace("copy", 1)
	a.setIn(1, "k", "before")
	must(t, "changefeed create -c b --all-databases --nodes "+a.grpc+" --sink-uri zankv://"+b.grpc+"?namespace=copy")
	a.setIn(2, "k", "later")
	testkit.Eventually(t, "both databases in the target", func() bool {
		lines := command(t, "tail --snapshot --namespace copy --nodes "+b.grpc).stdout
		return hasLine(lines, `"namespace":"copy_db1"`, `"before"`) &&
			hasLine(lines, `"namespace":"copy_db2"`, `"later"`)
	})
}
