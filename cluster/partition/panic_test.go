package partition

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/monitoring/panics"
)

func recovering(t *testing.T) (*cluster, *panics.Recorder) {
	recorder := panics.NewRecorder(slog.New(slog.DiscardHandler))
	return newCluster(t, 3, func(o *Options) { o.Panics = recorder }), recorder
}

// withBug returns a request with a Spec of its own, which calls bug after the command has run.
func withBug(line string, bug func(c *command.Context)) *command.Request {
	req := request(strings.Fields(line)...)
	spec, run := *req.Spec, req.Spec.Run
	spec.Run = func(c *command.Context) error {
		err := run(c)
		if err == nil {
			bug(c)
		}
		return err
	}
	req.Spec = &spec
	return req
}

func crash(*command.Context) { panic("planted") }

func internalReply(name string, partial bool) string {
	return "-" + command.InternalError(name, partial) + "\r\n"
}

func init() {
	spec := command.Lookup([]byte("append"))
	run := spec.Run
	spec.Run = func(c *command.Context) error { // for ways into a partition that find commands by name
		err := run(c)
		if string(c.Args[2]) == "planted-bug" {
			crash(c)
		}
		return err
	}
}

func TestPanicLeavesTheBatchToOthers(t *testing.T) {
	for name, bug := range map[string]func(*command.Context){
		"after its mutation": crash,
		"an error after it":  func(c *command.Context) { c.Reply.Rewind(0); c.Reply.Error("ERR late") },
		"with a spoilt context": func(c *command.Context) {
			c.NoExpiry, c.Limits, c.Scripts = true, &command.Limits{}, nil
			crash(c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c, recorder := recovering(t)
				m := c.leader()
				from := m.replica.log.LastIndex()
				reqs := []*command.Request{
					request("rpush", "l", "a"), withBug("rpush l lost", bug), request("rpush", "l", "b"),
					eval("return table.concat(redis.call('lrange', 'l', 0, -1))"),
				}
				m.submit(reqs...)
				for i, want := range []string{":1\r\n", internalReply("rpush", false), ":2\r\n", bulk("ab")} {
					expect(t, fmt.Sprint("request ", i), string(reqs[i].Reply.Buf), want)
					if reqs[i].Outcome != command.Answered {
						t.Errorf("request %d has the outcome %d", i, reqs[i].Outcome)
					}
				}
				entries, counts := m.replica.log.LastIndex()-from, recorder.Counts()
				if entries != 1 || len(counts) != 1 {
					t.Errorf("%d entries and the panics %v, want one of each", entries, counts)
				}
				c.equal()
			})
		})
	}
}

// Emit reads a key's old value when the mutation is already in the batch.
func TestPanicInsideEmit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := recovering(t)
		c.do("set", "k", "old")
		c.onGoroutine(func(r *Replica) bool { r.evaluator.memo.oldValues = new(true); return true })
		req, eval := request("set", "k", "lost"), c.leader().replica.evaluator
		spec, run, applier := *req.Spec, req.Spec.Run, eval.applier
		req.Spec, spec.Run = &spec, func(c *command.Context) error {
			c.Tx = beforeEmit{c.Tx, func() { eval.applier = nil }}
			defer func() { eval.applier = applier }()
			return run(c)
		}
		expect(t, "SET", c.leader().run(req), internalReply("set", false))
		expect(t, "the next write", c.do("append", "k", "er"), ":5\r\n")
		c.equal()
	})
}

type beforeEmit struct {
	command.Tx
	do func()
}

func (b beforeEmit) Emit(m *event.Mutation) { b.do(); b.Tx.Emit(m) }

