package script

import (
	"regexp"
	"strings"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/zankv/zankv/cluster/command"
)

// Host evaluates the commands of a script.
type Host interface {
	// Run evaluates a command whose arguments have passed Spec.Check, and appends its reply. An error
	// ends the script, and Run returns it.
	Run(spec *command.Spec, args [][]byte, reply *command.Reply) error
	// Log takes a message of redis.log. The level is 0 for debug, up to 3 for a warning.
	Log(level int, text string)
	// Publish takes a message for the subscribers of a channel, and returns their number. An error ends
	// the script, and Run returns it. The host copies the message.
	Publish(m command.Publication) (receivers int64, err error)
}

// Call describes one run of a script.
type Call struct {
	Script *Script
	// Function is the function to call, if Script is a library.
	Function   string
	Keys, Args [][]byte
	// ReadOnly refuses commands that write.
	ReadOnly bool
	// Now is the time for TIME, in ms since 1970. Random seeds math.random.
	Now    int64
	Random uint64
	// Database is the only one that the script may select.
	Database int
	Limits   *command.Limits
	Host     Host
	Reply    *command.Reply
	// Time and Memory bound the run; 0 means DefaultTime and DefaultMemory.
	Time   time.Duration
	Memory uint64
}

var machines = sync.Pool{New: func() any { return newMachine() }}

// Run runs a script and appends its reply. A script's own error is a reply. If Run returns an
// error, it appended nothing, and the caller has to undo what the script changed. Such an error
// wraps ErrLimit or comes from the Host.
func Run(c *Call) error {
	m := machines.Get().(*machine)
	err := m.run(c)
	m.release()
	return err
}

// keptBytes bounds the buffers that a machine keeps.
const keptBytes = 64 << 10

// release returns a machine to the pool, without the memory of its last run.
func (m *machine) release() {
	if !m.usable {
		return
	}
	m.globals.RawSetString("KEYS", lua.LNil)
	m.globals.RawSetString("ARGV", lua.LNil)
	m.raised, m.functions = raised{}, m.functions[:0]
	if cap(m.text) > keptBytes {
		m.text = nil
	}
	if cap(m.reply.Buf) > keptBytes {
		m.reply.Buf = nil
	}
	machines.Put(m)
}

// machine is a Lua state with Redis's libraries. One goroutine uses it at a time.
type machine struct {
	L           *lua.LState
	globals     *lua.LTable // the global variables; scripts have a view of them
	environment *lua.LTable // that view
	views       map[*lua.LTable]*lua.LTable
	frozen      *lua.LFunction // __newindex of views
	// views of the metatables of strings and of the global variables
	stringMeta, globalsMeta *lua.LTable
	loadGlobals             *lua.LTable // the global variables while a library registers its functions
	concat                  *lua.LFunction
	makers                  map[*Script]*lua.LFunction // functions that make a script's function
	budget                  budget
	random                  random
	json                    jsonOptions

	call      *Call
	resp3     bool // what redis.setresp has set
	reply     command.Reply
	args      [][]byte
	text      []byte // memory for args
	raised    raised
	functions []registered // by the library that was loaded last
	nested    int          // calls of pcall and of coroutines that run
	crash     any          // what the host panicked with
	usable    bool         // the state is sound, so another run may use it
}

// raised is the last error that a library function raised on purpose, with its place in the
// script.
type raised struct {
	value lua.LValue
	line  string
}

const (
	// callDepth bounds the calls within each other. Some of them use the goroutine's stack.
	callDepth = 4000
	// registers bounds the arguments and local variables of all calls, firstRegisters is their number
	// at first.
	registers, firstRegisters, moreRegisters = 1 << 17, 1 << 10, 1 << 12
	// keptMakers bounds machine.makers.
	keptMakers = 256
)

func newMachine() *machine {
	m := &machine{views: make(map[*lua.LTable]*lua.LTable), makers: make(map[*Script]*lua.LFunction)}
	m.L = lua.NewState(lua.Options{
		CallStackSize: callDepth, MinimizeStackMemory: true, SkipOpenLibs: true,
		RegistrySize: firstRegisters, RegistryMaxSize: registers, RegistryGrowStep: moreRegisters,
	})
	m.budget.begin(0, 0)
	m.openLibraries()
	m.L.Env = m.environment
	m.concat = m.function("..", concatenate)
	return m
}

