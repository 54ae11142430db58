package script

/*
#cgo LDFLAGS: -Wl,-Bstatic -llua5.1 -Wl,-Bdynamic -lm -Wl,--wrap=luaS_newlstr
#include "run.h"
*/
import "C"

import (
	"errors"
	"fmt"
	"runtime/cgo"
	"time"
	"unsafe"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/monitoring/panics"
)

// machine is the Go half of a Lua state. One goroutine uses it at a time. It has to be closed.
type machine struct {
	c    *C.struct_zk_run // nil before the first run, and after close
	call *Call            // of the current run

	input     command.Reply // the keys and arguments
	values    []value       // of the current question
	answer    command.Reply // to it
	args      [][]byte      // of the current command
	text      []byte        // memory for args
	functions functions     // what the library's code has registered
	stopped   error         // why an answer ended the run
	crash     *panics.Panic // of an answer
}

// The jobs of a run; run.h describes them.
type job = C.enum_zk_job

const (
	compileScript job = C.ZK_COMPILE
	evalScript    job = C.ZK_EVAL
	loadLibrary   job = C.ZK_LOAD
	callFunction  job = C.ZK_CALL
)

// failure is an error of the Lua code.
type failure struct {
	text     string
	place    string // as in "@user_script:1", or ""
	compiled bool   // a library's code was compiled, and failed when it ran
}

var (
	errTime   = errors.New("ERR the script ran for more than")
	errKilled = fmt.Errorf("ERR Script killed by user with SCRIPT KILL: %w", ErrLimit)
)

// TookTooLong reports whether the time limit or Kill has ended a run.
func TookTooLong(err error) bool { return errors.Is(err, errTime) || errors.Is(err, errKilled) }

// Tagged is a Host whose runs can be killed.
type Tagged interface {
	// Tag returns a number above 0 that no other Host has.
	Tag() uint64
}

// Kill ends a Host's run if it has lasted for so long, and reports whether it did. Any goroutine may call it.
func Kill(tag uint64, lasted time.Duration) bool {
	return bool(C.zk_kill(C.uint64_t(tag), C.int64_t(lasted)))
}

// keptBytes bounds each buffer that a machine keeps between runs.
const keptBytes = 64 << 10

// run does a job, and appends its reply to c.Reply, if that is set. It appends nothing if it returns
// a failure or an error. The error wraps ErrLimit, comes from the Host, or is the Host's panic.
func (m *machine) run(j job, id uint64, code string, c *Call) (*failure, error) {
	if m.c == nil {
		if m.c = C.zk_new(); m.c == nil {
			return nil, fmt.Errorf("ERR the node can't start Lua for lack of memory or threads: %w", ErrLimit)
		}
		m.c.owner = C.uintptr_t(cgo.NewHandle(m))
	}
	r := m.c
	r.job, r.id, r.seed = j, C.uint64_t(id), C.uint32_t(c.Random)
	r.nanoseconds, r.memory = C.int64_t(c.timeLimit()), C.size_t(c.memoryLimit())
	r.tag = 0
	if host, ok := c.Host.(Tagged); ok {
		r.tag = C.uint64_t(host.Tag())
	}
	r.client_resp3 = C.bool(c.Reply != nil && c.Reply.RESP3)
	m.call, m.stopped, m.input.Buf = c, nil, m.input.Buf[:0]
	for _, list := range [...][][]byte{c.Keys, c.Args} {
		m.input.Array(len(list))
		for _, s := range list {
			m.input.Bulk(s)
		}
	}
	if c.Reply != nil {
		m.answer.Account = c.Reply.Account
	}
	defer m.tidy()
	outcome := C.zk_start(r, (*C.char)(unsafe.Pointer(unsafe.StringData(code))), C.size_t(len(code)),
		(*C.char)(unsafe.Pointer(&m.input.Buf[0])))
	output := bytesAt(r.output, r.output_size)
	switch {
	case m.crash != nil:
		r.worn = true
		if j == loadLibrary { // the caller would take an error for a mistake in the library
			panic(m.crash)
		}
		return nil, m.crash
	case m.stopped != nil:
		return nil, m.stopped
	case outcome == C.ZK_TIME:
		return nil, fmt.Errorf("%w %s (max_script_seconds): %w", errTime, c.timeLimit(), ErrLimit)
	case outcome == C.ZK_KILLED:
		return nil, errKilled
	case outcome == C.ZK_MEMORY:
		return nil, c.memoryError()
	case outcome == C.ZK_CROWDED:
		return nil, errCrowded
	case outcome == C.ZK_FAILED:
		return &failure{string(output[:r.text_size]), string(output[r.text_size:]), bool(r.compiled)}, nil
	case c.Reply != nil:
		c.Reply.Raw(output)
	}
	return nil, nil
}

