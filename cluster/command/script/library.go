package script

import (
	"errors"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/command"
)

// Library is a set of functions for FCALL. Its code registers them. The first call runs that code in
// a machine of the library's own, which keeps the functions and their variables for later calls.
type Library struct {
	Name, Code string
	functions
	home    *home
	problem string // why it has no functions
}

// home is the machine of a library. It is closed when the library becomes garbage.
type home struct {
	sync.Mutex
	machine
}

// Function is what a library registered.
type Function struct {
	Name        string
	Description string // "" if there is none
	Flags       []string
}

// functions are the functions of a library, in the order of their registration.
type functions struct {
	Functions []Function
	exact     map[string]int // indexes by name
	folded    map[string]int // by name in lower case
	bytes     uint64         // about their size
}

// loadTime bounds the code that registers functions, as in Redis.
const loadTime = 500 * time.Millisecond

// Error texts of FUNCTION LOAD. They are Redis's.
const (
	noMetadata   = "ERR Missing library metadata"
	badMetadata  = "ERR Invalid library metadata"
	twoNames     = "ERR Invalid metadata value, name argument was given multiple times"
	noName       = "ERR Library name was not given"
	badName      = "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"
	noFunctions  = "ERR No functions registered"
	notCompiled  = "ERR Error compiling function: "
	notLoaded    = "ERR Error registering functions: "
	unknownFlag  = "ERR unknown flag given"
	tooSlow      = "ERR FUNCTION LOAD timeout"
	twoFunctions = "ERR Function already exists in the library"
)

// NewLibrary compiles a library and finds its functions. problem is the error reply, or "".
func NewLibrary(code string) (l *Library, problem string) {
	if l = examine(code, loadTime); l.problem != "" {
		return nil, l.problem
	}
	return l, ""
}

// Stored returns the library for code that FUNCTION LOAD has accepted once. That is the one in the map
// if its code is the same, so it keeps its variables. If this release can't load the code, the library
// has no functions, but it can still be listed, dumped, replaced and deleted.
func (all Libraries) Stored(code string) *Library {
	named := Library{Code: code}
	named.readName()
	if l := all[named.Name]; l != nil && l.Code == code && l.problem == "" {
		return l
	}
	return examine(code, command.DefaultScriptTime) // a busy node could miss loadTime
}

func examine(code string, limit time.Duration) *Library {
	l := &Library{Code: code, home: &home{}}
	if l.problem = l.readName(); l.problem != "" {
		return l
	}
	// Most partitions never call a given library, so it gets no lasting machine yet.
	var m machine
	defer m.close()
	if l.problem = m.load(code, limit); l.problem == "" {
		l.functions = m.functions
		runtime.AddCleanup(l, (*home).leave, l.home)
	}
	return l
}

func (h *home) leave() {
	h.Lock()
	defer h.Unlock()
	h.close()
}

// readName reads the first line, as in "#!lua name=mylib".
func (l *Library) readName() (problem string) {
	if !strings.HasPrefix(l.Code, "#!") {
		return noMetadata
	}
	line, _, ok := strings.Cut(l.Code, "\n")
	parts, named := firstLineWords(line), false
	if !ok || parts == nil {
		return badMetadata
	}
	engine := strings.TrimPrefix(parts[0], "#!")
	for _, part := range parts[1:] {
		key, name, ok := strings.Cut(part, "=")
		switch {
		case !ok || !strings.EqualFold(key, "name"):
			return "ERR Invalid metadata value given: " + part
		case named:
			return twoNames
		}
		l.Name, named = name, true
	}
	switch {
	case !named:
		return noName
	case !library.ValidName(l.Name):
		return badName
	case !strings.EqualFold(engine, "lua"):
		return "ERR Engine '" + engine + "' not found"
	}
	return ""
}

// load runs the code of a library in a new Lua state. The functions are then in m.functions.
func (m *machine) load(code string, limit time.Duration) (problem string) {
	m.functions = functions{exact: map[string]int{}, folded: map[string]int{}}
	failed, err := m.run(loadLibrary, 0, code[strings.IndexByte(code, '\n'):], &Call{Time: limit})
	switch {
	case errors.Is(err, errTime):
		return notLoaded + tooSlow
	case err != nil:
		return notLoaded + err.Error()
	case failed != nil && failed.compiled:
		return notLoaded + failed.text
	case failed != nil:
		return notCompiled + failed.text
	case len(m.functions.Functions) == 0:
		return noFunctions
	}
	return ""
}

// register answers redis.register_function with the function's id.
func (m *machine) register(args []value) (problem string) {
	f := Function{Name: string(args[0].text), Description: string(args[1].text)}
	for _, v := range args[2:] {
		flag := strings.ToLower(string(v.text))
		if !knownFlags[flag] {
			return unknownFlag
		}
		f.Flags = append(f.Flags, flag)
	}
	all := &m.functions
	if !library.ValidName(f.Name) {
		return badName
	}
	if _, taken := all.exact[f.Name]; taken {
		return twoFunctions
	}
	// One description can be passed with any number of functions.
	if all.bytes += uint64(len(f.Name) + len(f.Description) + 32*len(f.Flags)); all.bytes > m.call.memoryLimit() {
		m.stopped = m.call.memoryError()
		return ""
	}
	all.exact[f.Name], all.folded[strings.ToLower(f.Name)] = len(all.Functions), len(all.Functions)
	all.Functions = append(all.Functions, f)
	m.answer.Int(int64(len(all.Functions)))
	return ""
}

// call calls a function, like machine.eval.
func (l *Library) call(name string, c *Call) error {
	defer runtime.KeepAlive(l)
	l.home.Lock()
	defer l.home.Unlock()
	m := &l.home.machine
	if !m.isOpen() {
		if problem := m.load(l.Code, command.DefaultScriptTime); problem != "" {
			m.close()
			c.Reply.Error(oneLine(problem))
			return nil
		}
	}
	index, ok := m.functions.exact[name]
	if !ok { // the code can depend on addresses, which differ from run to run
		c.Reply.Error(noFunction)
		return nil
	}
	failed, err := m.run(callFunction, uint64(index+1), "", c)
	if failed != nil {
		c.Reply.Error(failed.reply(name))
	}
	return err
}
