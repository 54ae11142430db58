package script

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

var constants = map[string]map[string]lua.LValue{
	"":     {"_VERSION": lua.LString("Lua 5.1")},
	"math": {"huge": lua.LNumber(math.Inf(1))},
	"redis": {
		"LOG_DEBUG": lua.LNumber(0), "LOG_VERBOSE": lua.LNumber(1), "LOG_NOTICE": lua.LNumber(2), "LOG_WARNING": lua.LNumber(3),
		"REPL_NONE": lua.LNumber(0), "REPL_AOF": lua.LNumber(1), "REPL_SLAVE": lua.LNumber(2), "REPL_REPLICA": lua.LNumber(2), "REPL_ALL": lua.LNumber(3),
		"REDIS_VERSION": lua.LString("7.2.0"), "REDIS_VERSION_NUM": lua.LNumber(0x00070200),
	},
	"cjson": {"null": jsonNull, "_NAME": lua.LString("cjson"), "_VERSION": lua.LString("2.1.0")},
	"cmsgpack": {
		"_NAME": lua.LString("cmsgpack"), "_VERSION": lua.LString("lua-cmsgpack 0.4.0"),
		"_COPYRIGHT":   lua.LString("Copyright (C) 2012, Salvatore Sanfilippo"),
		"_DESCRIPTION": lua.LString("MessagePack C implementation for Lua"),
	},
}

var baseFunctions map[string]function

func init() { // the functions refer to the map through pcall
	baseFunctions = map[string]function{
		"assert": assert, "collectgarbage": collectGarbage, "error": raiseError, "gcinfo": gcInfo, "getmetatable": getMetatable,
		"load": load, "loadstring": loadString, "next": next, "pairs": pairs, "pcall": pcall, "rawget": rawGet, "rawset": rawSet,
		"setmetatable": setMetatable, "tonumber": toNumber, "tostring": toString, "type": typeName, "unpack": unpack, "xpcall": xpcall,
	}
}

func assert(f frame) int {
	if !lua.LVAsBool(f.any(1)) {
		text := "assertion failed!"
		if f.Get(2) != lua.LNil {
			text = f.text(2)
		}
		f.RaiseError("%s", text)
	}
	return f.GetTop()
}

func collectGarbage(f frame) int {
	if f.GetTop() > 0 && f.text(1) == "count" {
		return f.result(memoryUsed())
	}
	return f.result(lua.LNumber(0))
}

func gcInfo(f frame) int { return f.result(lua.LNumber(math.Trunc(float64(memoryUsed())))) }

func raiseError(f frame) int {
	level := f.integerOr(2, 1)
	value := f.Get(1)
	if s, ok := textOf(value); ok && level > 0 {
		if at := f.placeOf(level); at != "" {
			value = lua.LString(at + " " + s)
		}
	}
	f.raise(value, 0)
	return 0
}

// placeOf returns the place of the function at a level of error, as in "user_script:1:".
func (f frame) placeOf(level int) string {
	if _, ok := f.GetStack(level); !ok {
		return ""
	}
	if at := f.Where(level); !strings.HasPrefix(at, "[G]") {
		return at
	}
	return ""
}

func getMetatable(f frame) int {
	value := f.any(1)
	if _, ok := value.(lua.LString); ok {
		return f.result(f.m.stringMeta)
	}
	if t, ok := value.(*lua.LTable); ok && f.m.views[t] != nil {
		if f.m.views[t] == f.m.globals {
			return f.result(f.m.globalsMeta)
		}
		return f.result(lua.LNil)
	}
	return f.result(f.GetMetatable(value))
}

func setMetatable(f frame) int {
	t := f.writable(1)
	meta := f.Get(2)
	if _, ok := meta.(*lua.LTable); !ok && (meta != lua.LNil || f.GetTop() < 2) {
		f.fail(2, "nil or table expected")
	}
	if old, ok := t.Metatable.(*lua.LTable); ok && old.RawGetString("__metatable") != lua.LNil {
		f.RaiseError("cannot change a protected metatable")
	}
	t.Metatable = meta
	return f.result(t)
}

