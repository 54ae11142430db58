package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	sdk "github.com/youzan/go-zanredisdb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// built are the binaries under test.
var built processes.Binaries

func TestMain(m *testing.M) {
	redis.SetLogger(quiet{})
	sdk.SetLogger(0, nil)
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// quiet discards go-redis's messages about durations and connections.
type quiet struct{}

func (quiet) Printf(context.Context, string, ...any) {}

// run builds the binaries, runs the tests, and removes the shared cluster's files. With a helper's
// argument, it runs that helper instead.
func run(m *testing.M) (code int, err error) {
	if len(os.Args) > 1 && os.Args[1] == badDiskArg {
		return 1, behindBadDisk(os.Args[2:])
	}
	if len(os.Args) > 1 && os.Args[1] == goSuiteArg {
		return 0, runGoSuite(os.Args[2:])
	}
	testkit.MostlyWaiting()
	dir, err := os.MkdirTemp("", "zankv-e2e")
	if err != nil {
		return 1, err
	}
	if built, err = processes.Build(processes.Race); err != nil {
		return 1, errors.Join(err, os.RemoveAll(dir))
	}
	sharedDir = dir
	code = m.Run()
	if sharedStarted {
		if c, err := shared(); err == nil {
			c.Kill()
		}
	}
	if brokerStarted {
		if k, err := theBroker(); err == nil {
			k.Kill()
		}
	}
	return code, os.RemoveAll(dir)
}

// These are the shared cluster's namespaces besides default. Each test that counts or removes keys
// has its own.
const (
	nsConformance2 = "conformance2"
	nsConformance3 = "conformance3"
	nsConformance4 = "conformance4"
	nsScan         = "scan"
	nsFlush        = "flush"
	nsMurmur       = "murmur"
	nsQuorum       = "quorum"
	nsSecret       = "secret"
	nsNoForward    = "noforward"
	nsTail         = "tail"
	nsTypes        = "types"
	nsStream       = "stream"
	nsTables       = "tables"
	nsFeeds        = "feeds"
	nsFeedContent  = "feedcontent"
	nsFeedLife     = "feedlife"
	nsFeedResume   = "feedresume"
	nsFeedState    = "feedstate"
	nsRedefined    = "redefined"
	nsUsers        = "users"
)

var (
	sharedDir     string
	sharedStarted bool
	shared        = sync.OnceValues(func() (*processes.Cluster, error) {
		sharedStarted = true
		c, err := processes.Start(context.Background(), processes.Options{
			Binaries: built, Dir: sharedDir, Nodes: 3, Partitions: 4, Replicas: 3, Namespace: "default",
			Configure: steadyLeaders,
			Further: []string{nsConformance2, nsConformance3, nsConformance4, nsScan, nsFlush,
				nsMurmur, nsQuorum, nsSecret, nsNoForward, nsTail, nsTypes, nsStream, nsTables,
				nsFeeds, nsFeedContent, nsFeedLife, nsFeedResume, nsFeedState, nsUsers, nsRedefined},
		})
		if err != nil {
			return nil, err
		}
		// Until a node has found itself ready once, each namespace that a test creates makes it "starting".
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		for _, n := range c.Nodes {
			if err := n.Healthy(ctx); err != nil {
				c.Kill()
				return nil, err
			}
		}
		return c, nil
	})
)

// steadyLeaders keeps leaders where they were elected, for clusters that need no failover. A busy machine
// doesn't depose them, and they don't give partitions back to the preferred leaders.
func steadyLeaders(_ int, c *config.Config) { c.ElectionTick, c.LeaderReturnSeconds = 50, new(int64) }

// sharedCluster returns the cluster for tests that don't harm it. If the test fails, it prints the
// cluster's logs.
func sharedCluster(t *testing.T) *processes.Cluster {
	t.Helper()
	c, err := shared()
	if err != nil {
		t.Fatal(err)
	}
	showLogs(t, c.Logs)
	return c
}

// ownCluster starts a cluster that the test may harm.
func ownCluster(t *testing.T, o processes.Options) *processes.Cluster {
	t.Helper()
	o.Binaries, o.Dir, o.Namespace = built, t.TempDir(), "default"
	c, err := processes.Start(bounded(t), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	showLogs(t, c.Logs)
	return c
}

// namespace creates one of the shared cluster's namespaces and waits until all nodes serve it.
func namespace(t *testing.T, c *processes.Cluster, name string, flags ...string) {
	t.Helper()
	if _, err := c.CreateNamespace(t.Context(), name, flags...); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		awaitServed(t, n, name)
	}
}

func awaitServed(t *testing.T, n *processes.Node, name string) {
	t.Helper()
	testkit.Await(t, "namespace "+name+" on "+n.Name, func() error {
		err := plain(t, n.Bound(name)).Do(t.Context(), "DBSIZE").Err()
		if err != nil && strings.HasPrefix(err.Error(), "NOAUTH") {
			return nil
		}
		return err
	})
}

func showLogs(t *testing.T, logs func() string) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(logs())
		}
	})
}

// bounded returns the test's context with a timeout that only ends a hang.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

// boundedForPrograms is bounded for whole programs in other languages. Java takes minutes to start on a
// busy machine.
func boundedForPrograms(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// plain returns a client with an application's defaults, except that it never retries a command.
func plain(t *testing.T, addr string) *redis.Client {
	c := redis.NewClient(&redis.Options{
		Addr: addr, MaxRetries: -1, ReadTimeout: testkit.Patience, WriteTimeout: testkit.Patience,
	})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// must fails the test if err isn't nil.
func must(t *testing.T, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// program runs a command line to its end. A missing program fails the test, because a skipped test
// proves nothing.
func program(t *testing.T, name string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	done, err := processes.Run(bounded(t), name, args...)
	if err != nil {
		t.Fatalf("%v (`make deps-test` installs what tests need)", err)
	}
	return done.Stdout, done.Stderr, done.Code
}

// succeeds runs a command line that must exit with 0, and returns its standard output.
func succeeds(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, errs, code := program(t, name, args...)
	if code != 0 {
		t.Fatalf("%s %s: exit code %d\n%s%s", name, strings.Join(args, " "), code, out, errs)
	}
	return out
}

// port returns an address's port.
func port(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }
