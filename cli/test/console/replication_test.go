package console

import (
	"fmt"
	"html"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/local"
)

// site is a cluster with a console.
type site struct {
	*pairtest.Side
	t   *testing.T
	url string
}

func newSite(t *testing.T) *site {
	c := start(t, false)
	at := c.Addresses()[0]
	s := &site{Side: &pairtest.Side{ID: "dc-a", GRPC: at.GRPC}, t: t, url: "http://" + c.DriverAddress()}
	s.Client = redis.NewClient(&redis.Options{
		Addr: at.Redis, Username: local.Namespace, Password: "none", ReadTimeout: testkit.Patience,
	})
	s.Peer = client.Dial([]string{at.GRPC})
	t.Cleanup(func() { _, _ = s.Client.Close(), s.Peer.Close() })
	return s
}

func (s *site) get(path string) string {
	s.t.Helper()
	resp, err := http.Get(s.url + path)
	must(s.t, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	must(s.t, err)
	return string(page)
}

var tags = regexp.MustCompile(`(\s*<[^>]*>)+\s*`)

// shows waits until the text of a page matches all patterns, and returns the page. Tags count as a space.
func (s *site) shows(path string, patterns ...string) (page string) {
	s.t.Helper()
	testkit.Await(s.t, path, func() error {
		page = s.get(path)
		text := html.UnescapeString(tags.ReplaceAllString(page, " "))
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(text) {
				return fmt.Errorf("no %q in %s", pattern, text)
			}
		}
		return nil
	})
	return page
}

// commands returns the commands that a page offers to copy.
func commands(page string) (all []string) {
	for _, m := range regexp.MustCompile(`class="command"><code>([^<]*)`).FindAllStringSubmatch(page, -1) {
		all = append(all, html.UnescapeString(m[1]))
	}
	return all
}

// run runs a command in a shell. It must exit with one of the codes.
func run(t *testing.T, command string, codes ...int) {
	t.Helper()
	built, err := processes.Build(false)
	must(t, err)
	done, err := processes.Run(t.Context(), "sh", "-c", `PATH=$0:$PATH; `+command, filepath.Dir(built.Repair))
	must(t, err)
	if !slices.Contains(codes, done.Code) {
		t.Errorf("%s: exit code %d\n%s%s", command, done.Code, done.Stdout, done.Stderr)
	}
}

func do(t *testing.T, s *pairtest.Side, commands ...string) {
	t.Helper()
	for _, command := range commands {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		must(t, s.Client.Do(t.Context(), args...).Err())
	}
}

// link runs syncers in both directions, and waits until they have caught up.
func link(t *testing.T, a, b *pairtest.Side) (cut func()) {
	there, back := pairtest.Carry(t, a, b), pairtest.Carry(t, b, a)
	for _, pair := range [][2]*pairtest.Side{{a, b}, {b, a}} {
		for i := range 16 { // for each partition
			key, mark := fmt.Sprint("mark:", pair[0].ID, i), fmt.Sprint(rand.Uint64())
			must(t, pair[0].Client.Set(t.Context(), key, mark, 0).Err())
			pairtest.Arrives(t, pair[1], key, mark)
		}
	}
	return func() { there(); back() }
}

//zankv:test system
func TestConflictsAndTheirCommands(t *testing.T) {
	t.Parallel()
	a, b := newSite(t), pairtest.NewSide(t, "dc-b", 3)
	pairtest.Adopt(t, a.Side, b)
	pairtest.Adopt(t, b, a.Side)
	cut := link(t, a.Side, b)
	do(t, a.Side, "rpush cart:1 book", "rpush cart:2 book", "hset user:1 name Ada")
	cut()
	link(t, a.Side, b)()
	do(t, a.Side, "rpush cart:1 lamp", "rpush cart:2 lamp", "hset user:1 city Turin", "set price:1 5", "set price:2 5",
		`json.set doc:1 $ {"of":"a"}`, `set text:1 {"of":"a"}`)
	do(t, b, "rpush cart:1 teapot", "rpush cart:1 cup", "rpush cart:2 teapot", "hset user:1 city Oslo", "set price:1 6",
		"set price:2 6", `json.set doc:1 $ {"of":"b"}`)
	link(t, a.Side, b)
	testkit.Eventually(t, "the next second", nextSecond(t, a.Client)) // a key's last write is known to the second
	do(t, a.Side, "rpush cart:2 later", "set price:2 7")

	page := a.shows("/console/conflicts",
		`cart:1 [^A-Za-z]* diverged Both clusters changed this key.*? this cluster book lamp To keep`,
		` In dc-b book teapot cup To keep`, `Was stored in dc-a .* 5 To keep`, `{"of":"a"}`, `{"of":"b"}`)
	for key, want := range map[string]int{">cart:1<": 1, ">cart:2<": 1, "--force<": 4} {
		if got := strings.Count(page, key); got != want {
			t.Errorf("%s appears %d times, want %d", key, got, want)
		}
	}
	for _, command := range commands(page) {
		run(t, command+" --dry-run", 0)
	}
	a.shows("/", `Needs attention`, `keys-diverged Namespace default \d keys diverged`)
	run(t, "zankv-cdc doctor --nodes "+a.GRPC, 1)
	a.shows("/console/history?key=doc:1", `doc:1 {"of":"a"}`)
	a.shows("/console/history?key=text:1", `text:1 {"of":"a"}`)

	// Keep dc-b's side of everything.
	for _, command := range commands(page) {
		if strings.Contains(command, "--side there") {
			run(t, command+" --undo "+t.TempDir()+"/undo", 0)
		}
	}
	if got := fmt.Sprint(a.Client.LRange(t.Context(), "cart:2", 0, -1).Val(), a.Client.Get(t.Context(), "price:2").Val()); got != "[book teapot]6" {
		t.Errorf("after the repair: %s", got)
	}
	a.shows("/console/conflicts", "No open conflicts")
}

