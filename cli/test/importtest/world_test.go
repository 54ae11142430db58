package importtest

import (
	"context"
	"flag"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// `make conformance` sets this flag.
var server = flag.String("current", "redis-server", "path of the redis-server or valkey-server to import from")

var built = sync.OnceValues(func() (processes.Binaries, error) {
	logging.Disable()
	return processes.Build(processes.Race)
})

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

func connect(t *testing.T, address string, db int) *redis.Client {
	c := redis.NewClient(&redis.Options{
		Addr: address, DB: db, Protocol: 2, DisableIdentity: true, MaxRetries: -1, ReadTimeout: testkit.Patience,
	})
	t.Cleanup(func() { c.Close() })
	return c
}

// do runs commands that are separated by "|".
func do(t *testing.T, c *redis.Client, text string) {
	t.Helper()
	for line := range strings.SplitSeq(text, "|") {
		if err := c.Do(t.Context(), anys(strings.Fields(line))...).Err(); err != nil && err != redis.Nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
}

func anys[T any](words []T) (all []any) {
	for _, word := range words {
		all = append(all, word)
	}
	return all
}

// source is a real server.
type source struct {
	*processes.Redis
	*redis.Client
}

func startSource(t *testing.T, flags ...string) *source {
	t.Helper()
	testkit.NeedsProcess(t)
	flags = append([]string{"--repl-diskless-sync-delay", "0", "--repl-backlog-size", "64mb"}, flags...)
	r, err := processes.StartRedis(bounded(t), *server, t.TempDir(), flags...)
	must(t, err)
	t.Cleanup(r.Kill)
	return &source{r, connect(t, r.Addr(), 0)}
}

func (s *source) address() string { return s.Redis.Addr() }

func (s *source) info(t *testing.T, field string) string {
	t.Helper()
	text, err := s.Info(t.Context()).Result()
	must(t, err)
	_, value, _ := strings.Cut(text, "\n"+field+":")
	value, _, _ = strings.Cut(value, "\r")
	return value
}

// has reports whether the server knows a command.
func (s *source) has(t *testing.T, command string) bool {
	described, err := s.Do(t.Context(), "command", "info", command).Slice()
	must(t, err)
	return described[0] != nil
}

// startReplica starts a server that has caught up with s.
func (s *source) startReplica(t *testing.T) *source {
	host, port, _ := net.SplitHostPort(s.address())
	replica := startSource(t, "--replicaof", host, port)
	replica.awaitReplicated(t, s)
	return replica
}

func (s *source) awaitReplicated(t *testing.T, master *source) {
	t.Helper()
	testkit.Await(t, "the replica", func() error {
		got, want := s.info(t, "master_repl_offset"), master.info(t, "master_repl_offset")
		if got != want || s.info(t, "master_link_status") != "up" {
			return fmt.Errorf("it is at %s of %s", got, want)
		}
		return nil
	})
}

// world is a target cluster and an import into it.
type world struct {
	*testing.T
	processes.Binaries
	cluster  *processes.Cluster
	target   *redis.Client
	url, dir string
	importer *processes.Process
}

func newWorld(t *testing.T, sourceAddress string, nodes, partitions int, flags ...string) *world {
	t.Helper()
	w := &world{T: t, url: "redis://" + sourceAddress, dir: t.TempDir()}
	var err error
	w.Binaries, err = built()
	must(t, err)
	w.cluster = w.startCluster("dc-a", nodes, partitions, flags...)
	w.target = connect(t, w.address(), 0)
	return w
}

func (w *world) startCluster(id string, nodes, partitions int, flags ...string) *processes.Cluster {
	c, err := processes.Start(bounded(w.T), processes.Options{
		Binaries: w.Binaries, Dir: w.TempDir(), Nodes: nodes, Replicas: nodes, Partitions: partitions,
		Namespace: "default", ClusterID: id, NamespaceFlags: flags,
	})
	must(w.T, err)
	w.Cleanup(c.Kill)
	return c
}

func (w *world) address() string { return w.cluster.Nodes[0].Bound("default") }

func (w *world) nodes() string { return strings.Join(w.cluster.GRPCAddrs(), ",") }

func (w *world) line(flags ...string) []string {
	if !slices.Contains(flags, "--source") {
		flags = append([]string{"--source", w.url}, flags...)
	}
	return slices.Concat([]string{"import", "--nodes", w.nodes(), "--dir", w.dir}, flags)
}

// start starts an importer, and returns when it owns the import. It keeps the flags of its first start.
func (w *world) start(flags ...string) {
	w.Helper()
	if w.importer == nil {
		p := processes.New("importer", filepath.Join(w.TempDir(), "log"), w.CDC, w.line(flags...)...)
		w.importer = p
		w.Cleanup(func() {
			if p.Kill(); w.Failed() {
				w.Log(p.LogTail())
			}
		})
	}
	must(w.T, w.importer.StartUntil(bounded(w.T), "importing "))
}

// says waits for a text from the current importer.
func (w *world) says(text string) {
	w.Helper()
	must(w.T, w.importer.AwaitOutput(bounded(w.T), text))
}

// run runs the command to its end, and checks its exit code and some texts. It returns the output.
func (w *world) run(flags string, code int, texts ...string) string {
	w.Helper()
	done, err := processes.Run(bounded(w.T), w.CDC, w.line(strings.Fields(flags)...)...)
	must(w.T, err)
	out := done.Stdout + done.Stderr
	for _, text := range texts {
		if !strings.Contains(out, text) {
			w.Errorf("import %s doesn't say %q:\n%s", flags, text, out)
		}
	}
	if done.Code != code {
		w.Fatalf("import %s: exit code %d, want %d:\n%s", flags, done.Code, code, out)
	}
	return out
}

// cutOver ends the import. A busy machine may need longer than the default pause.
func (w *world) cutOver(flags ...string) {
	w.Helper()
	w.run("--cutover --max-pause 1m "+strings.Join(flags, " "), 0, "finished: both sides were equal")
	if w.importer != nil && w.importer.PID() != 0 {
		must(w.T, w.importer.Wait(bounded(w.T)))
	}
}

// stops waits until the importer exits with a text.
func (w *world) stops(text string) {
	w.Helper()
	err := w.importer.Wait(bounded(w.T))
	if out, _ := w.importer.Output(); err == nil || !strings.Contains(out, text) {
		w.Fatalf("the importer ended with %v, want %q:\n%s", err, text, out)
	}
}

// reached writes a key at the source, and waits for it in the target.
func (w *world) reached(s *redis.Client, key string) {
	w.Helper()
	want, err := s.Incr(w.Context(), key).Result()
	must(w.T, err)
	testkit.Await(w.T, key, func() error {
		if w.importer.PID() != 0 {
			must(w.T, w.importer.Alive())
		}
		if got, err := w.target.Get(w.Context(), key).Int64(); got != want {
			return fmt.Errorf("got %d and %w, want %d", got, err, want)
		}
		return nil
	})
}

func (w *world) checkClosed(closed bool) {
	w.Helper()
	err := w.target.Del(w.Context(), "no such key").Err()
	if closed != redis.HasErrorPrefix(err, "The cluster is only allowing syncer write") || !closed && err != nil {
		w.Fatalf("a write gives %v, want closed %t", err, closed)
	}
}

// doctor waits until that command has an exit code and some texts.
func (w *world) doctor(code int, texts ...string) {
	w.Helper()
	processes.Await(w.T, "the check", func(ctx context.Context) error {
		done, err := processes.Run(ctx, w.CDC, "doctor", "--nodes", w.nodes())
		for _, text := range texts {
			if err == nil && (done.Code != code || !strings.Contains(done.Stdout, text)) {
				err = fmt.Errorf("want %d and %q: %+v", code, text, done)
			}
		}
		return err
	})
}

func (s *source) awaitLinked(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "the replica has a link", func() bool { return s.info(t, "master_link_status") == "up" })
}
