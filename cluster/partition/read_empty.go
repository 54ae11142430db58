package partition

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/monitoring/panics"
	"github.com/zankv/zankv/cluster/store"
)

// Empty answers requests for partitions of databases that don't exist yet, as an empty partition
// would. Its methods may be called concurrently.
type Empty struct {
	Limits *command.Limits
	Logger *slog.Logger     // for redis.log; may be nil
	Panics *panics.Recorder // as in Options

	mu struct {
		sync.Mutex        // held while a function runs
		of         string // database and digest of libraries
		libraries  script.Libraries
	}
}

// EmptyPartition names a partition that doesn't exist yet.
type EmptyPartition struct {
	Namespace string
	Database  int
	Cut       store.Partitioning
	Number    uint32
	// ScriptHost is required.
	ScriptHost ScriptHost
}

// errNeedsPartition ends an evaluation that only a real partition can finish.
var errNeedsPartition = errors.New("partition: the request needs a real partition")

// emptyToken is what WATCH gets from a partition that doesn't exist. It holds until the
// partition's first mutation. A leader of an earlier release takes the key for changed.
const emptyToken = "empty"

func watchedEmpty(w command.Watch) bool { return string(w.Token) == emptyToken }

// untouched reports whether the partition never had a mutation, not even one that is in flight.
func (eval *evaluator) untouched() bool {
	return !eval.memo.mutated && eval.applier.store.State().LastEvent.IsZero()
}

// Answer evaluates a request at the time now, in ms since 1970. A blocking command doesn't wait. If the
// request changes something, or needs stored code, Answer returns false and leaves it as it was. The database is
// created then, so Answer has to finish every script that only reads.
func (e *Empty) Answer(at EmptyPartition, req *command.Request, now int64) bool {
	run := &emptyRun{Empty: e, at: at, req: req, now: now, command: req.Spec.Name}
	run.tracer = tracer{of: req, used: new(traced)}
	run.scriptLog = scriptLog{logger: e.Logger, partition: fmt.Sprintf("%s-%d", at.Namespace, at.Number)}
	before := len(req.Reply.Buf)
	err := run.request()
	if err != nil {
		req.Reply.Rewind(before)
		req.Result = command.Result{}
	} else {
		run.writeLog()
	}
	if bug := notePanic(e.Panics, err, run.command, false); bug != "" {
		req.Reply.Error(bug.Error())
		return true
	}
	if errors.Is(err, command.ErrMemory) {
		req.Reply.Error(err.Error())
		return true
	}
	return err == nil
}

// emptyRun is one evaluation. It is the command.View, Tx, Feed and Scripts, and the script.Host.
type emptyRun struct {
	*Empty
	tracer
	scriptLog
	outbox  outbox
	at      EmptyPartition
	req     *command.Request
	now     int64
	err     error  // errNeedsPartition after the first mutation
	command string // the name of the command that has begun last
}

func (r *emptyRun) request() (err error) {
	defer panics.Catch(&err)
	req := r.req
	switch {
	case slices.ContainsFunc(req.Watched, func(w command.Watch) bool { return !watchedEmpty(w) }):
		req.Reply.NullArray() // the keys were watched in an earlier database of this name
		return nil
	case req.Spec == command.WatchRead:
		req.Reply.Array(len(req.Args) - 1)
		for range req.Args[1:] {
			req.Reply.BulkString(emptyToken)
		}
		return nil
	case !isTransaction(req):
		return r.evaluate(req.Spec, req.Args, &req.Reply)
	}
	req.Reply.Array(len(req.Queue))
	for _, q := range req.Queue {
		part := command.Reply{RESP3: req.Reply.RESP3, Account: req.Reply.Account}
		err := r.evaluate(q.Spec, q.Args, &part)
		req.Reply.Raw(part.Buf)
		part.Release()
		if err = cmp.Or(err, req.Reply.Err()); err != nil {
			return err
		}
	}
	return nil
}

func (r *emptyRun) evaluate(spec *command.Spec, args [][]byte, reply *command.Reply) error {
	if spec.Run == nil {
		return errNeedsPartition
	}
	r.command = spec.Name
	c := &command.Context{
		Spec: spec, Args: args, Reply: reply, Now: r.now, Random: rand.Uint64(), View: r, Tx: r, Scripts: r,
		Feed: r, Limits: r.Limits, Database: r.at.Database, Streams: true, JSON: true, FieldExpiry: true,
		SinglePartition: r.at.Cut.Partitions == 1, HashTags: r.at.Cut.Hash == store.HashCRC16,
		Closed: r.req.Scripting.Closed,
	}
	if err := c.Evaluate(); err != nil {
		return err
	}
	if c.More != nil {
		return errNeedsPartition
	}
	return r.err
}

// The view has no keys. It fails after a mutation, which it can't show.

func (r *emptyRun) Emit(*event.Mutation)                                     { r.err = errNeedsPartition }
func (r *emptyRun) Meta([]byte) (event.Meta, bool, error)                    { return event.Meta{}, false, r.err }
func (r *emptyRun) Keys(command.Range, func([]byte, *event.Meta) bool) error { return r.err }
func (r *emptyRun) Len() int64                                               { return 0 }

