package script

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/zankv/zankv/cluster/command"
)

var redisFunctions map[string]function

func init() {
	redisFunctions = map[string]function{
		"call":         func(f frame) int { return f.command(true) },
		"pcall":        func(f frame) int { return f.command(false) },
		"sha1hex":      redisSHA1,
		"error_reply":  redisErrorReply,
		"status_reply": redisStatusReply,
		"log":          redisLog,
		"setresp":      redisSetResp,
		"set_repl":     redisSetRepl,
		"acl_check_cmd": func(f frame) int {
			if name, ok := textOf(f.Get(1)); !ok || command.Lookup([]byte(name)) == nil {
				f.raise(errorTable("Invalid command passed to redis.acl_check_cmd()"), 0)
			}
			return f.result(lua.LTrue)
		},
		"breakpoint":         func(f frame) int { return f.result(lua.LFalse) },
		"debug":              func(frame) int { return 0 },
		"replicate_commands": func(f frame) int { return f.result(lua.LTrue) },
	}
}

// Error texts of redis.call. They are Redis's.
const (
	noArguments     = "Please specify at least one argument for this redis lib call"
	wrongArguments  = "Lua redis lib command arguments must be strings or integers"
	unknownCommand  = "Unknown Redis command called from script"
	wrongArity      = "Wrong number of args calling Redis command from script"
	notFromScript   = "This Redis command is not allowed from script"
	notFromReadOnly = "Write commands are not allowed from read-only scripts."
)

// errorTable makes the table that stands for an error reply. The text begins with "-" and a code,
// or it gets the code ERR.
func errorTable(text string) *lua.LTable {
	code := "ERR"
	if rest, coded := strings.CutPrefix(text, "-"); coded {
		text = rest
		if before, after, ok := strings.Cut(rest, " "); ok {
			code, text = before, after
		}
	}
	return singleField("err", code+" "+strings.Trim(text, "\r\n"))
}

func singleField(name, value string) *lua.LTable {
	t := &lua.LTable{Metatable: lua.LNil}
	t.RawSetString(name, lua.LString(value))
	return t
}

// command runs a command of Redis. If raise is set, an error reply is raised.
func (f frame) command(raise bool) int {
	m := f.m
	problem := f.readArguments()
	if problem == "" {
		problem = m.runCommand()
		f.stopIf(m.budget.err)
	}
	var value lua.LValue
	failed := problem != ""
	if failed {
		value = errorTable(problem)
	} else {
		f.allocate(len(m.reply.Buf))
		failed = m.reply.IsError()
		value, _ = readValue(m.reply.Buf)
	}
	if failed && raise {
		f.raise(value, 0)
	}
	return f.result(value)
}

// readArguments converts the arguments to m.args.
func (f frame) readArguments() (problem string) {
	m, n := f.m, f.GetTop()
	if n == 0 {
		return noArguments
	}
	m.text, m.args = m.text[:0], m.args[:0]
	ends := make([]int, 0, 16)
	for i := 1; i <= n; i++ {
		switch v := f.Get(i).(type) {
		case lua.LString:
			m.text = append(m.text, v...)
		case lua.LNumber:
			m.text = command.AppendDouble(m.text, float64(v))
		default:
			return wrongArguments
		}
		ends = append(ends, len(m.text))
	}
	from := 0
	for _, end := range ends {
		m.args = append(m.args, m.text[from:end:end])
		from = end
	}
	return ""
}

// runCommand runs the command in m.args. The reply is in m.reply, unless there is a problem.
func (m *machine) runCommand() (problem string) {
	args := m.args
	spec := command.Lookup(args[0])
	if spec != nil && len(spec.Subcommands) > 0 && len(args) > 1 {
		spec = spec.Subcommand(args[1])
	}
	switch {
	case spec == nil:
		return unknownCommand
	case spec.Arity > 0 && len(args) != spec.Arity || len(args) < -spec.Arity:
		return wrongArity
	case spec.Flags&command.NoScript != 0:
		return notFromScript
	case m.call.ReadOnly && spec.Flags&command.Write != 0:
		return notFromReadOnly
	case spec.Group == "stream" && command.BlockAt(args) > 0:
		return string(args[0]) + " command is not allowed with BLOCK option from scripts"
	}
	m.reply = command.Reply{Buf: m.reply.Buf[:0], RESP3: m.resp3}
	limits := m.call.Limits
	if limits == nil {
		limits = &command.DefaultLimits
	}
	if text := spec.Check(args, limits); text != "" {
		return "-" + text
	}
	if spec.Scope == command.ScopeConnection {
		return m.runConnection(spec)
	}
	if err := m.askHost(spec); err != nil {
		m.budget.end(err)
	}
	return ""
}

