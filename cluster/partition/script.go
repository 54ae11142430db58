package partition

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
)

// scripts runs the scripts of clients. It implements command.Scripts and script.Host.
//
// A script is evaluated like the commands of a transaction: each command that it calls sees the
// changes of the former ones, and all changes go into the open batch. Only they are replicated.
//
// The commands of a transaction wait for their keys before they are evaluated. A script may use
// keys that it didn't declare. If such a key is in flight in another batch, the script's changes
// are reverted, and it runs again when nothing is in flight (see leader.runAlone).
type scripts struct {
	eval    *evaluator
	req     *command.Request // the request that is evaluated
	outbox  outbox           // of that request
	ran     time.Duration    // all scripts so far
	wrote   bool             // the running script has called a command that writes
	flushed bool             // the request has flushed the scripts, whose rows are still there
	long    string           // scriptTurns.long, if the request had a long script
	tag     uint64           // for script.Kill; it never changes
	page    command.Reply
	cursors *laneCursors
	tracer
	scriptLog
}

var (
	// errAlone ends an evaluation that has to be repeated with nothing in flight.
	errAlone = errors.New("partition: the script needs the partition for itself")
	// errFull ends a script whose changes don't fit into an event.
	errFull = errors.New("partition: the event is too large")
	// errTouched ends a script with too many writes that change nothing.
	errTouched = fmt.Errorf("ERR the script writes more than max_event_bytes: %w", script.ErrLimit)
	// errPublished ends a script that publishes too much.
	errPublished = fmt.Errorf("ERR the script publishes more than max_event_bytes: %w", script.ErrLimit)
)

// begin prepares the evaluation of a request, which may be a repeated one.
func (s *scripts) begin(l *queuedLane, req *command.Request) {
	s.req, s.outbox, req.Result = req, outbox{}, command.Result{}
	s.cursors, s.flushed = &l.cursors, false
	s.scriptLog = scriptLog{logger: s.eval.opts.Logger, partition: s.eval.name}
	s.tracer = tracer{of: req, used: &l.traced}
	if memo := &s.eval.memo; memo.changed != nil {
		memo.forgetLibraries()
	}
}

// Error texts of commands in scripts. The first is Redis Cluster's.
const (
	notLocal      = "ERR Script attempted to access a non local key in a cluster node"
	wholeInScript = "ERR '%s' in a script needs a namespace of one partition"
	notInScript   = "ERR '%s' isn't available in scripts"
)

// Eval implements command.Scripts.
func (s *scripts) Eval(c *command.Context, byName bool, keys, args [][]byte) error {
	reply := c.Reply
	run, problem, err := s.find(c.Args[1], byName)
	if err != nil {
		return err
	}
	if problem != "" {
		reply.Error(problem)
		return nil
	}
	// Old values may be written only while the links are held. A standby stays closed for that, because clients
	// would build on the values that are being replaced.
	if c.Closed = s.req.Scripting.Closed; strings.HasPrefix(run.Body, command.TakesBack) {
		c.Closed = !s.eval.peers.SyncRecords().Halted()
	}
	return s.revertible(run.SHA, reply, func() error { return script.Eval(c, run, keys, args, s) })
}

// revertible runs a script, and reverts its changes if it exceeds its limits.
func (s *scripts) revertible(name string, reply *command.Reply, run func() error) error {
	eval, b := s.eval, s.eval.proposer.open
	before, flushed, published := len(b.ev.Mutations), b.flushed, len(s.req.Published)
	touched := eval.touches.savepoint(b)
	s.declare(eval.ctx.Spec, eval.ctx.Args)
	eval.noteScript(name)
	called, began := eval.ctx.Args[1], eval.opts.Clock()
	s.wrote = false
	err := run()
	took := eval.opts.Clock().Sub(began)
	if s.ran += took; took >= longCommand || script.TookTooLong(err) {
		s.long = string(called)
	}
	switch {
	case errors.Is(err, script.ErrLimit):
		eval.rollback(b, before)
		eval.touches.revert(touched)
		b.flushed, s.req.Published = flushed, s.req.Published[:published]
		reply.Error(err.Error())
	case !errors.Is(err, errFull):
		return err
	}
	return nil
}

