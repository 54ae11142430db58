//zankv:test system
package redisstream

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/message/label"
	"github.com/zankv/zankv/cdc/sink/sinktest"
)

// server is a real Redis server on a free port.
type server struct {
	t       *testing.T
	address string
	args    []string
	process *exec.Cmd
}

// free returns a free port.
func free(t *testing.T) string {
	t.Helper()
	port, err := freeport.Range(1)
	if err != nil {
		t.Fatal(err)
	}
	return strconv.Itoa(port)
}

func start(t *testing.T, args ...string) *server {
	t.Helper()
	testkit.NeedsProcess(t)
	port := free(t)
	s := &server{t: t, address: "127.0.0.1:" + port, args: append([]string{"--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", t.TempDir()}, args...)}
	s.run()
	t.Cleanup(s.kill)
	return s
}

// run starts the server and waits until it serves.
func (s *server) run() {
	s.t.Helper()
	s.process = exec.Command("redis-server", s.args...)
	if err := s.process.Start(); err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	c := s.client()
	testkit.Await(s.t, "redis-server", func() error {
		if err := c.Ping(ctx).Err(); err != nil && !strings.HasPrefix(err.Error(), "NOAUTH") {
			return err
		}
		return nil
	})
}

func (s *server) kill() {
	_ = s.process.Process.Kill()
	_ = s.process.Wait()
}

func (s *server) client() *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: s.address, Protocol: 2})
	s.t.Cleanup(func() { _ = c.Close() })
	return c
}

func openSpec(s *changefeed.Spec) (changefeed.Sink, error) { return New(s) }

// lines returns the lines of all entries of a stream.
func lines(t *testing.T, c *redis.Client, name string) (all [][]byte) {
	t.Helper()
	entries, err := c.XRange(t.Context(), name, "-", "+").Result()
	if err != nil {
		t.Fatal(err)
	}
	var join message.Joiner
	for _, e := range entries {
		get := func(name string) string { s, _ := e.Values[name].(string); return s }
		m, err := label.Read(get)
		if err != nil {
			t.Fatal(err)
		}
		m.Value = []byte(get(label.Value))
		if m.Kind.OfStates() {
			all = append(all, m.Value)
			continue
		}
		line, err := join.Add(&m)
		if err != nil {
			t.Fatal(err)
		}
		if line != nil {
			all = append(all, append([]byte(nil), line...))
		}
	}
	return all
}

