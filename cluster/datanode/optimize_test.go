package datanode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode/optimize"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// pieceSize is the size of every range of a steppedEngine.
const pieceSize = 2 << 20

// optimizing is a node with two partitions whose compactions the test ends one by one.
type optimizing struct {
	t *testing.T
	*testCluster
	n       *testNode
	began   chan string // the partition and the range of each compaction
	finish  chan error
	stored  atomic.Uint64 // the size of each store
	flushes atomic.Int64
	pending atomic.Bool // each store's Metrics.DeletionPending
}

type steppedEngine struct {
	engine.Engine
	o         *optimizing
	partition string
}

func (e steppedEngine) Metrics() engine.Metrics {
	return engine.Metrics{DiskBytes: e.o.stored.Load(), DeletionPending: e.o.pending.Load()}
}

func (e steppedEngine) Flush() error {
	e.o.flushes.Add(1)
	return e.Engine.Flush()
}

func (e steppedEngine) Pieces(r engine.Range, _ uint64) ([]engine.Piece, error) {
	if strings.Contains(string(r.Lower), "small") {
		return []engine.Piece{{Range: r, Bytes: 1000}}, nil
	}
	return []engine.Piece{{Range: r, Bytes: pieceSize}}, nil
}

func (e steppedEngine) Compact(ctx context.Context, r engine.Range) error {
	e.o.began <- fmt.Sprintf("%s %q-%q", e.partition, r.Lower, r.Upper)
	select {
	case err := <-e.o.finish:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func withOptimizing(t *testing.T, test func(*optimizing)) {
	testkit.Bubble(t, func(t *testing.T) {
		o := &optimizing{t: t, began: make(chan string, 100), finish: make(chan error)}
		o.testCluster = startTuned(t, 1, 2, 1, 0, func(opts *Options) {
			open := opts.OpenEngine
			opts.OpenEngine = func(dir string) (engine.Engine, error) {
				e, err := open(dir)
				return steppedEngine{e, o, filepath.Base(filepath.Dir(dir))}, err
			}
		})
		o.n = o.nodes[0]
		test(o)
	})
}

type jobAnswer struct {
	status int // 0 if none came
	nodeapi.OptimizeProgress
}

// send sends a request, and delivers its answer when that comes.
func (o *optimizing) send(ctx context.Context, method, path, body string) <-chan jobAnswer {
	answered := make(chan jobAnswer, 1)
	req, err := http.NewRequestWithContext(ctx, method, "http://"+o.n.http+path, strings.NewReader(body))
	must(o.t, err)
	go func() {
		var a jobAnswer
		if resp, err := o.web.Do(req); err == nil {
			a.status = resp.StatusCode
			_ = json.NewDecoder(resp.Body).Decode(&a.OptimizeProgress) // the tests compare the fields
			_ = resp.Body.Close()
		}
		answered <- a
	}()
	return answered
}

func (o *optimizing) post(path, body string) <-chan jobAnswer {
	return o.send(o.t.Context(), http.MethodPost, path, body)
}

func (o *optimizing) expect(answered <-chan jobAnswer, status int, message string) nodeapi.OptimizeProgress {
	o.t.Helper()
	a := <-answered
	if a.status != status || !strings.Contains(a.Message, message) {
		o.t.Fatalf("got %+v, want %d with %q", a, status, message)
	}
	return a.OptimizeProgress
}

func (o *optimizing) status() (s nodeapi.OptimizeStatus) {
	must(o.t, json.Unmarshal([]byte(get(o.t, o.n, "/kv/optimize")), &s))
	return s
}

// next waits for the next compaction, and checks that it is the only one.
func (o *optimizing) next() string {
	o.t.Helper()
	select {
	case what := <-o.began:
		if synctest.Wait(); len(o.began) > 0 {
			o.t.Fatalf("%s runs beside %s", <-o.began, what)
		}
		return what
	case <-time.After(limit):
		o.t.Fatal("no compaction begins")
		return ""
	}
}

// complete lets so many compactions succeed, and returns them.
func (o *optimizing) complete(count int) (all []string) {
	o.t.Helper()
	for range count {
		all = append(all, o.next())
		o.finish <- nil
	}
	return all
}

// keyRows returns the compactions of a range of keys in a partition.
func keyRows(partition, start, end string) (all []string) {
	for _, family := range []string{"\x10", "\x11", "\x12", "\x13"} {
		all = append(all, fmt.Sprintf("%s %q-%q", partition, family+start, family+end))
	}
	return all
}

func TestOptimizeScopes(t *testing.T) {
	withOptimizing(t, func(o *optimizing) {
		t := o.t
		must(t, o.n.databases.Create(t.Context(), "default", 1))
		testkit.Await(t, "the database is open", func() error { return o.n.health.WaitsFor(t.Context()) })
		all := []string{"default-0", "default-1", "default_db1-0", "default_db1-1"}
		whole := func(p string) []string { return []string{p + ` "\x00"-"\xff"`} }
		for _, c := range []struct {
			path, body string
			partitions []string
			rows       func(partition string) []string
		}{
			{"/kv/optimize", "", all, whole},
			{"/kv/optimize/default", "", all, whole},
			{"/kv/optimize/default_db1", "", all[2:], whole},
			{"/kv/optimize/default/users", "", all, func(p string) []string { return keyRows(p, "users:", "users;") }},
			{"/kv/optimize_anyrange/default", `{"start_from":"YQ==","end_to":"Yg=="}`, all, func(p string) []string {
				return keyRows(p, "a", "b")
			}},
			{"/kv/optimize_expire/default", "", all, func(p string) []string {
				return []string{p + ` "\x14"-"\x15"`, p + ` "\x17"-"\x18"`}
			}},
		} {
			var want []string
			for _, p := range c.partitions {
				want = append(want, c.rows(p)...)
			}
			answered := o.post(c.path, c.body)
			if got := o.complete(len(want)); !slices.Equal(got, want) {
				t.Errorf("%s compacts\n%s, want\n%s", c.path, got, want)
			}
			p := o.expect(answered, http.StatusOK, "")
			if p.State != nodeapi.OptimizeDone || p.PartitionsDone != len(c.partitions) ||
				p.Bytes != uint64(len(want))*pieceSize || p.BytesDone != p.Bytes {
				t.Errorf("%s: %+v", c.path, p)
			}
		}

		p := o.expect(o.post("/kv/optimize_anyrange/default", `{"start_from":"YQ==","dryrun":true}`), http.StatusOK, "")
		if p.State != nodeapi.OptimizePlanned || p.Bytes != 16*pieceSize || p.BytesDone != 0 {
			t.Errorf("a dry run: %+v", p)
		}
		o.expect(o.post("/kv/optimize/nobody", ""), http.StatusNotFound, "no namespace")
		o.expect(o.post("/kv/optimize/default/a:b", ""), http.StatusBadRequest, "colon")
		o.expect(o.post("/kv/optimize?namespace=default", ""), http.StatusBadRequest, "takes none")
		for _, body := range []string{
			``, `{"start_from":"?"}`, `{"from":"YQ=="}`, `{} {}`, `{"start_from":"Yg==","end_to":"YQ=="}`,
		} {
			o.expect(o.post("/kv/optimize_anyrange/default", body), http.StatusBadRequest, "body")
		}
		if len(o.began) > 0 {
			t.Errorf("a dry run or a refused request compacts %s", <-o.began)
		}
	})
}

func TestOptimizeEndsEarly(t *testing.T) {
	withOptimizing(t, func(o *optimizing) {
		t := o.t
		ctx, leave := context.WithCancel(t.Context())
		answered := o.send(ctx, http.MethodPost, "/kv/optimize", "")
		o.complete(1)
		o.next()
		leave()
		<-answered
		o.expect(o.post("/kv/optimize/default", ""), http.StatusConflict, "already")
		if s := o.status(); !s.Running || s.Job.Partition != "default-1" || s.Job.PartitionsDone != 1 ||
			s.Job.BytesDone != pieceSize || s.Job.Bytes != 2*pieceSize {
			t.Errorf("after the client has left: %+v, %+v", s, s.Job)
		}
		o.expect(o.send(t.Context(), http.MethodDelete, "/kv/optimize", ""), http.StatusOK, "")
		if s := o.status(); s.Running || !s.Enabled || s.Job.State != nodeapi.OptimizeStopped {
			t.Errorf("after DELETE: %+v, %+v", s, s.Job)
		}

		answered = o.post("/kv/optimize", "")
		o.next()
		o.expect(o.post("/kv/disable_optimize", ""), http.StatusOK, "")
		o.expect(answered, http.StatusConflict, "switched off")
		o.expect(o.post("/kv/optimize", ""), http.StatusConflict, "switched off")
		o.expect(o.post("/kv/enable_optimize", ""), http.StatusOK, "")

		answered = o.post("/kv/optimize", "")
		o.next()
		o.finish <- errors.New("bad disk")
		o.expect(answered, http.StatusInternalServerError, "partition default-0: bad disk")

		answered = o.post("/kv/optimize", "")
		o.next()
		o.n.end(t)
		if a := <-answered; a.status == http.StatusOK {
			t.Errorf("a node that stops answers %+v", a)
		}
	})
}

func TestOptimizeSkipsRemovedReplicas(t *testing.T) {
	withOptimizing(t, func(o *optimizing) {
		answered := o.post("/kv/optimize", "")
		o.next()
		must(o.t, o.n.table.Lookup("default").Replicas[0].Swap(nil).Close())
		o.complete(1)
		p := o.expect(answered, http.StatusOK, "")
		if !slices.Equal(p.Skipped, []string{"default-0"}) || p.PartitionsDone != 1 {
			o.t.Errorf("got %+v, want default-0 skipped", p)
		}
	})
}

func TestOptimizePausesForClients(t *testing.T) {
	withOptimizing(t, func(o *optimizing) {
		for _, want := range []time.Duration{0, 4 * time.Second} {
			answered := o.post("/kv/optimize", "")
			o.next()
			if want > 0 {
				must(o.t, o.client().Exists(o.t.Context(), "k").Err())
			}
			time.Sleep(time.Second)
			o.finish <- nil
			ended := time.Now()
			o.complete(1)
			if got := time.Since(ended).Round(time.Second); got != want {
				o.t.Errorf("a piece of a second is followed by a pause of %v, want %v", got, want)
			}
			o.expect(answered, http.StatusOK, "")
		}
	})
}

func TestOptimizeNeedsRoom(t *testing.T) {
	withOptimizing(t, func(o *optimizing) {
		o.stored.Store(math.MaxInt64)
		full := optimize.New(optimize.Options{
			Replica: o.n.table.ReplicaNamed, Work: func() uint64 { return 0 }, Room: func() uint64 { return 100 << 20 },
			Logger: o.n.opts.Logger,
		})
		go full.Run(o.t.Context())
		p, err := full.Do(o.t.Context(), optimize.Request{Partitions: []string{"default-0"}, Rows: []engine.Range{{}}})
		if err != nil || p.State != nodeapi.OptimizeFailed || !strings.Contains(p.Message, "got 100 MiB") ||
			len(o.began) > 0 {
			o.t.Errorf("got %+v, %v; want a failure before any compaction", p, err)
		}
	})
}

func TestDeletedRangesAreCompacted(t *testing.T) {
	withOptimizing(t, func(o *optimizing) {
		t := o.t
		for _, page := range [][2]string{{"a", "b"}, {"b", "c"}, {"small:", "small;"}} {
			o.n.admin.Optimizer.RangeDeleted("default-1", []byte(page[0]), []byte(page[1]))
		}
		o.next()
		o.expect(o.post("/kv/disable_optimize", ""), http.StatusOK, "")
		time.Sleep(time.Minute)
		if s := o.status(); s.DeletedRanges != 2 || len(o.began) > 0 {
			t.Errorf("while switched off: %+v, %d compactions", s, len(o.began))
		}
		o.expect(o.post("/kv/enable_optimize", ""), http.StatusOK, "")
		if got, want := o.complete(4), keyRows("default-1", "a", "c"); !slices.Equal(got, want) {
			t.Errorf("compacts\n%s, want\n%s", got, want)
		}
		testkit.Eventually(t, "no range waits", func() bool { return o.status().DeletedRanges == 0 })
	})
}

// Litter is compacted however small its files are, and ranges that touch are joined.
func TestLitterIsCompacted(t *testing.T) {
	withOptimizing(t, func(o *optimizing) {
		for _, rows := range [][2]string{{"a", "b"}, {"b", "c"}, {"a", "b"}, {"small:", "small;"}} {
			o.n.admin.Optimizer.Littered("default-1", engine.Range{Lower: []byte(rows[0]), Upper: []byte(rows[1])})
		}
		got, want := o.complete(2), []string{`default-1 "a"-"c"`, `default-1 "small:"-"small;"`}
		if time.Sleep(time.Minute); !slices.Equal(got, want) || len(o.began) > 0 {
			o.t.Errorf("compacts %s and %d more, want %s", got, len(o.began), want)
		}
	})
}

func TestDeletionByPrefixFlushesAndCompacts(t *testing.T) {
	withOptimizing(t, func(o *optimizing) {
		t, client := o.t, o.client()
		o.expect(o.post("/kv/disable_optimize", ""), http.StatusOK, "")
		setMany(t, client, "logs:{b}", manyKeys, "v") // the tag leads to partition 0
		before := o.flushes.Load()
		says(t, client, "DELPREFIX logs:", fmt.Sprint(manyKeys))
		time.Sleep(time.Second)
		if got := o.flushes.Load() - before; got != 1 {
			t.Errorf("got %d flushes while optimising is switched off, want 1", got)
		}
		o.expect(o.post("/kv/enable_optimize", ""), http.StatusOK, "")
		if got, want := o.complete(4), keyRows("default-0", "logs:", "logs;"); !slices.Equal(got, want) {
			t.Errorf("compacts\n%s, want\n%s", got, want)
		}
	})
}

// A flush is followed by one compaction of all rows, once the engine has finished the deletion.
func TestFlushIsCompactedWhenItIsOver(t *testing.T) {
	for _, command := range []string{"FLUSHDB", "FLUSHALL"} {
		withOptimizing(t, func(o *optimizing) {
			t, client := o.t, o.client()
			setMany(t, client, "logs:{b}", manyKeys, "v") // the tag leads to partition 0
			o.pending.Store(true)
			says(t, client, command, "OK")
			if time.Sleep(time.Minute); len(o.began) > 0 || o.status().DeletedRanges != 1 {
				t.Fatalf("while a snapshot sees the keys: %d compactions, %+v", len(o.began), o.status())
			}
			o.pending.Store(false)
			got, want := o.complete(1), []string{`default-0 "\x00"-"\xff"`}
			if time.Sleep(time.Minute); !slices.Equal(got, want) || len(o.began) > 0 {
				t.Errorf("%s compacts %s and %d more, want %s", command, got, len(o.began), want)
			}
		})
	}
}
