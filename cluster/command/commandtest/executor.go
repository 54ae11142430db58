package commandtest

import (
	"bytes"
	"fmt"
	"reflect"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// Executor answers command lines as a server with one partition would: key commands, key-space
// commands and COMMAND. It speaks RESP2 unless RESP3 is set.
type Executor struct {
	Store *Store
	// Now returns the time in ms since 1970.
	Now        func() int64
	RESP3      bool
	Replicates bool
	// Watermark and Scripts are passed on in the Context.
	Watermark int64
	Scripts   command.Scripts
	// Limits are the node's limits. They begin as the default ones.
	Limits command.Limits

	random  uint64
	cursors map[uint64][]byte
	ctx     command.Context
}

// NewExecutor returns an Executor over an empty store. It calls fail for each broken invariant.
func NewExecutor(now func() int64, fail func(string)) *Executor {
	return &Executor{Store: NewStore(fail), Now: now, Limits: command.DefaultLimits, cursors: map[uint64][]byte{}}
}

// Do evaluates one command line and returns the encoded reply.
func (e *Executor) Do(args ...[]byte) []byte {
	r := command.Reply{RESP3: e.RESP3}
	spec, _, problem := command.Resolve(args, &e.Limits)
	switch {
	case problem != "":
		r.Error(problem)
	case spec.Refusal != "":
		r.Error(spec.Refusal)
	case spec.Name == "script|kill", spec.Name == "function|kill": // one command runs at a time
		r.Error(command.ErrNotBusy)
	case spec.Name == "scan":
		e.scan(&r, args)
	case spec.Flags&command.NumericScan != 0:
		e.scanElements(&r, spec, args)
	case spec.Run != nil:
		e.run(&r, spec, args)
	case !command.Describe(&r, args):
		r.Error("ERR not a command of the pure layer")
	}
	return r.Buf
}

// run evaluates a command with all its pages, and checks that the emitted mutations agree with the
// reply.
func (e *Executor) run(r *command.Reply, spec *command.Spec, args [][]byte) {
	c := &e.ctx
	e.random++
	c.Spec, c.Args, c.Now, c.View, c.Tx = spec, args, e.Now(), e.Store, nil
	if e.random%32 == 0 { // as a partition does for each batch
		c.Forget()
	}
	c.Random, c.Reply, c.Replicates, c.Resume = e.random*0x9E3779B97F4A7C15, r, e.Replicates, nil
	c.SinglePartition, c.Streams, c.JSON, c.FieldExpiry, c.Watermark, c.Scripts = true, true, true, true, e.Watermark, e.Scripts
	c.Limits = &e.Limits
	if spec.Flags&command.Write != 0 {
		c.Tx = e.Store
	}
	for {
		var before map[string]event.Meta
		if c.Tx != nil {
			before = e.Store.Rows()
		}
		e.Store.Emitted, e.Store.Touched = e.Store.Emitted[:0], e.Store.Touched[:0]
		r.Buf = r.Buf[:0]
		if err := spec.Run(c); err != nil {
			r.Buf = r.Buf[:0]
			r.Error("ERR " + err.Error())
			return
		}
		e.checkEffect(spec, r, before)
		if c.Resume = c.More; c.Resume == nil {
			return
		}
	}
}

func (e *Executor) checkEffect(spec *command.Spec, r *command.Reply, before map[string]event.Meta) {
	if len(e.Store.Emitted) == 0 || spec.Flags&command.Scripted != 0 {
		return
	}
	if r.IsError() {
		e.Store.Fail(fmt.Sprintf("%s: replied %q and emitted %+v", spec.Name, r.Buf, e.Store.Emitted))
	}
	for i := range e.Store.Emitted {
		m := &e.Store.Emitted[i]
		was, ok := before[string(m.Key)]
		is := e.Store.rows[string(m.Key)]
		unchanged := ok && !m.Op.OnElements() && was.ExpireAt == is.ExpireAt && was.Type == is.Type && reflect.DeepEqual(was.Value, is.Value)
		if unchanged && m.Op != event.OpSet && !was.Expired(e.ctx.Now) {
			e.Store.Fail(fmt.Sprintf("%s: emitted %+v, which changes nothing", spec.Name, m))
		}
	}
}

// scanElements replaces the text that continues an element scan by a numeric cursor, as the front
// end does for Redis clients.
func (e *Executor) scanElements(r *command.Reply, spec *command.Spec, args [][]byte) {
	n, problem := command.ParseCursor(args[2])
	if problem != "" {
		r.Error(problem)
		return
	}
	page := command.Reply{RESP3: e.RESP3}
	e.run(&page, spec, append([][]byte{args[0], args[1], e.cursors[n]}, args[3:]...))
	if page.IsError() {
		r.Buf = append(r.Buf, page.Buf...)
		return
	}
	// The page is an array of two: the text to continue from as a bulk string, and the array of
	// elements.
	rest := page.Buf[len("*2\r\n"):]
	end := bytes.Index(rest, []byte("\r\n"))
	size, _ := strconv.Atoi(string(rest[1:end]))
	next := bytes.Clone(rest[end+2 : end+2+size])
	cursor := uint64(0)
	if size > 0 {
		e.random++
		cursor = e.random
		e.cursors[cursor] = next
	}
	r.Array(2)
	r.BulkString(strconv.FormatUint(cursor, 10))
	r.Buf = append(r.Buf, rest[end+2+size+2:]...)
}

// scan answers SCAN with numeric cursors. In a server the front end does that.
func (e *Executor) scan(r *command.Reply, args [][]byte) {
	n, problem := command.ParseCursor(args[1])
	q, problem2 := command.ParseScan(args[2:])
	if problem == "" {
		problem = problem2
	}
	if problem != "" {
		r.Error(problem)
		return
	}
	from := e.cursors[n]
	delete(e.cursors, n)
	var keys [][]byte
	next, _, err := command.ScanPage(e.Store, e.Now(), &q, from, func(key []byte) {
		keys = append(keys, append([]byte{}, key...))
	})
	if err != nil {
		r.Error("ERR " + err.Error())
		return
	}
	r.Array(2)
	if next == nil {
		r.BulkString("0")
	} else {
		e.random++
		e.cursors[e.random] = next
		r.BulkString(fmt.Sprint(e.random))
	}
	r.Array(len(keys))
	for _, key := range keys {
		r.Bulk(key)
	}
}