func TestPanicRevertsOwnRows(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := recovering(t)
		m := c.leader()
		c.do("set", "k", "v")
		tx := exec("set k lost", "append k planted-bug")
		load := request("function", "load", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
		tx.Queue = slices.Insert(tx.Queue, 0, command.Queued{Spec: load.Spec, Args: load.Args})
		expect(t, "EXEC", m.run(tx), internalReply("append", false))
		expect(t, "the libraries", c.do("function", "list"), "*0\r\n")

		create := func() *command.Request {
			req := request("xgroup", "create", "__cdc__:default:0", "g", "$")
			req.Spec, _, _ = command.Resolve(req.Args, &command.DefaultLimits)
			return req
		}
		broken := create()
		spec, run := *broken.Spec, broken.Spec.Run
		broken.Spec, spec.Run = &spec, func(c *command.Context) error { defer crash(c); return run(c) }
		expect(t, "XGROUP", m.run(broken), internalReply("xgroup|create", false))
		c.onGoroutine(func(r *Replica) bool {
			if len(r.flights.moves) > 0 {
				t.Errorf("consumers still move: %v", r.flights.moves)
			}
			return true
		})
		expect(t, "XGROUP again", m.run(create()), "+OK\r\n")
		c.equal()
	})
}

func TestLibraryWorksAfterAPanic(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := recovering(t)
		c.do("function", "load", "#!lua name=l\nlocal calls = 0\n"+
			"redis.register_function('f', function(_, args) calls = calls + 1 "+
			"redis.call('append', 'k', args[1]) return calls end)")
		expect(t, "a call", c.do("fcall", "f", "0", "a"), ":1\r\n")
		expect(t, "the bug", c.do("fcall", "f", "0", "planted-bug"), internalReply("append", false))
		expect(t, "a call in a new state", c.do("fcall", "f", "0", "b"), ":1\r\n")
		expect(t, "the key", c.do("get", "k"), bulk("ab"))
	})
}

func TestPanicAfterAPageAdmitsItsChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := recovering(t)
		pages := withBug("incr n", func(c *command.Context) {
			if c.Resume != nil {
				crash(c)
			}
			c.More = []byte("next")
		})
		want := strings.TrimSpace(command.Interrupted) + ": ERR internal error in 'incr'\r\n"
		expect(t, "the command", c.leader().run(pages), want)
		expect(t, "the first page", c.do("get", "n"), bulk("1"))
	})
}

func TestPanicWhileReadingAhead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := recovering(t)
		req := withBug("copy from to", func(c *command.Context) {
			c.Ahead.Read = func(command.ElementReader) (*command.Elements, error) { panic("planted") }
		})
		next := request("set", "from", "v")
		c.leader().submit(req, next)
		expect(t, "COPY", string(req.Reply.Buf), internalReply("copy", false))
		expect(t, "the next writer of its key", string(next.Reply.Buf), "+OK\r\n")
	})
}

// Closing the replica needs the state lock, and its store must have no open snapshot.
func TestPanicInAReadInParts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := recovering(t)
		c.do("rpush", "l", strings.Repeat("x", 100<<10), "y")
		req := withBug("lrange l 0 -1", crash)
		req.ReadStale, req.Reply.Spill = true, func([]byte) error { return nil }
		if !c.leader().replica.Read(req) || req.Outcome != command.Unknown || len(req.Reply.Buf) > 0 {
			t.Errorf("got the outcome %d and %.80q, want Unknown without an error", req.Outcome, req.Reply.Buf)
		}
	})
}

func TestPanicRefusesAnImportsUnit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, recorder := recovering(t)
		c.beginImport()
		broken := importUnit(2, "set k lost|append k planted-bug")
		if at, err := c.imports(0, importUnit(1, "set k v"), broken); at != 1 || err != nil {
			t.Fatalf("the import is at %d, want 1: %v", at, err)
		}
		_, err := c.imports(1, broken)
		wantRefusal(t, err, command.InternalError("append", false))
		expect(t, "the key", c.do("get", "k"), bulk("v"))
		if counts := recorder.Counts(); len(counts) != 1 || counts[0].Command != "append" {
			t.Errorf("panics: %v", counts)
		}
		c.equal()
	})
}