// Run implements script.Host.
func (s *scripts) Run(spec *command.Spec, args [][]byte, reply *command.Reply) error {
	eval, b := s.eval, s.eval.proposer.open
	switch {
	case spec.Scope == command.ScopeConnection && eval.opts.ScriptHost != nil:
		eval.opts.ScriptHost.AnswerScript(s.req.Scripting.Mode, spec, args, reply)
		return nil
	case spec.Run == nil:
		reply.Error(fmt.Sprintf(notInScript, spec.Name))
		return nil
	case spec.Scope == command.ScopeNamespace && eval.opts.Cut.Partitions > 1:
		reply.Error(fmt.Sprintf(wholeInScript, spec.Name))
		return nil
	case spec.Scope == command.ScopeNamespace && !b.whole:
		return errAlone
	}
	local, landed := true, true
	var feed []byte
	eachKeyOf(spec, args, func(key []byte) bool {
		if command.IsFeedKey(key) {
			feed = key
		}
		local = eval.opts.Cut.Partitions < 2 || eval.opts.Cut.PartitionOf(key) == eval.opts.Partition
		at, flying := eval.flights.keys[string(key)]
		landed = !flying || at.batch == b
		return local && landed
	})
	switch {
	case feed != nil && spec.Flags&command.Write != 0 && spec.Flags&command.ReadOnly == 0:
		reply.Error(command.ErrFeedReadOnly + "'" + string(feed) + "'")
		return nil
	case !local:
		reply.Error(notLocal)
		return nil
	case !landed:
		return errAlone
	case !s.wrote && needsMore(eval.group.Space(), spec): // as in Redis, a script that has begun to write may finish
		reply.Error(eval.spaceText())
		return nil
	}
	s.wrote = s.wrote || spec.Flags&(command.Write|command.MayWrite) == command.Write
	s.noteReads(spec, args)
	eval.tx.command = spec.Name
	var err error
	if at := cursorArgument(spec); at > 0 {
		err = s.scan(spec, args, at, reply)
	} else {
		err = eval.runPages(spec, args, reply, b)
	}
	if err == nil && b.Bytes > eval.opts.MaxEventBytes {
		return errFull
	}
	if err == nil && eval.touches.bytes > eval.opts.MaxEventBytes {
		return errTouched
	}
	return err
}

// Publish implements script.Host. The messages leave with the answer, so the client's node sends them
// in the order of its commands.
func (s *scripts) Publish(m command.Publication) (receivers int64, err error) {
	return s.outbox.publish(s.req, m, s.eval.opts.MaxEventBytes, s.eval.opts.ScriptHost)
}

// outbox counts the bytes of the messages that a request has published.
type outbox struct{ sent int }

// publish adds a message to a request's result, and returns the number of its subscribers. host may be nil.
func (o *outbox) publish(req *command.Request, m command.Publication, limit int, host ScriptHost) (int64, error) {
	if o.sent += len(m.Channel) + len(m.Message) + mutationOverhead; o.sent > limit {
		return 0, errPublished
	}
	m.Channel, m.Message = bytes.Clone(m.Channel), bytes.Clone(m.Message)
	req.Published = append(req.Published, m)
	if host == nil {
		return 0, nil
	}
	return host.Subscribers(m.Sharded, m.Channel), nil
}

// runAlone reverts what a request has changed. The request runs again when nothing is in flight.
func (ld *leader) runAlone(l *queuedLane, req *command.Request, b *batch, before int) {
	ld.evaluator.rollback(b, before)
	b.whole, b.flushed = false, false
	req.Alone = true
	l.postpone(req)
}

// runPages evaluates a command with all its pages, as a part of the open batch.
func (eval *evaluator) runPages(spec *command.Spec, args [][]byte, reply *command.Reply, b *batch) error {
	return eval.evaluatePages(eval.prepare(spec, args, reply, b), b)
}

// evaluatePages is runPages for a prepared context.
func (eval *evaluator) evaluatePages(c *command.Context, b *batch) error {
	reply, begin := c.Reply, len(c.Reply.Buf)
	for {
		if err := c.Evaluate(); err != nil {
			return err
		}
		if c.More == nil || b.Bytes > eval.opts.MaxEventBytes {
			break
		}
		c.Resume, reply.Buf = c.More, reply.Buf[:begin]
	}
	eval.lookups.take(c)
	c.Resume, c.More = nil, nil
	return eval.whole.takeError()
}