// A write of the whole key ends its divergence. The records stay, and are no reason to act.
//
//zankv:test system
func TestSettledConflicts(t *testing.T) {
	t.Parallel()
	a, b := newSite(t), pairtest.NewSide(t, "dc-b", 1)
	pairtest.Adopt(t, a.Side, b)
	pairtest.Adopt(t, b, a.Side)
	cut := link(t, a.Side, b)
	do(t, a.Side, "rpush cart:1 book")
	cut()
	link(t, a.Side, b)()
	do(t, a.Side, "rpush cart:1 lamp")
	do(t, b, "rpush cart:1 teapot")
	link(t, a.Side, b)
	if page := a.shows("/console/conflicts", "diverged"); strings.Contains(page, "settled") {
		t.Errorf("a diverged key counts as settled: %s", page)
	}
	do(t, b, "set cart:1 empty")
	page := a.shows("/console/conflicts", `settled Both clusters changed this key`, `empty There is nothing to choose`)
	if strings.Contains(page, "--force") {
		t.Errorf("the page offers a choice between equal contents: %s", page)
	}
}

// nextSecond returns a condition that holds when the server's clock has begun the next but one second.
func nextSecond(t *testing.T, c *redis.Client) func() bool {
	began := c.Time(t.Context()).Val().Unix()
	return func() bool { return c.Time(t.Context()).Val().Unix() > began+1 }
}

func TestOverviewTellsTheTruth(t *testing.T) {
	t.Parallel()
	a, b := newSite(t), pairtest.NewSide(t, "dc-b", 1)
	link(t, a.Side, b)
	a.shows("/", `Cluster (Healthy|Serving)`, `Clients Can write`, `dc-b cluster (≤ )?\S+ .?s dc-a this cluster \S+ .?s dc-b cluster`)
	a.shows("/", `Lag to clusters \S+ .?s from clusters`)

	// None of this is flushed yet.
	for i := range 100 {
		must(t, a.Client.Set(t.Context(), fmt.Sprint("blob:", i), strings.Repeat("v", 30<<10), 0).Err())
	}
	a.shows("/", `Data, one replica [3-9][.\d]* MiB`)

	a.SetClosed(t, true)
	if page := a.get("/"); !strings.Contains(page, "closed: only syncers write") {
		t.Errorf("right after the cluster was closed: %s", page)
	}
	a.shows("/", `Clients Can't write closed`, `dc-b cluster (≤ )?\S+ .?s dc-a this cluster, standby`)
	a.SetClosed(t, false)
	b.SetClosed(t, true)
	a.shows("/", `dc-b cluster, standby (≤ )?\S+ .?s dc-a this cluster \S+ .?s dc-b cluster, standby`)
	b.SetClosed(t, false)

	b.Stop()
	do(t, a.Side, "set unreplicated:1 v")
	a.shows("/", `Needs attention`, `Changefeed sync-default-to-dc-b `, `· target-\w+ dc-b cluster`)

	run(t, "zankv-cdc changefeed create --nodes "+a.GRPC+" -c orders --sink-uri kafka://127.0.0.1:1/orders", 0)
	a.shows("/", `Changefeed orders `, `· broker-\w+ orders Kafka topic`)
	a.shows("/console/changefeeds", `The log of default reaches back to the first change`, `changefeed/orders \d`)

	defineFeeds(t, a.GRPC)
	ran := 0
	for _, path := range []string{"/", "/console/changefeeds", "/console/history?key=blob:1", "/console/changes"} {
		for _, command := range commands(a.get(path)) {
			switch program, _, _ := strings.Cut(command, " "); {
			case strings.Contains(command, "--follow"):
				run(t, "timeout 2 "+command, 124)
			case strings.Contains(command, " doctor "):
				run(t, command, 1)
			case strings.HasPrefix(program, "zankv") || program == "placedriver":
				run(t, command, 0)
			default: // about this machine's disk
				continue
			}
			ran++
		}
	}
	if ran < 8 {
		t.Errorf("the pages have only %d commands", ran)
	}
}

// Without the doctor, or without the right to the namespace, the overview says so.
func TestOverviewNamesWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	testkit.NeedsProcess(t)
	for _, checked := range []bool{false, true} {
		o := local.Options{
			ClusterID: "dc-a", DataDir: t.TempDir(), Nodes: 1, Partitions: 1, Replicas: 1, DriverPort: 1, FreePorts: true,
			Logger: slog.New(slog.DiscardHandler), OptimizedFsync: true,
		}
		if checked {
			o.Doctor = doctor.ForConsole{}
		}
		c, err := local.Start(t.Context(), o)
		must(t, err)
		defer c.Close()
		s := &site{t: t, url: "http://" + c.DriverAddress()}
		if !checked {
			s.shows("/", "Not fully checked", "has no doctor")
			continue
		}
		run(t, "zankv-cdc changefeed create -c orders --sink-uri kafka://127.0.0.1:1/secret --nodes "+c.Addresses()[0].GRPC, 0)
		s.shows("/", "Changefeed orders .*secret")
		// A page under a foreign name has no rights, as one from another machine.
		req, err := http.NewRequest(http.MethodGet, s.url, nil)
		must(t, err)
		req.Host = "console.example"
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		page, err := io.ReadAll(resp.Body)
		must(t, err)
		must(t, resp.Body.Close())
		if text := string(page); strings.Contains(text, "secret") || !strings.Contains(text, "Sign in to see the reason") {
			t.Errorf("a visitor without rights sees %s", text)
		}
	}
}