var errCrash = errors.New("script: the host panicked")

// askHost runs a command. A panic of the host isn't an error of the script: gopher-lua would
// catch it, so it is kept until the run has ended.
func (m *machine) askHost(spec *command.Spec) (err error) {
	defer func() {
		if p := recover(); p != nil {
			m.crash, err = fmt.Sprintf("%v\n%s", p, debug.Stack()), errCrash
		}
	}()
	return m.call.Host.Run(spec, m.args, &m.reply)
}

// runConnection runs a command that needs no state.
func (m *machine) runConnection(spec *command.Spec) (problem string) {
	r, args := &m.reply, m.args
	switch spec.Name {
	case "ping":
		if len(args) > 1 {
			r.Bulk(args[1])
		} else {
			r.Status("PONG")
		}
	case "echo":
		r.Bulk(args[1])
	case "time":
		r.Array(2)
		r.BulkString(formatNumber(float64(m.call.Now / 1000)))
		r.BulkString(formatNumber(float64(m.call.Now % 1000 * 1000)))
	case "select":
		if string(args[1]) != strconv.Itoa(m.call.Database) {
			return "-" + command.ErrDBIndex
		}
		r.OK()
	case "wait":
		if problem := command.ParseWait(args); problem != "" {
			return "-" + problem
		}
		r.Int(0) // no replica has the script's writes before it has ended
	case "publish", "spublish":
		n, err := m.call.Host.Publish(command.Publication{Sharded: spec.Name == "spublish", Channel: args[1], Message: args[2]})
		if err != nil {
			m.budget.end(err)
		}
		r.Int(n)
	default:
		if !strings.HasPrefix(spec.Name, "command") || !command.Describe(r, args) {
			return notFromScript
		}
	}
	return ""
}

func redisSHA1(f frame) int {
	if f.GetTop() != 1 {
		f.raise(errorTable("wrong number of arguments"), 0)
	}
	s, _ := textOf(f.Get(1))
	f.work(len(s) >> 3)
	return f.string(SHA([]byte(s)))
}

const wrongReplyArgument = "wrong number or type of arguments"

func redisErrorReply(f frame) int {
	s, ok := f.Get(1).(lua.LString)
	if f.GetTop() != 1 || !ok {
		return f.result(errorTable(wrongReplyArgument))
	}
	return f.result(errorTable("-" + strings.TrimPrefix(string(s), "-")))
}

func redisStatusReply(f frame) int {
	s, ok := f.Get(1).(lua.LString)
	if f.GetTop() != 1 || !ok {
		return f.result(errorTable(wrongReplyArgument))
	}
	return f.result(singleField("ok", string(s)))
}

// longestLog bounds a message of redis.log.
const longestLog = 1024

func redisLog(f frame) int {
	level, ok := numberOf(f.Get(1))
	switch {
	case f.GetTop() < 2:
		f.raise(errorTable("redis.log() requires two arguments or more."), 0)
	case !ok:
		f.raise(errorTable("First argument must be a number (log level)."), 0)
	case !(level >= 0 && level < 4):
		f.raise(errorTable("Invalid debug level."), 0)
	}
	var words []string
	for i := 2; i <= f.GetTop(); i++ {
		if s, ok := textOf(f.Get(i)); ok {
			words = append(words, s[:min(len(s), longestLog)])
		}
	}
	text := strings.Join(words[:min(len(words), 64)], " ")
	f.m.call.Host.Log(int(level), text[:min(len(text), longestLog)])
	return 0
}

func redisSetResp(f frame) int {
	if f.GetTop() != 1 {
		f.raise(errorTable("redis.setresp() requires one argument."), 0)
	}
	version, _ := numberOf(f.Get(1))
	if version = float64(truncate(version)); version != 2 && version != 3 {
		f.raise(errorTable("RESP version must be 2 or 3."), 0)
	}
	f.m.resp3 = version == 3
	return 0
}

// redisSetRepl checks its argument. What a script changes is always replicated, since replicas
// would differ otherwise.
func redisSetRepl(f frame) int {
	if f.GetTop() != 1 {
		f.raise(errorTable("redis.set_repl() requires one argument."), 0)
	}
	if flags, _ := numberOf(f.Get(1)); !slices.Contains([]int{0, 1, 2, 3}, truncate(flags)) {
		f.raise(errorTable("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE."), 0)
	}
	return 0
}