// The scripts that EVALSHA knows are rows of each partition: event.OwnScript, with the SHA-1 in
// hexadecimal digits as id and the body as value. The leader also remembers those that it ran.

// keptScripts and keptBodies bound the scripts that a leader remembers, and their bytes without the last one.
const (
	keptScripts = 1000
	keptBodies  = 4 << 20
)

// find returns the script for EVAL or EVALSHA. problem is the error reply, or "".
func (s *scripts) find(name []byte, byName bool) (run *script.Script, problem string, err error) {
	if !byName {
		if run, problem = script.Compile(name); problem == "" {
			s.remember(run)
			err = s.noteUnstored(run)
		}
		return run, problem, err
	}
	sha := script.LowerCase(name)
	if run = s.eval.memo.scripts[string(sha)]; run != nil {
		return run, "", nil
	}
	body, ok, err := s.eval.applier.store.OwnValue(nil, event.OwnScript, sha)
	if err != nil || !ok {
		return nil, command.ErrNoScript, err
	}
	if run, problem = script.Compile(body); problem == "" {
		s.remember(run)
	}
	return run, problem, nil
}

// noteUnstored tells the front end if the partition has no row of a script.
func (s *scripts) noteUnstored(run *script.Script) error {
	if s.eval.memo.stored[run.SHA] || s.req.Scripting.Closed { // the front end would try to store it after each call
		return nil
	}
	if caller := s.req.Scripting.Caller; caller != nil && !caller.MayLoadScripts() {
		return nil // the front end would store a flushed script again
	}
	_, stored, err := s.eval.applier.store.OwnValue(nil, event.OwnScript, []byte(run.SHA))
	stored = stored && !s.flushed
	s.eval.memo.stored[run.SHA], s.req.Unstored = stored, s.req.Unstored || !stored
	return err
}

func (s *scripts) remember(run *script.Script) {
	known := s.eval.memo.scripts
	if known[run.SHA] != nil {
		return
	}
	if len(known) == 0 || len(known) >= keptScripts || s.eval.memo.bodies > keptBodies {
		clear(known)
		clear(s.eval.memo.stored)
		clear(s.eval.memo.loaded)
		s.eval.memo.bodies = 0
	}
	known[run.SHA] = run
	s.eval.memo.bodies += len(run.Body)
}

// Load implements command.Scripts. In a closed partition only the leader remembers the script, and the front end
// repeats the command until the partition opens.
func (s *scripts) Load(c *command.Context, body []byte) error {
	run, problem := script.Compile(body)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	_, stored, err := s.eval.applier.store.OwnValue(nil, event.OwnScript, []byte(run.SHA))
	if err != nil {
		return err
	}
	if !stored && s.req.Scripting.Closed {
		s.req.Unstored = true
	} else if !stored {
		s.change(run.SHA, run.Body)
	}
	s.remember(run)
	s.eval.memo.loaded[run.SHA] = true
	c.Reply.BulkString(run.SHA)
	return nil
}

// change writes the row of a script, or removes it if there is no code. The client's answer then
// waits for the batch.
func (s *scripts) change(name, code string) {
	b := s.eval.proposer.open
	b.ev.Own = append(b.ev.Own, event.OwnChange{Kind: event.OwnScript, ID: []byte(name), Value: []byte(code)})
	b.Bytes += mutationOverhead + len(name) + len(code)
	s.eval.view.dirty = true
}

// Exists implements command.Scripts.
func (s *scripts) Exists(name []byte) (bool, error) {
	sha := script.LowerCase(name)
	if s.eval.memo.scripts[string(sha)] != nil {
		return true, nil
	}
	_, ok, err := s.eval.applier.store.OwnValue(nil, event.OwnScript, sha)
	return ok, err
}

// Flush implements command.Scripts. The command is a barrier, so nobody reads the old rows before
// they are removed.
func (s *scripts) Flush(c *command.Context) error {
	clear(s.eval.memo.scripts)
	s.flushed = true
	err := s.eval.applier.store.Own(event.OwnScript, func(id, _ []byte) bool {
		s.change(string(id), "")
		return true
	})
	if err == nil {
		c.Reply.OK()
	}
	return err
}
