package script

import lua "github.com/yuin/gopher-lua"

// A view is an empty table that shows the content of another one and can't be changed. It hides
// the global variables and the libraries, which all runs of a machine share.

const readOnlyTable = "Attempt to modify a readonly table"

func (m *machine) view(content *lua.LTable) *lua.LTable {
	v, meta := m.L.CreateTable(0, 0), m.L.CreateTable(0, 2)
	meta.RawSetString("__index", content)
	meta.RawSetString("__newindex", m.frozen)
	v.Metatable = meta
	m.views[v] = content
	return v
}

// content returns the table behind a view, or any other table itself.
func (m *machine) content(t *lua.LTable) *lua.LTable {
	if c, ok := m.views[t]; ok {
		return c
	}
	return t
}

// writable is table for functions that change it.
func (f frame) writable(n int) *lua.LTable {
	t := f.table(n)
	if f.m.views[f.Get(n).(*lua.LTable)] != nil {
		f.raise(lua.LString(readOnlyTable), 0) // C names no place here
	}
	return t
}

// kept are the functions of gopher-lua that scripts may use as they are.
var kept = map[string][]string{
	"":          {"getfenv", "ipairs", "newproxy", "rawequal", "select", "setfenv"},
	"math":      {"atan2", "fmod", "frexp", "ldexp", "max", "min", "modf", "pi", "pow"},
	"coroutine": {"running", "status", "yield"},
}

// openLibraries makes the global variables.
func (m *machine) openLibraries() {
	L := m.L
	m.frozen = m.function("", func(f frame) int {
		f.RaiseError(readOnlyTable)
		return 0
	})
	original := L.G.Global
	for _, open := range []lua.LGFunction{lua.OpenBase, lua.OpenMath, lua.OpenCoroutine} {
		L.Push(L.NewFunction(open))
		L.Push(lua.LString(""))
		L.Call(1, 0)
	}
	m.globals = L.CreateTable(0, 64)
	libraries := map[string]map[string]function{
		"": baseFunctions, "string": stringFunctions, "table": tableFunctions, "math": mathFunctions, "coroutine": coroutineFunctions,
		"redis": redisFunctions, "cjson": jsonFunctions, "cmsgpack": packFunctions, "struct": structFunctions, "bit": bitFunctions,
	}
	for name, functions := range libraries {
		library, from := m.globals, original
		if name != "" {
			library = L.CreateTable(0, 32)
			from, _ = original.RawGetString(name).(*lua.LTable)
		}
		for _, fn := range kept[name] {
			library.RawSetString(fn, from.RawGetString(fn))
		}
		for fn, f := range functions {
			library.RawSetString(fn, m.function(fn, f))
		}
		m.addConstants(name, library)
		if name != "" {
			m.globals.RawSetString(name, m.view(library))
		}
	}
	m.openCoroutines(original)
	strings := L.CreateTable(0, 1)
	strings.RawSetString("__index", m.globals.RawGetString("string"))
	L.SetMetatable(lua.LString(""), strings)
	m.stringMeta = m.view(strings)
	m.protectGlobals()
}

// protectGlobals makes the view of the global variables the environment of all functions.
func (m *machine) protectGlobals() {
	missing := m.L.CreateTable(0, 1)
	missing.RawSetString("__index", m.function("", func(f frame) int {
		name, _ := textOf(f.Get(2))
		f.RaiseError("Script attempted to access nonexistent global variable '%s'", name)
		return 0
	}))
	m.globals.Metatable = missing
	m.globalsMeta = m.view(missing)
	m.openLibraryGlobals(missing)
	all := m.view(m.globals)
	m.globals.RawSetString("_G", all)
	m.environment, m.L.G.Global = all, all
}

func (m *machine) addConstants(name string, library *lua.LTable) {
	for key, value := range constants[name] {
		library.RawSetString(key, value)
	}
}

// openCoroutines wraps the functions that make and resume coroutines. Their instructions count as
// well, and they can't be nested deeply.
func (m *machine) openCoroutines(original *lua.LTable) {
	library := m.content(m.globals.RawGetString("coroutine").(*lua.LTable))
	from := original.RawGetString("coroutine").(*lua.LTable)
	create, wrap, resume := from.RawGetString("create"), from.RawGetString("wrap"), from.RawGetString("resume")
	library.RawSetString("create", m.function("create", func(f frame) int {
		f.makeCoroutine(create).(*lua.LState).SetContext(&m.budget)
		return 1
	}))
	library.RawSetString("wrap", m.function("wrap", func(f frame) int {
		made := f.makeCoroutine(wrap).(*lua.LFunction)
		made.Upvalues[0].Value().(*lua.LState).SetContext(&m.budget)
		return f.result(m.function("?", func(f frame) int { return f.nested(made) }))
	}))
	library.RawSetString("resume", m.function("resume", func(f frame) int { return f.nested(resume) }))
}

func (f frame) makeCoroutine(with lua.LValue) lua.LValue {
	fn := f.callable(1)
	f.allocate(coroutineBytes)
	f.Push(with)
	f.Push(fn)
	f.Call(1, 1)
	return f.Get(-1)
}

// nested calls a function with the arguments of this one and returns its results. Such calls use
// the goroutine's stack.
func (f frame) nested(fn lua.LValue) int {
	f.m.nested++
	defer func() { f.m.nested-- }()
	if f.m.nested > maxNested {
		f.RaiseError("stack overflow")
	}
	n := f.GetTop()
	f.Insert(fn, 1)
	f.Call(n, lua.MultRet)
	return f.GetTop()
}

// coroutineBytes is the size of a new coroutine.
const coroutineBytes = 16*firstRegisters + 2048

var coroutineFunctions = map[string]function{}

// memoryUsed answers collectgarbage("count") and gcinfo.
func memoryUsed() lua.LNumber { return lua.LNumber(float64(heapSize()) / 1024) }