func TestConformance(t *testing.T) {
	s := start(t)
	sinktest.Run(t, sinktest.Kind{Open: openSpec, New: func(t *testing.T) (string, func() [][]byte) {
		name := filepath.Base(t.Name())
		return "redis://" + s.address + "/" + name + "-{partition}", func() [][]byte { return lines(t, s.client(), name+"-3") }
	}, Save: func() {
		if err := s.client().Save(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
	}, Restart: func() { s.kill(); s.run() }})
}

// target is partition 0 of 1.
func target(uri string, epoch uint64) changefeed.Target {
	spec := &changefeed.Spec{ID: "f", Namespace: "default", SinkURI: uri}
	spec.SetDefaults()
	return changefeed.Target{Spec: spec, Cluster: "dc-a", Partitions: 1, Epoch: epoch}
}

// try returns the error of opening a sink as an operator reads it.
func try(t *testing.T, uri string) *changefeed.Error {
	t.Helper()
	g := target(uri, 5)
	s, err := New(g.Spec)
	if err == nil {
		var w changefeed.Writer
		if w, err = s.Open(t.Context(), g); err == nil {
			err = w.Close()
		}
		if err == nil {
			err = s.Check(t.Context(), "dc-a", "default", 1)
		}
	}
	if err == nil {
		return nil
	}
	e, ok := errors.AsType[*changefeed.Error](err)
	if !ok || e.What == "" || e.Action == "" {
		t.Fatalf("%s: an error without words: %#v", uri, err)
	}
	return e
}

func TestErrorsNameTheCause(t *testing.T) {
	s := start(t, "--requirepass", "s3cret", "--maxmemory-policy", "noeviction")
	t.Setenv("RIGHT", "s3cret")
	t.Setenv("WRONG", "secr3t")
	c := redis.NewClient(&redis.Options{Addr: s.address, Password: "s3cret"})
	defer c.Close()
	ctx := t.Context()
	if err := errors.Join(c.Set(ctx, "text", "x", 0).Err(), c.XAdd(ctx, &redis.XAddArgs{Stream: "jobs", Values: []any{"a", "b"}}).Err()); err != nil {
		t.Fatal(err)
	}
	at := "redis://" + s.address
	for uri, want := range map[string]changefeed.Code{
		at + "/new?password-env=RIGHT":                                 "",
		"redis://127.0.0.1:1," + s.address + "/new?password-env=RIGHT": "", // the first host is down
		at + "/new":                             changefeed.CodeBrokerAuth,
		at + "/new?password-env=WRONG":          changefeed.CodeBrokerAuth,
		at + "/new?password-env=MISSING":        changefeed.CodeBrokerAuth,
		at + "/new?user=me&password-env=RIGHT":  changefeed.CodeBrokerAuth,
		at + "/text?password-env=RIGHT":         changefeed.CodeSinkConfig,
		at + "/new?db=99&password-env=RIGHT":    changefeed.CodeSinkConfig,
		at + "/jobs?password-env=RIGHT":         changefeed.CodeSinkDiverged,
		"redis://127.0.0.1:1/new":               changefeed.CodeBrokerDown,
		"rediss://" + s.address + "/new":        changefeed.CodeBrokerDown,
		at:                                      changefeed.CodeSinkConfig,
		"redis://:s3cret@" + s.address + "/new": changefeed.CodeSinkConfig,
		at + "/new?password=s3cret":             changefeed.CodeSinkConfig,
		at + "/new?user=me":                     changefeed.CodeSinkConfig,
		at + "/{table}":                         changefeed.CodeSinkConfig,
	} {
		e := try(t, uri)
		if want == "" && e != nil || want != "" && (e == nil || e.Code != want) {
			t.Errorf("%s: %v, want %q", uri, e, want)
		}
		if e != nil && strings.Contains(e.Error()+e.Action, "s3cret") {
			t.Errorf("%s: the error shows the password: %v", uri, e)
		}
	}
	if n := c.XLen(ctx, "jobs").Val(); n != 1 {
		t.Errorf("a stream of another program has %d entries", n)
	}
	if err := c.ConfigSet(ctx, "maxmemory", "1").Err(); err != nil {
		t.Fatal(err)
	}
	if e := try(t, at+"/new?password-env=RIGHT"); e == nil || e.Code != changefeed.CodeSinkStorage {
		t.Errorf("a full server: %v", e)
	}
}

// fill writes events of its own into a partition, and returns where the writer had found the end.
func fill(t *testing.T, uri string, epoch uint64, events int) changefeed.Resume {
	t.Helper()
	g := target(uri, epoch)
	s, err := New(g.Spec)
	if err != nil {
		t.Fatal(err)
	}
	w, err := s.Open(t.Context(), g)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	stream := streamtest.NewPartition(1, 0)
	for range events {
		u := stream.Event()
		if err := w.Event(t.Context(), &u.Stamp, u.Event, stream.Names); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	streamtest.AwaitDurable(t, w, stream.Last().Position)
	return w.Resume()
}

func TestMaxLen(t *testing.T) {
	s := start(t)
	fill(t, "redis://"+s.address+"/short?maxlen=200", 1, 2000)
	fill(t, "redis://"+s.address+"/long", 1, 2000)
	c := s.client()
	if short, long := c.XLen(t.Context(), "short").Val(), c.XLen(t.Context(), "long").Val(); short < 200 || short > 400 || long < 2000 {
		t.Errorf("%d entries with maxlen=200, %d without", short, long)
	}
}

// Consumers may delete what they have read. A stream that somebody deleted is another matter: then
// the sink has lost everything.
func TestEmptiedStream(t *testing.T) {
	s := start(t)
	c, uri := s.client(), "redis://"+s.address+"/jobs"
	if r := fill(t, uri, 1, 0); r.Known || r.Expired {
		t.Errorf("a new stream: %+v", r)
	}
	if r := fill(t, uri, 2, 10); r.Known || r.Expired {
		t.Errorf("a stream without entries: %+v", r)
	}
	if err := c.XTrimMaxLen(t.Context(), "jobs", 0).Err(); err != nil {
		t.Fatal(err)
	}
	for epoch := range uint64(3) { // two of them by the same owner
		if r := fill(t, uri, 3+epoch/2, 0); r.Known || !r.Expired {
			t.Errorf("a stream whose entries were deleted: %+v", r)
		}
	}
	if err := c.Del(t.Context(), "jobs").Err(); err != nil {
		t.Fatal(err)
	}
	if r := fill(t, uri, 5, 0); r.Known || r.Expired {
		t.Errorf("a stream that was deleted: %+v", r)
	}
}

// In a cluster each node names the one that has a stream.
func TestCluster(t *testing.T) {
	ctx, bus := t.Context(), []string{free(t), free(t)}
	nodes := []*server{start(t, "--cluster-enabled", "yes", "--cluster-port", bus[0]), start(t, "--cluster-enabled", "yes", "--cluster-port", bus[1])}
	a, b := nodes[0].client(), nodes[1].client()
	host, port, _ := net.SplitHostPort(nodes[1].address)
	if err := errors.Join(a.ClusterAddSlotsRange(ctx, 0, 8191).Err(), b.ClusterAddSlotsRange(ctx, 8192, 16383).Err(), a.Do(ctx, "CLUSTER", "MEET", host, port, bus[1]).Err()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*redis.Client{a, b} {
		testkit.Eventually(t, "the cluster", func() bool { return strings.Contains(c.ClusterInfo(ctx).Val(), "cluster_state:ok") })
	}
	for _, name := range []string{"a", "b", "c", "d"} {
		fill(t, "redis://"+nodes[0].address+"/"+name, 1, 5)
	}
	if a.DBSize(ctx).Val() == 0 || a.DBSize(ctx).Val()+b.DBSize(ctx).Val() != 4 {
		t.Errorf("%d and %d streams", a.DBSize(ctx).Val(), b.DBSize(ctx).Val())
	}
}

// A server that doesn't answer must not hold up an owner that wants to end.
func TestStoppedServer(t *testing.T) {
	s := start(t)
	g := target("redis://"+s.address+"/x", 1)
	sink, err := New(g.Spec)
	if err != nil {
		t.Fatal(err)
	}
	l, err := sink.connect(t.Context(), func(l *link) error { _, err := l.do(t.Context(), "PING"); return err })
	if err != nil {
		t.Fatal(err)
	}
	if err := s.process.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(50*time.Millisecond, cancel)
	_, err = l.info(ctx, "x")
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want the end of the connection", err)
	}
	l.Close()
}

// dialed returns a link to a server.
func dialed(t *testing.T, address string) *link {
	t.Helper()
	l, err := (&Sink{config: &Config{}}).dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// A link sends no commands of its own, and doesn't replace a lost connection.
func TestLinkSendsOnlyItsCommands(t *testing.T) {
	s, ctx := start(t), t.Context()
	c := s.client()
	if err := c.ConfigResetStat(ctx).Err(); err != nil {
		t.Fatal(err)
	}
	l := dialed(t, s.address)
	if _, err := l.do(ctx, "PING"); err != nil {
		t.Fatal(err)
	}
	if stats := c.Info(ctx, "commandstats").Val(); strings.Count(stats, "cmdstat_") != 2 {
		t.Errorf("want only CONFIG RESETSTAT and PING:\n%s", stats)
	}
	if err := c.ClientKillByFilter(ctx, "TYPE", "normal").Err(); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if _, err := l.do(ctx, "PING"); err == nil {
			t.Error("a command was answered after the end of the connection")
		}
	}
}

// A failed transaction reports the command's own error, whether Redis refuses to queue it or to run it.
func TestTransactionNamesTheCause(t *testing.T) {
	s := start(t)
	for want, bad := range map[string]command{"ERR wrong number": {"XADD"}, "WRONGTYPE": {"XLEN", "text"}} {
		_, err := dialed(t, s.address).exec(t.Context(), slices.Values([]command{{"SET", "text", 1}, bad, {"PING"}}))
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v: got %v, want %s", bad, err, want)
		}
	}
}
