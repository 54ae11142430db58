package resp

import (
	"cmp"
	"slices"

	"github.com/tidwall/redcon"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// Flags of a command in forward.proto.
const (
	flagRESP3       = 1
	flagStale       = 2
	flagLarge       = 4
	flagTransaction = 8
)

// peekWord comes before a command with Request.Peek. It is no flag, because a node that doesn't know it must
// refuse the command instead of taking something.
const peekWord = "peek"

// snapshotWord comes before an MGET whose reply is wanted in parts. A node that doesn't know it must refuse the
// command: it would read without a snapshot, and begin the reply again if a write came between.
const snapshotWord = "snapshot"

// noPeek is the complete reply to a command that was refused for its peekWord.
const noPeek = "-ERR the partition's leader can't wait without taking\r\n"

// outcomeLarge is the outcome in forward.proto for a read whose reply is too large for an answer.
const outcomeLarge = 4

func encodeLane(l *lane) *forwardpb.Lane {
	size := 0
	for _, k := range l.calls {
		size += sizeOf(k.Args)
	}
	w := &forwardpb.Lane{
		Namespace: l.ns.Name, Partition: uint32(l.partition), Partitions: uint32(l.ns.Partitions),
		Commands: make([]byte, 0, size), Flags: make([]byte, 0, len(l.calls)), Password: []byte(l.ns.Password),
	}
	reads := !l.writes()
	for _, k := range l.calls {
		args := k.Args
		if k.Peek {
			args = append([][]byte{[]byte(peekWord)}, args...)
		}
		if k.Scripting.Caller != nil {
			args = append([][]byte{[]byte(restrictedWord)}, args...)
		}
		w.Commands = appendCommand(w.Commands, args)
		if shared := k.Scripting.Shared; shared != nil { // the same for all calls of a round
			w.LibrariesDigest, w.Libraries = []byte(shared.Digest), shared.Dump
		}
		flags := flagsOf(k)
		if reads && k.mayBeLarge() {
			flags |= flagLarge
		}
		if k.Spec == command.Exec {
			flags |= flagTransaction
			w.Transactions = append(w.Transactions, encodeTransaction(&k.Request))
		}
		w.Flags = append(w.Flags, flags)
	}
	return w
}

func (l *lane) writes() bool {
	return slices.ContainsFunc(l.calls, (*call).isWrite)
}

func flagsOf(k *call) (flags byte) {
	if k.Reply.RESP3 {
		flags |= flagRESP3
	}
	if k.ReadStale {
		flags |= flagStale
	}
	return flags | byte(k.Scripting.Mode&flagsScripting)
}

func encodeTransaction(req *command.Request) *forwardpb.Transaction {
	size := 0
	for i := range req.Queue {
		size += sizeOf(req.Queue[i].Args)
	}
	t := &forwardpb.Transaction{Queued: uint32(len(req.Queue)), Commands: make([]byte, 0, size)}
	for i := range req.Queue {
		t.Commands = appendCommand(t.Commands, req.Queue[i].Args)
	}
	for i := range req.Watched {
		t.Watched = append(t.Watched, &forwardpb.Watch{Key: req.Watched[i].Key, Token: req.Watched[i].Token})
	}
	return t
}

// appendPublished appends the messages of a lane's command with the given index.
func appendPublished(dst []*forwardpb.Published, index int, published []command.Publication) []*forwardpb.Published {
	for _, p := range published {
		dst = append(dst, &forwardpb.Published{
			Command: uint32(index), Sharded: p.Sharded, Channel: p.Channel, Message: p.Message, Loss: uint32(p.Loss),
		})
	}
	return dst
}

// publishedBy returns the messages of a lane's commands by their index.
func publishedBy(wire []*forwardpb.Published) map[int][]command.Publication {
	if len(wire) == 0 {
		return nil
	}
	published := map[int][]command.Publication{}
	for _, p := range wire {
		published[int(p.Command)] = append(published[int(p.Command)], command.Publication{
			Sharded: p.Sharded, Channel: p.Channel, Message: p.Message, Loss: command.Loss(p.Loss),
		})
	}
	return published
}

// sizeOf estimates a command's size in RESP.
func sizeOf(args [][]byte) int {
	n := 16
	for _, a := range args {
		n += len(a) + 16
	}
	return n
}

func appendCommand(dst []byte, args [][]byte) []byte {
	dst = redcon.AppendArray(dst, len(args))
	for _, a := range args {
		dst = redcon.AppendBulk(dst, a)
	}
	return dst
}

// decoder reads commands from another node. Its results point into buf.
type decoder struct {
	parser     parser
	buf        []byte
	limits     *command.Limits
	peek       bool // the last command has Request.Peek
	restricted bool // it has the lane's user
}

func (s *Server) newDecoder(buf []byte) *decoder {
	return &decoder{parser: newParser(s.opt.MaxBulk, maxFrame), buf: buf, limits: &s.opt.Limits}
}

// next reads a command. problem is this node's objection to it, since nodes may differ in their
// limits. ok is false if the command can't be parsed or isn't one for a partition.
func (d *decoder) next() (spec *command.Spec, args [][]byte, problem string, ok bool) {
	whole, err := d.parser.next(d.buf, false)
	if err != nil || !whole || d.parser.typed || d.parser.count() == 0 {
		return nil, nil, "", false
	}
	args = make([][]byte, d.parser.count())
	for i := range args {
		args[i] = d.parser.arg(d.buf, i)
	}
	if d.restricted = string(args[0]) == restrictedWord && len(args) > 1; d.restricted {
		args = args[1:]
	}
	if d.peek = string(args[0]) == peekWord && len(args) > 1; d.peek {
		args = args[1:]
	}
	if string(args[0]) == snapshotWord && len(args) > 1 {
		args = args[1:]
	}
	if step := cmp.Or(command.LookupRangeStep(args), command.LookupIndexStep(args)); step != nil {
		return step, args, "", true
	}
	spec, _, problem = command.Resolve(args, d.limits)
	switch {
	case problem != "":
		spec, _ = command.LookupStale(args[0])
		return spec, args, problem, spec != nil
	case spec.Name == command.WatchRead.Name:
		return command.WatchRead, args, "", true
	}
	return spec, args, "", spec.Run != nil || spec == command.Exec
}

// decode turns a lane's commands into requests, which point into the lane. It returns none if a
// command can't be parsed or is unknown here. Requests that this node objects to are answered
// already.
func (s *Server) decode(l *forwardpb.Lane) (reqs []*command.Request) {
	if len(l.Flags) > maxCalls {
		return nil
	}
	d := s.newDecoder(l.Commands)
	all := make([]command.Request, len(l.Flags))
	transactions, shared := l.Transactions, sharedOf(l)
	for i, flags := range l.Flags {
		spec, args, problem, ok := d.next()
		if !ok || (spec == command.Exec) != (flags&flagTransaction != 0) {
			return nil
		}
		req := &all[i]
		*req = command.Request{Spec: spec, Args: args, Peek: d.peek, ReadStale: flags&flagStale != 0}
		req.Reply.RESP3 = flags&flagRESP3 != 0
		req.Scripting.Mode = command.ScriptMode(flags) & flagsScripting
		req.Scripting.Shared = shared
		if d.restricted {
			req.Scripting.Caller = s.laneUsers.decode(l.User)
		}
		if spec == command.Exec && problem == "" {
			if len(transactions) == 0 {
				return nil
			}
			if problem, ok = s.decodeTransaction(req, transactions[0]); !ok {
				return nil
			}
			transactions = transactions[1:]
		}
		if problem != "" {
			req.Reply.Error(problem)
			req.Outcome = command.Answered
		}
		reqs = append(reqs, req)
	}
	return reqs
}

// decodeTransaction adds an EXEC's queued commands and watched keys to its request.
func (s *Server) decodeTransaction(req *command.Request, t *forwardpb.Transaction) (problem string, ok bool) {
	if t.Queued > maxFrame/queuedOverhead { // more than any node queues
		return "", false
	}
	d := s.newDecoder(t.Commands)
	for range t.Queued {
		spec, args, problem, ok := d.next()
		if !ok || spec == command.Exec || spec.Scope == command.ScopeConnection {
			return "", false
		}
		if problem != "" {
			return execAbortFor + problem, true
		}
		req.Queue = append(req.Queue, command.Queued{Spec: spec, Args: args})
	}
	for _, w := range t.Watched {
		req.Watched = append(req.Watched, command.Watch{Key: w.Key, Token: w.Token})
	}
	return "", true
}