func next(f frame) int {
	t := f.table(1)
	key, value := t.Next(f.Get(2))
	if key == lua.LNil {
		return f.result(lua.LNil)
	}
	return f.result(key, value)
}

func pairs(f frame) int {
	f.table(1)
	return f.result(f.m.globals.RawGetString("next"), f.Get(1), lua.LNil)
}

func rawGet(f frame) int { return f.result(f.table(1).RawGet(f.any(2))) }

func rawSet(f frame) int {
	t := f.writable(1)
	f.any(3)
	f.RawSet(t, f.Get(2), f.Get(3))
	return f.result(t)
}

func typeName(f frame) int { return f.string(f.any(1).Type().String()) }

func toString(f frame) int { return f.string(f.m.toString(f.LState, f.any(1))) }

func (m *machine) toString(L *lua.LState, v lua.LValue) string {
	if s, ok := textOf(v); ok {
		return s
	}
	if v == jsonNull {
		return "userdata: (nil)"
	}
	if convert, ok := L.GetMetaField(v, "__tostring").(*lua.LFunction); ok {
		L.Push(convert)
		L.Push(v)
		L.Call(1, 1)
		s, _ := textOf(L.Get(-1))
		L.Pop(1)
		return s
	}
	return v.String()
}

func toNumber(f frame) int {
	base := f.integerOr(2, 10)
	if base == 10 {
		if n, ok := numberOf(f.any(1)); ok {
			return f.result(lua.LNumber(n))
		}
		return f.result(lua.LNil)
	}
	s := strings.ToLower(strings.Trim(f.text(1), spaces))
	if base < 2 || base > 36 {
		f.fail(2, "base out of range")
	}
	digits, negative := strings.CutPrefix(strings.TrimPrefix(s, "+"), "-")
	if base == 16 {
		digits = strings.TrimPrefix(digits, "0x")
	}
	n, err := strconv.ParseUint(digits, base, 64)
	if err != nil && err.(*strconv.NumError).Err != strconv.ErrRange {
		return f.result(lua.LNil)
	}
	if negative {
		n = -n
	}
	return f.result(lua.LNumber(n))
}

// mostResults bounds the values that one call of unpack returns, as in C.
const mostResults = 7999

func unpack(f frame) int {
	t := f.table(1)
	from := f.integerOr(2, 1)
	to := f.integerOr(3, t.Len())
	switch n := to - from + 1; {
	case from > to:
		return 0
	case n <= 0 || n > mostResults:
		f.RaiseError("too many results to unpack")
	}
	f.work((to - from) >> 3)
	for i := from; i <= to; i++ {
		f.Push(t.RawGetInt(i))
	}
	return to - from + 1
}

// pcall calls a function and catches its error. Redis returns only the text of an error from
// redis.call.
func pcall(f frame) int {
	f.any(1)
	if err := f.protected(f.GetTop() - 1); err != nil {
		return f.caughtResult(err, nil)
	}
	f.Insert(lua.LTrue, 1)
	return f.GetTop()
}

// errorSteps are the steps that a caught error counts. gopher-lua describes the whole stack for
// it.
const errorSteps = checkSteps / 8

// maxNested bounds the calls of pcall and of coroutines within each other, as in C.
const maxNested = 190

func (f frame) protected(arguments int) error {
	f.m.nested++
	defer func() { f.m.nested-- }()
	if f.m.nested > maxNested {
		f.RaiseError("stack overflow")
	}
	return f.PCall(arguments, lua.MultRet, nil)
}

func xpcall(f frame) int {
	handler := f.Get(2)
	f.SetTop(1)
	if err := f.protected(0); err != nil {
		return f.caughtResult(err, handler)
	}
	f.Insert(lua.LTrue, 1)
	return f.GetTop()
}

