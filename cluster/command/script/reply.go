package script

import (
	"bytes"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/zankv/zankv/cluster/command"
)

// readValue converts the first reply in b to a Lua value and returns the rest. b is well formed,
// because a command made it.
func readValue(b []byte) (v lua.LValue, rest []byte) {
	end := bytes.IndexByte(b, '\r')
	kind, head, rest := b[0], string(b[1:end]), b[end+2:]
	switch kind {
	case '+':
		return singleField("ok", head), rest
	case '-':
		return errorTable("-" + head), rest
	case ':':
		n, _ := strconv.ParseInt(head, 10, 64)
		return lua.LNumber(n), rest
	case '_':
		return lua.LNil, rest
	case '#':
		return lua.LBool(head == "t"), rest
	case ',':
		n, _ := parseNumber(head)
		return tableOf("double", lua.LNumber(n)), rest
	case '(':
		return singleField("big_number", head), rest
	}
	n, _ := strconv.Atoi(head)
	if n < 0 {
		return lua.LFalse, rest
	}
	switch kind {
	case '$':
		return lua.LString(rest[:n]), rest[n+2:]
	case '=':
		text := singleField("format", string(rest[:3]))
		text.RawSetString("string", lua.LString(rest[4:n]))
		return tableOf("verbatim_string", text), rest[n+2:]
	}
	return readParts(kind, n, rest)
}

// readParts converts the parts of an array, a map or a set.
func readParts(kind byte, n int, rest []byte) (lua.LValue, []byte) {
	t := &lua.LTable{Metatable: lua.LNil}
	for i := range n {
		var key, value lua.LValue
		value, rest = readValue(rest)
		switch kind {
		case '%':
			key = value
			if value, rest = readValue(rest); key != lua.LNil {
				t.RawSet(key, value)
			}
		case '~':
			if value != lua.LNil {
				t.RawSet(value, lua.LTrue)
			}
		default:
			t.RawSetInt(i+1, value)
		}
	}
	switch kind {
	case '%':
		return tableOf("map", t), rest
	case '~':
		return tableOf("set", t), rest
	}
	return t, rest
}

func tableOf(name string, v lua.LValue) *lua.LTable {
	t := &lua.LTable{Metatable: lua.LNil}
	t.RawSetString(name, v)
	return t
}

// replyWriter converts a script's result to a reply.
type replyWriter struct {
	reply  *command.Reply
	resp3  bool // what the script has set with redis.setresp
	budget *budget
}

// maxReplyDepth is the depth at which the C implementation's stack is full.
const maxReplyDepth = 7995

func (w *replyWriter) value(v lua.LValue, depth int) {
	if w.budget.steps--; w.budget.steps < 0 && w.budget.check() != nil {
		return
	}
	if len(w.reply.Buf) > longest {
		w.budget.endMemory()
		return
	}
	r := w.reply
	if depth > maxReplyDepth {
		r.Error("ERR reached lua stack limit")
		return
	}
	switch v := v.(type) {
	case lua.LString:
		r.BulkString(string(v))
	case lua.LNumber:
		r.Int(int64(truncate(float64(v))))
	case lua.LBool:
		w.bool(bool(v))
	case *lua.LTable:
		w.table(v, depth+1)
	default:
		r.Null()
	}
}

func (w *replyWriter) bool(v bool) {
	r := w.reply
	switch {
	case w.resp3 && r.RESP3 && v:
		r.Buf = append(r.Buf, "#t\r\n"...)
	case w.resp3 && r.RESP3:
		r.Buf = append(r.Buf, "#f\r\n"...)
	case v:
		r.Int(1)
	case w.resp3:
		r.Int(0)
	default:
		r.Null()
	}
}

func (w *replyWriter) table(t *lua.LTable, depth int) {
	r := w.reply
	if s, ok := textOf(t.RawGetString("err")); ok {
		r.Error(oneLine(s))
		return
	}
	if s, ok := t.RawGetString("ok").(lua.LString); ok {
		r.Status(flat(string(s)))
		return
	}
	if n, ok := t.RawGetString("double").(lua.LNumber); ok {
		r.Double(float64(n))
		return
	}
	if s, ok := t.RawGetString("big_number").(lua.LString); ok {
		if r.RESP3 {
			r.Buf = append(append(append(r.Buf, '('), flat(string(s))...), '\r', '\n')
		} else {
			r.BulkString(flat(string(s)))
		}
		return
	}
	if v, ok := t.RawGetString("verbatim_string").(*lua.LTable); ok && w.verbatim(v) {
		return
	}
	if m, ok := t.RawGetString("map").(*lua.LTable); ok {
		r.Map(sizeOf(m))
		for key, value := m.Next(lua.LNil); key != lua.LNil; key, value = m.Next(key) {
			w.value(key, depth)
			w.value(value, depth)
		}
		return
	}
	if m, ok := t.RawGetString("set").(*lua.LTable); ok {
		r.Set(sizeOf(m))
		for key, _ := m.Next(lua.LNil); key != lua.LNil; key, _ = m.Next(key) {
			w.value(key, depth)
		}
		return
	}
	n := 0
	for t.RawGetInt(n+1) != lua.LNil {
		n++
	}
	r.Array(n)
	for i := 1; i <= n && w.budget.err == nil; i++ {
		w.value(t.RawGetInt(i), depth)
	}
}

func (w *replyWriter) verbatim(t *lua.LTable) bool {
	format, ok := t.RawGetString("format").(lua.LString)
	text, ok2 := t.RawGetString("string").(lua.LString)
	if !ok || !ok2 {
		return false
	}
	if !w.reply.RESP3 {
		w.reply.BulkString(string(text))
		return true
	}
	r := w.reply
	r.Buf = append(r.Buf, '=')
	r.Buf = strconv.AppendInt(r.Buf, int64(len(text)+4), 10)
	r.Buf = append(r.Buf, '\r', '\n')
	r.Buf = append(r.Buf, (string(format) + "   ")[:3]...)
	r.Buf = append(append(append(r.Buf, ':'), text...), '\r', '\n')
	return true
}

func sizeOf(t *lua.LTable) (n int) {
	t.ForEach(func(lua.LValue, lua.LValue) { n++ })
	return n
}

// flat replaces line breaks, which would break the framing of a reply.
func flat(s string) string { return strings.NewReplacer("\r", " ", "\n", " ").Replace(s) }