// tidy frees what a run has left.
func (m *machine) tidy() {
	m.answer.Release()
	m.call, m.crash, m.answer.Account = nil, nil, nil
	if m.c.worn {
		m.close()
	}
	if max(cap(m.input.Buf), cap(m.answer.Buf), cap(m.text)) > keptBytes {
		m.input.Buf, m.answer.Buf, m.text, m.args, m.values = nil, nil, nil, nil, nil
	}
}

// isOpen reports whether the machine has a Lua state, with the scripts and functions of former runs.
func (m *machine) isOpen() bool { return m.c != nil }

// close frees the Lua state. The next run makes a new one.
func (m *machine) close() {
	if m.c != nil {
		cgo.Handle(m.c.owner).Delete()
		C.zk_free(m.c)
		m.c = nil
	}
}

// resp3 reports whether the script has asked for replies in RESP3.
func (m *machine) resp3() bool { return bool(m.c.script_resp3) }

func (m *machine) setRESP3(on bool) { m.c.script_resp3 = C.bool(on) }

// bytesAt returns C's memory as a slice, without copying it. NULL becomes nil.
func bytesAt(p *C.char, size C.size_t) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(p)), size)
}

// value is an argument of a library function.
type value struct {
	text    []byte // Lua's memory, to be read during the question only; nil if the value isn't a string
	number  float64
	numeric bool
}

// answers has a function for each question of run.h. It appends a reply to m.answer, or nothing.
// Instead it may return the text of an error, or set m.stopped.
var answers = [...]func(m *machine, args []value) (problem string){
	C.ZK_COMMAND:  (*machine).command,
	C.ZK_SHA1:     (*machine).sha1,
	C.ZK_LOG:      (*machine).log,
	C.ZK_SET_RESP: (*machine).setResp,
	C.ZK_SET_REPL: (*machine).setRepl,
	C.ZK_MAY_CALL: (*machine).mayCall,
	C.ZK_REGISTER: (*machine).register,
	C.ZK_DOUBLE:   (*machine).double,
}

var errCrash = errors.New("script: the host panicked")

// zkAsk answers a question of C, and returns the size of the answer, or -1 if the run has to end. It
// copies the answer only if it has room.
//
//export zkAsk
func zkAsk(owner C.uintptr_t, question C.uint, values *C.struct_zk_value, count C.int,
	room *C.char, roomSize C.size_t) (size C.ptrdiff_t) {
	m := cgo.Handle(owner).Value().(*machine)
	defer func() {
		// A panic must not unwind C's frames, which the watchdog still knows. run passes it on.
		if p := recover(); p != nil {
			m.crash, m.stopped, size = panics.Capture(p), errCrash, -1
		}
	}()
	m.values = m.values[:0]
	for _, v := range unsafe.Slice(values, count) {
		m.values = append(m.values, value{bytesAt(v.text, v.size), float64(v.number), bool(v.numeric)})
	}
	m.answer.Buf, m.answer.RESP3 = m.answer.Buf[:0], m.resp3()
	if problem := answers[question](m, m.values); problem != "" {
		m.answer.Error(problem)
	}
	if m.stopped == nil {
		m.stopped = m.answer.Err()
	}
	clear(m.values) // Lua may free what they point to
	if m.stopped != nil {
		return -1
	}
	if len(m.answer.Buf) <= int(roomSize) {
		copy(bytesAt(room, roomSize), m.answer.Buf)
	}
	return C.ptrdiff_t(len(m.answer.Buf))
}

// zkCopyAnswer copies an answer for which zkAsk had no room.
//
//export zkCopyAnswer
func zkCopyAnswer(owner C.uintptr_t, room *C.char) {
	answer := cgo.Handle(owner).Value().(*machine).answer.Buf
	copy(bytesAt(room, C.size_t(len(answer))), answer)
}
