package script

import (
	"errors"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// Library is a set of functions for FCALL. Its code registers them. The code runs again for each
// call, so functions share no variables between calls.
type Library struct {
	Name, Code string
	Functions  []Function
	script     *Script
}

// Function is what a library registered.
type Function struct {
	Name        string
	Description string // "" if there is none
	Flags       []string
}

const (
	libraryChunk = "user_function"
	// loadTime bounds the code that registers functions, as in Redis.
	loadTime = 500 * time.Millisecond
)

// Error texts of FUNCTION LOAD. They are Redis's.
const (
	noMetadata   = "ERR Missing library metadata"
	badMetadata  = "ERR Invalid library metadata"
	twoNames     = "ERR Invalid metadata value, name argument was given multiple times"
	noName       = "ERR Library name was not given"
	badName      = "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"
	noFunctions  = "ERR No functions registered"
	notCompiled  = "ERR Error compiling function: "
	notLoaded    = "ERR Error registering functions: "
	tooSlow      = "ERR FUNCTION LOAD timeout"
	twoFunctions = "Function already exists in the library"
)

// NewLibrary compiles a library and finds its functions. problem is the error reply, or "".
func NewLibrary(code string) (l *Library, problem string) {
	l = &Library{Code: code}
	if problem = l.readName(); problem != "" {
		return nil, problem
	}
	proto, operations, err := compile(code[strings.IndexByte(code, '\n'):], libraryChunk)
	if err != nil {
		return nil, notCompiled + err.Error()
	}
	l.script = &Script{chunk: libraryChunk, proto: proto, operations: operations}
	m := machines.Get().(*machine)
	registered, problem := m.examine(l.script)
	m.release()
	for _, r := range registered {
		l.Functions = append(l.Functions, r.Function)
	}
	if problem == "" && len(l.Functions) == 0 {
		problem = noFunctions
	}
	return l, problem
}

// readName reads the first line, as in "#!lua name=mylib".
func (l *Library) readName() (problem string) {
	if !strings.HasPrefix(l.Code, "#!") {
		return noMetadata
	}
	line, _, ok := strings.Cut(l.Code[2:], "\n")
	if !ok {
		return badMetadata
	}
	parts, named := strings.Split(line, " "), false
	for _, part := range parts[1:] {
		name, ok := strings.CutPrefix(part, "name=")
		switch {
		case !ok:
			return "ERR Invalid metadata value given: " + part
		case named:
			return twoNames
		}
		l.Name, named = name, true
	}
	switch {
	case !named:
		return noName
	case !goodName(l.Name):
		return "ERR " + badName
	case !strings.EqualFold(parts[0], "lua"):
		return "ERR Engine '" + parts[0] + "' not found"
	}
	return ""
}

func goodName(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(c rune) bool { return c > 127 || !isLetter(byte(c)) && !isDigit(byte(c)) })
}

// registered is a function together with its code.
type registered struct {
	Function
	callback *lua.LFunction
}

type noHost struct{ Host }

func (noHost) Log(int, string) {}

// examine returns the functions that a library registers.
func (m *machine) examine(s *Script) (functions []registered, problem string) {
	m.begin(&Call{Script: s, Host: noHost{}, Time: loadTime})
	defer func() { m.call = nil }()
	err := m.load(s)
	switch {
	case errors.Is(m.budget.err, ErrLimit):
		m.usable = false
		return nil, notLoaded + tooSlow
	case err != nil:
		text, _ := m.describe(err)
		return nil, notLoaded + text
	}
	return slices.Clone(m.functions), ""
}

// load runs the code of a library. Meanwhile redis.register_function and few others are all that
// it can use. The functions are then in m.functions.
func (m *machine) load(s *Script) error {
	m.functions = m.functions[:0]
	view := m.environment.Metatable.(*lua.LTable)
	view.RawSetString("__index", m.loadGlobals)
	defer view.RawSetString("__index", m.globals)
	return m.start(s)
}