func (r *emptyRun) Element([]byte, *event.Meta, []byte) (command.Element, bool, error) {
	return command.Element{}, false, r.err
}

func (r *emptyRun) Elements([]byte, *event.Meta, command.Range, func([]byte, *command.Element) bool) error {
	return r.err
}

func (r *emptyRun) Scores([]byte, *event.Meta, command.ScoreRange, func(float64, []byte) bool) error {
	return r.err
}

func (r *emptyRun) CountScores([]byte, *event.Meta, command.ScoreRange) (int64, error) {
	return 0, r.err
}

// The feed has no events and no groups.

func (r *emptyRun) Ends() (before, last event.Position, err error)      { return before, last, nil }
func (r *emptyRun) Has(event.Position) bool                             { return false }
func (r *emptyRun) Events(uint64, func(event.Position) bool) error      { return nil }
func (r *emptyRun) Row([]byte) ([]byte, bool, error)                    { return nil, false, nil }
func (r *emptyRun) Rows(command.Range, func([]byte, []byte) bool) error { return nil }

func (r *emptyRun) Save([]event.Element, string, event.Position) (string, error) {
	return "", errNeedsPartition
}

// Eval implements command.Scripts. No script is stored here.
func (r *emptyRun) Eval(c *command.Context, byName bool, keys, args [][]byte) error {
	if byName {
		c.Reply.Error(command.ErrNoScript)
		return nil
	}
	r.declare(c.Spec, c.Args)
	run, problem := script.Compile(c.Args[1])
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	return r.limited(c.Reply, func() error { return script.Eval(c, run, keys, args, r) })
}

// Call implements command.Scripts. It keeps the libraries of the last database that has called one.
func (r *emptyRun) Call(c *command.Context) error {
	shared := r.req.Scripting.Shared
	if shared == nil {
		return errNeedsPartition
	}
	r.declare(c.Spec, c.Args)
	r.mu.Lock()
	defer r.mu.Unlock()
	if of := r.at.Namespace + " " + shared.Digest; of != r.mu.of {
		codes, err := rdb.Functions(shared.Dump, r.Limits.Event)
		if err != nil {
			return err
		}
		r.mu.of, r.mu.libraries = of, script.Libraries{}
		for _, code := range codes {
			l := r.mu.libraries.Stored(code)
			r.mu.libraries[l.Name] = l
		}
	}
	return r.limited(c.Reply, func() error { return r.mu.libraries.Call(c, r) })
}

// limited runs a script. If that exceeds its limits, it publishes nothing, and the error is the reply.
func (r *emptyRun) limited(reply *command.Reply, run func() error) error {
	published := len(r.req.Published)
	err := run()
	if !errors.Is(err, script.ErrLimit) {
		return err
	}
	r.req.Published = r.req.Published[:published]
	reply.Error(err.Error())
	return nil
}

func (r *emptyRun) Load(*command.Context, []byte) error { return errNeedsPartition }
func (r *emptyRun) Flush(*command.Context) error        { return errNeedsPartition }
func (r *emptyRun) Function(*command.Context) error     { return errNeedsPartition }

// Exists implements command.Scripts. The front end takes its answer from database 0.
func (r *emptyRun) Exists([]byte) (bool, error) { return false, nil }

// Publish implements script.Host.
func (r *emptyRun) Publish(m command.Publication) (int64, error) {
	return r.outbox.publish(r.req, m, r.Limits.Event, r.at.ScriptHost)
}

// Run implements script.Host.
func (r *emptyRun) Run(spec *command.Spec, args [][]byte, reply *command.Reply) error {
	switch {
	case spec.Scope == command.ScopeConnection:
		r.at.ScriptHost.AnswerScript(r.req.Scripting.Mode, spec, args, reply)
		return nil
	case spec.Run == nil:
		reply.Error(fmt.Sprintf(notInScript, spec.Name))
		return nil
	}
	local, feed := true, false
	eachKeyOf(spec, args, func(key []byte) bool {
		feed = feed || command.IsFeedKey(key)
		local = r.at.Cut.Partitions < 2 || r.at.Cut.PartitionOf(key) == r.at.Number
		return local
	})
	r.noteReads(spec, args)
	switch at := cursorArgument(spec); {
	case feed && spec.Flags&command.Write != 0:
		return errNeedsPartition
	case spec.Scope == command.ScopeNamespace && r.at.Cut.Partitions > 1:
		reply.Error(fmt.Sprintf(wholeInScript, spec.Name))
	case !local:
		reply.Error(notLocal)
	case at > 0:
		return r.scan(spec, args, at, reply)
	default:
		return r.evaluate(spec, args, reply)
	}
	return nil
}

// scan answers a script's scan. From any cursor, it has no further page.
func (r *emptyRun) scan(spec *command.Spec, args [][]byte, at int, reply *command.Reply) error {
	if _, problem := command.ParseCursor(args[at]); problem != "" {
		reply.Error(problem)
		return nil
	}
	args = slices.Clone(args)
	args[at] = nil // the beginning
	page := command.Reply{RESP3: reply.RESP3}
	if err := r.evaluate(spec, args, &page); err != nil || page.IsError() {
		reply.Buf = append(reply.Buf, page.Buf...)
		return err
	}
	reply.Array(2)
	reply.BulkString("0")
	reply.Array(0)
	return nil
}