func (f frame) caughtResult(err error, handler lua.LValue) int {
	f.stopIf(f.m.budget.err)
	f.work(errorSteps)
	value := f.m.caught(err)
	f.SetTop(0)
	if handler != nil {
		f.Push(handler)
		f.Push(value)
		f.Call(1, 1)
		return f.result(lua.LFalse, f.Get(1))
	}
	if t, ok := value.(*lua.LTable); ok {
		if s, ok := textOf(t.RawGetString("err")); ok {
			value = lua.LString(s)
		}
	}
	return f.result(lua.LFalse, value)
}

func loadString(f frame) int {
	code := f.text(1)
	name := code
	if f.Get(2) != lua.LNil {
		name = f.text(2)
	}
	return f.loadChunk(code, name)
}

func load(f frame) int {
	reader, name := f.callable(1), "=(load)"
	if f.Get(2) != lua.LNil {
		name = f.text(2)
	}
	var code strings.Builder
	for {
		f.Push(reader)
		f.Call(0, 1)
		part := f.Get(-1)
		f.Pop(1)
		s, ok := textOf(part)
		if part == lua.LNil || ok && s == "" {
			return f.loadChunk(code.String(), name)
		}
		if !ok {
			f.RaiseError("reader function must return a string")
		}
		f.allocate(code.Len() + len(s))
		code.WriteString(s)
	}
}

func (f frame) loadChunk(code, name string) int {
	f.allocate(64 * len(code))
	if strings.HasPrefix(code, "\x1bLua") {
		return f.result(lua.LNil, lua.LString("attempt to load chunk with wrong mode"))
	}
	proto, _, err := compile(code, displayName(name))
	if err != nil {
		return f.result(lua.LNil, lua.LString(err.Error()))
	}
	f.Push(f.NewFunctionFromProto(proto))
	f.Push(f.m.concat)
	f.Call(1, 1)
	return 1
}

// displayName returns a chunk's name as error messages show it.
func displayName(name string) string {
	if name != "" && (name[0] == '=' || name[0] == '@') {
		return name[1:]
	}
	line, _, more := strings.Cut(name, "\n")
	if const60 := 60 - len(`[string "..."]`); more || len(line) > const60 {
		line = line[:min(len(line), const60)] + "..."
	}
	return fmt.Sprintf(`[string "%s"]`, line)
}

// concatenate is the operator "..". The first argument is the index of the operation.
func concatenate(f frame) int {
	last := f.GetTop()
	value := f.Get(last)
	for i := last - 1; i > 1; {
		first, size := i+1, 0
		if s, ok := textOf(value); ok {
			for size = len(s); first > 2; first-- {
				left, ok := textOf(f.Get(first - 1))
				if !ok {
					break
				}
				size += len(left)
			}
		}
		if first <= i { // a run of strings
			f.allocate(size)
			buf := make([]byte, 0, size)
			for j := first; j <= i; j++ {
				s, _ := textOf(f.Get(j))
				buf = append(buf, s...)
			}
			s, _ := textOf(value)
			value, i = lua.LString(append(buf, s...)), first-1
			continue
		}
		value = f.concatObjects(f.Get(i), value, i)
		i--
	}
	return f.result(value)
}

// concatObjects calls the metamethod of one of two values that aren't both strings.
func (f frame) concatObjects(left, right lua.LValue, at int) lua.LValue {
	method := f.GetMetaField(left, "__concat")
	if method == lua.LNil {
		method = f.GetMetaField(right, "__concat")
	}
	if method == lua.LNil {
		wrong, value := 0, left
		if _, ok := textOf(left); ok {
			wrong, value = 1, right
		}
		f.RaiseError("%s", typeError("concatenate", f.operation(), at-2+wrong, value.Type().String()))
	}
	f.Push(method)
	f.Push(left)
	f.Push(right)
	f.Call(2, 1)
	result := f.Get(-1)
	f.Pop(1)
	return result
}

// operation returns the operation that the first argument of concatenate names. It isn't known for
// functions made by loadstring.
func (f frame) operation() *operation {
	i, list := f.integer(1), f.m.call.Script.operations
	if i < len(list) && list[i].what == opConcat && fmt.Sprint(list[i].line) == f.line() {
		return &list[i]
	}
	return nil
}