// begin prepares the state for a run.
func (m *machine) begin(c *Call) {
	m.call, m.resp3, m.raised, m.usable, m.nested = c, false, raised{}, true, 0
	m.random.seed(int64(c.Random))
	m.json = defaultJSON
	m.budget.begin(c.Time, c.Memory)
	m.L.SetContext(&m.budget)
	m.L.SetTop(0)
	m.L.Env = m.environment // setfenv(0) changes it
	keys, args := lua.LNil, lua.LNil
	if c.Script.chunk == scriptChunk {
		keys, args = m.list(c.Keys), m.list(c.Args)
	}
	m.globals.RawSetString("KEYS", keys)
	m.globals.RawSetString("ARGV", args)
}

func (m *machine) run(c *Call) error {
	m.begin(c)
	defer func() {
		m.call = nil
		if m.crash != nil {
			panic(m.crash)
		}
	}()
	before := len(c.Reply.Buf)
	var failed error
	if c.Function != "" {
		failed = m.callFunction(c)
	} else {
		failed = m.start(c.Script)
	}
	if m.budget.err == nil {
		if failed != nil {
			c.Reply.Error(oneLine(m.failure(failed)))
		} else {
			w := replyWriter{reply: c.Reply, resp3: m.resp3, budget: &m.budget}
			w.value(m.L.Get(-1), 0)
		}
	}
	if m.budget.err != nil {
		c.Reply.Buf = c.Reply.Buf[:before]
		m.usable = false
	}
	return m.budget.err
}

// start calls the script's function. Its result is then on the stack.
func (m *machine) start(s *Script) error {
	maker := m.makers[s]
	if maker == nil {
		if len(m.makers) >= keptMakers {
			clear(m.makers)
		}
		maker = m.L.NewFunctionFromProto(s.proto)
		m.makers[s] = maker
	}
	m.L.Push(maker)
	m.L.Push(m.concat)
	if err := m.L.PCall(1, 1, nil); err != nil {
		return err
	}
	return m.L.PCall(0, 1, nil)
}

func (m *machine) list(values [][]byte) *lua.LTable {
	t := m.L.CreateTable(len(values), 0)
	for _, v := range values {
		t.Append(lua.LString(v))
	}
	return t
}

var firstPlace = regexp.MustCompile(`user_\w+:\d+:`)

// caught returns the value of an error that PCall returned, with the text of the C implementation.
func (m *machine) caught(err error) lua.LValue {
	e, ok := err.(*lua.ApiError)
	if !ok || e.Type == lua.ApiErrorPanic {
		m.usable = false // gopher-lua itself has failed
		if ok && e.Object == lua.LString("lua callstack overflow") {
			return lua.LString(firstPlace.FindString(e.StackTrace) + " stack overflow")
		}
		return lua.LString(err.Error())
	}
	if text, ok := e.Object.(lua.LString); ok && e.Object != m.raised.value && m.call != nil {
		return lua.LString(explain(string(text), m.call.Script.operations))
	}
	return e.Object
}

// failure returns the error reply for a script that has failed.
func (m *machine) failure(err error) string {
	text, line := m.describe(err)
	if line == "" {
		return text
	}
	c := m.call
	name := c.Function
	if name == "" {
		name = c.Script.SHA
	}
	return text + " script: " + name + ", on @" + c.Script.chunk + ":" + line + "."
}

// describe returns the text of an error with its code, and the line of the script, or "".
func (m *machine) describe(err error) (text, line string) {
	value := m.caught(err)
	if t, ok := value.(*lua.LTable); ok {
		text, _ = textOf(t.RawGetString("err"))
	} else {
		s, ok := textOf(value)
		if !ok {
			s = value.String()
		}
		text = "ERR " + s
		if at := position.FindStringSubmatch(s); at != nil && at[1] == m.call.Script.chunk {
			line = at[2]
		}
	}
	if m.raised.value == value && m.raised.line != "" {
		line = m.raised.line
	}
	return text, line
}

// raise raises an error and notes the line of the function that called the library.
func (f frame) raise(value lua.LValue, level int) {
	f.m.raised = raised{value, f.line()}
	f.Error(value, level)
}

// line returns the current line of the innermost function of the script.
func (f frame) line() string {
	for level := 0; ; level++ {
		if _, ok := f.GetStack(level); !ok {
			return ""
		}
		if _, line, ok := strings.Cut(strings.TrimSuffix(f.Where(level), ":"), f.m.call.Script.chunk+":"); ok {
			return line
		}
	}
}

// oneLine makes a text fit into an error reply.
func oneLine(s string) string {
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(strings.TrimRight(s, "\r\n"))
}
