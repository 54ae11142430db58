package resp

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/monitoring/panics"
)

// buggyBackend gives its executors' lanes to submit.
type buggyBackend struct {
	Backend
	submit func(exec Executor, reqs []*command.Request, done func())
}

type buggyExecutor struct {
	Executor
	backend *buggyBackend
}

func (b *buggyBackend) Executor(ns *Namespace, partition int) Executor {
	return buggyExecutor{b.Backend.Executor(ns, partition), b}
}

func (e buggyExecutor) Submit(reqs []*command.Request, done func()) {
	e.backend.submit(e.Executor, reqs, done)
}

func (e buggyExecutor) Read(req *command.Request) bool {
	if strings.HasSuffix(string(req.Args[1]), "planted-bug") {
		panic("planted")
	}
	return req.Spec.Name != "keys" && req.Spec.Name != "strlen" && e.Executor.Read(req) // those two take a lane
}

func recovering(o *Options) { o.Panics = panics.NewRecorder(slog.New(slog.DiscardHandler)) }

func withBuggyLanes(t *testing.T, submit func(Executor, []*command.Request, func())) *fakeNode {
	return newCluster(t, 1, func(o *Options) {
		recovering(o)
		o.Backend = &buggyBackend{o.Backend, submit}
	}, oneNamespace(2)).nodes[0]
}

// wantLast sends a pipeline, and reads until the connection ends.
func (c *client) wantLast(want string, lines ...string) {
	c.t.Helper()
	c.send(strings.Join(lines, "\r\n") + "\r\n")
	if got, err := io.ReadAll(c.rd); err != nil || string(got) != want {
		c.t.Errorf("%q: got %q and %v, want %q and the end", lines, got, err, want)
	}
	c.nc.Close()
	synctest.Wait()
}

func TestPanicWhileRepliesAreGathered(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := withBuggyLanes(t, func(exec Executor, reqs []*command.Request, done func()) {
			exec.Submit(reqs, func() {
				for _, req := range reqs {
					if req.Spec.Name == "keys" {
						req.Reply.Buf = []byte("no array")
					}
				}
				done()
			})
		})
		n.dial(NamespacePort).wantLast("+OK\r\n-"+command.InternalError("keys", false)+"\r\n",
			"SET a 1", "KEYS *", "GET a")
	})
}

// Here and below, the keys a and b lie in different partitions.
func TestPanicWhileACommandIsScattered(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		submitted := 0
		n := withBuggyLanes(t, func(exec Executor, reqs []*command.Request, done func()) {
			submitted += len(reqs)
			exec.Submit(reqs, done)
		})
		n.dial(NamespacePort).wantLast(":0\r\n-"+command.InternalError("mget", false)+"\r\n",
			"STRLEN a", "MGET a {b}planted-bug", "SET a 2")
		if submitted != 1 {
			t.Errorf("%d requests have run, want only STRLEN", submitted)
		}
	})
}

func TestPanicWithLanesUnderWay(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var held []*command.Request
		n := withBuggyLanes(t, func(_ Executor, reqs []*command.Request, _ func()) {
			if string(reqs[0].Args[1]) == "b" {
				panic("planted")
			}
			held = reqs
		})
		// The error would be taken for the reply to the first command, which may still take effect.
		n.dial(NamespacePort).wantLast("", "SET a 1", "SET b 2")
		if args := held[0].Args; string(args[1]) != "a" || string(args[2]) != "1" {
			t.Errorf("the request that is under way has become %q", args)
		}
		if held[0].Reply.Hold(1 << 20); n.srv.Stats().BufferBytes != 0 {
			t.Errorf("it has taken %d bytes that nobody returns", n.srv.Stats().BufferBytes)
		}
		n.dial(NamespacePort).wantLast("+PONG\r\n-"+command.InternalError("set", true)+"\r\n", "PING", "SET b 2")
	})
}

func init() {
	spec := command.Lookup([]byte("sort"))
	moreKeys := spec.MoreKeys
	spec.MoreKeys = func(dst []int, args [][]byte) []int {
		if len(args) > 1 && string(args[1]) == "planted-bug" {
			panic("planted")
		}
		return moreKeys(dst, args)
	}
}

// The sender doesn't have the bug, as if it ran another release.
func TestPanicWhileALaneIsDecoded(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		nodes := newCluster(t, 2, recovering, ns).nodes
		k := &call{ns: ns}
		k.Spec, k.Args = command.Lookup([]byte("sort")), [][]byte{[]byte("sort"), []byte("planted-bug")}
		var ls lanes
		ls.init(nodes[1].srv, false, nil)
		ls.add(k)
		ls.run()
		want := "-" + command.InternalError(forwardedCommand, false) + "\r\n"
		if string(k.Reply.Buf) != want {
			t.Errorf("a lane: got %q, want %q", k.Reply.Buf, want)
		}
		var got []byte
		_, err := nodes[1].srv.forwarder.read(nodes[0].node, k, func(part []byte) error {
			got = append(got, part...)
			return nil
		})
		if err != nil || string(got) != want {
			t.Errorf("a read in parts: got %q and %v, want %q", got, err, want)
		}
		nodes[1].dial(NamespacePort).want("+OK\r\n", "set", "k", "v")
	})
}