// callFunction loads a library and calls one of its functions. The result is then on the stack.
func (m *machine) callFunction(c *Call) error {
	if err := m.load(c.Script); err != nil {
		return err
	}
	for _, f := range m.functions {
		if f.Name == c.Function {
			m.L.Push(f.callback)
			m.L.Push(m.list(c.Keys))
			m.L.Push(m.list(c.Args))
			return m.L.PCall(2, 1, nil)
		}
	}
	return errors.New("the library didn't register the function again")
}

// openLibraryGlobals makes the global variables for load.
func (m *machine) openLibraryGlobals(missing *lua.LTable) {
	library := m.L.CreateTable(0, 16)
	for name, value := range constants["redis"] {
		if !strings.HasPrefix(name, "REPL_") {
			library.RawSetString(name, value)
		}
	}
	library.RawSetString("log", m.function("log", redisLog))
	library.RawSetString("register_function", m.function("register_function", registerFunction))
	library.Metatable = missing
	m.loadGlobals = m.L.CreateTable(0, 1)
	m.loadGlobals.RawSetString("redis", m.view(library))
	m.loadGlobals.Metatable = missing
}

func registerFunction(f frame) int {
	var r registered
	var problem string
	switch f.GetTop() {
	case 1:
		r, problem = f.namedArguments()
	case 2:
		name, ok := textOf(f.Get(1))
		callback, ok2 := f.Get(2).(*lua.LFunction)
		switch {
		case !ok:
			problem = "first argument to redis.register_function must be a string"
		case !ok2:
			problem = "second argument to redis.register_function must be a function"
		}
		r.Name, r.callback = name, callback
	default:
		problem = "wrong number of arguments to redis.register_function"
	}
	switch {
	case problem != "":
	case !goodName(r.Name):
		problem = badName
	case slices.ContainsFunc(f.m.functions, func(other registered) bool { return other.Name == r.Name }):
		problem = twoFunctions
	}
	if problem != "" {
		f.raise(errorTable(problem), 0)
	}
	f.m.functions = append(f.m.functions, r)
	return 0
}

// namedArguments reads the arguments of redis.register_function from a table.
func (f frame) namedArguments() (r registered, problem string) {
	t, ok := f.Get(1).(*lua.LTable)
	if !ok {
		return r, "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments)."
	}
	for key, value := t.Next(lua.LNil); key != lua.LNil; key, value = t.Next(key) {
		name, named := textOf(key)
		text, isText := textOf(value)
		switch strings.ToLower(name) {
		case "function_name":
			if r.Name = text; !isText {
				return r, "function_name argument given to redis.register_function must be a string"
			}
		case "description":
			if r.Description = text; !isText {
				return r, "description argument given to redis.register_function must be a string"
			}
		case "callback":
			if r.callback, ok = value.(*lua.LFunction); !ok {
				return r, "callback argument given to redis.register_function must be a function"
			}
		case "flags":
			if r.Flags, problem = functionFlags(value); problem != "" {
				return r, problem
			}
		default:
			if !named {
				return r, "named argument key given to redis.register_function is not a string"
			}
			return r, "unknown argument given to redis.register_function"
		}
	}
	switch {
	case r.Name == "":
		return r, "redis.register_function must get a function name argument"
	case r.callback == nil:
		return r, "redis.register_function must get a callback argument"
	}
	return r, ""
}

func functionFlags(v lua.LValue) (flags []string, problem string) {
	t, ok := v.(*lua.LTable)
	if !ok {
		return nil, "flags argument to redis.register_function must be a table representing function flags"
	}
	for i := 1; t.RawGetInt(i) != lua.LNil; i++ {
		flag, _ := textOf(t.RawGetInt(i))
		if flag = strings.ToLower(flag); !knownFlags[flag] {
			return nil, "unknown flag given"
		}
		flags = append(flags, flag)
	}
	return flags, ""
}
