package partition

import (
	"bytes"

	"github.com/zankv/zankv/cluster/command"
)

// Bounds in bytes for the traces of one lane, which travel in one answer. The commands stay well below
// what may wait for a client in MONITOR.
const (
	tracedCommands = 256 << 10
	tracedReads    = 1 << 20
	tracedDenials  = 64 << 10
	tracedOverhead = 24 // of each argument and key
)

// traced counts the bytes in the traces of a lane.
type traced struct{ commands, reads, denials int }

// tracer records what the scripts of a request do, for MONITOR, CLIENT TRACKING and ACL LOG.
type tracer struct {
	of   *command.Request
	used *traced
	seen map[string]struct{} // keys that the front end knows of, or will from the trace
}

func (t *tracer) trace() *command.Trace {
	if t.of.Trace == nil {
		t.of.Trace = new(command.Trace)
	}
	return t.of.Trace
}

// declare notes the keys of a script that is about to run. The front end tracks those already.
func (t *tracer) declare(spec *command.Spec, args [][]byte) {
	if t.of.Scripting.Mode&command.TraceReads == 0 {
		return
	}
	if t.seen == nil {
		t.seen = make(map[string]struct{})
	}
	eachKeyOf(spec, args, func(key []byte) bool {
		t.seen[string(key)] = struct{}{}
		return true
	})
}

// Refusal implements script.Host.
func (t *tracer) Refusal(spec *command.Spec, args [][]byte, called bool) (problem string) {
	if t.of.Scripting.Caller == nil {
		return ""
	}
	denial, problem := t.of.Scripting.Caller.CheckCall(spec, args)
	if problem != "" && called {
		if t.used.denials += len(denial.Object) + tracedOverhead; t.used.denials <= tracedDenials {
			trace := t.trace()
			trace.Denied = append(trace.Denied, denial)
		}
	}
	return problem
}

// Trace implements script.Host.
func (t *tracer) Trace(args [][]byte) {
	if t.of.Scripting.Mode&command.TraceCommands == 0 {
		return
	}
	trace := t.trace()
	if t.used.commands += sizeOf(args) + len(args)*tracedOverhead; t.used.commands > tracedCommands {
		trace.Omitted++
		return
	}
	kept := make([][]byte, len(args))
	for i, a := range args {
		kept[i] = bytes.Clone(a)
	}
	trace.Commands = append(trace.Commands, kept)
}

// noteReads records the keys of a command if it only reads.
func (t *tracer) noteReads(spec *command.Spec, args [][]byte) {
	if t.of.Scripting.Mode&command.TraceReads == 0 || spec.Flags&command.ReadOnly == 0 {
		return
	}
	eachKeyOf(spec, args, func(key []byte) bool {
		if _, seen := t.seen[string(key)]; seen {
			return true
		}
		trace := t.trace()
		if t.used.reads += len(key) + tracedOverhead; t.used.reads > tracedReads {
			trace.MoreReads = true
			return false
		}
		t.seen[string(key)] = struct{}{}
		trace.Reads = append(trace.Reads, bytes.Clone(key))
		return true
	})
}
