package script

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/command"
)

// Error texts of redis.call. They are Redis's.
const (
	noArguments     = "ERR Please specify at least one argument for this redis lib call"
	wrongArguments  = "ERR Lua redis lib command arguments must be strings or integers"
	unknownCommand  = "ERR Unknown Redis command called from script"
	wrongArity      = "ERR Wrong number of args calling Redis command from script"
	notFromScript   = "ERR This Redis command is not allowed from script"
	notFromReadOnly = "ERR Write commands are not allowed from read-only scripts."
)

// command answers redis.call and redis.pcall.
func (m *machine) command(values []value) (problem string) {
	if problem := m.takeArguments(values); problem != "" || m.stopped != nil {
		return problem
	}
	return m.runCommand()
}

// takeArguments copies a command line into m.args.
func (m *machine) takeArguments(values []value) (problem string) {
	if len(values) == 0 {
		return noArguments
	}
	size := uint64(0)
	for _, v := range values {
		if v.text == nil && !v.numeric {
			return wrongArguments
		}
		size += uint64(len(v.text))
	}
	if size > m.call.memoryLimit() { // one string can be passed thousands of times
		m.stopped = m.call.memoryError()
		return ""
	}
	m.text, m.args = slices.Grow(m.text[:0], int(size)+longestNumber*len(values)), m.args[:0]
	for _, v := range values {
		from := len(m.text)
		if v.numeric {
			m.text = command.AppendDouble(m.text, v.number)
		} else {
			m.text = append(m.text, v.text...)
		}
		m.args = append(m.args, slices.Clip(m.text[from:]))
	}
	return ""
}

// longestNumber is room enough for a number as an argument.
const longestNumber = 32

// lookUp returns the command or subcommand of a command line, or nil.
func lookUp(args [][]byte) *command.Spec {
	spec := command.Lookup(args[0])
	if spec != nil && len(spec.Subcommands) > 0 && len(args) > 1 {
		return spec.Subcommand(args[1])
	}
	return spec
}

// runCommand runs the command in m.args.
func (m *machine) runCommand() (problem string) {
	args := m.args
	spec := lookUp(args)
	switch {
	case spec == nil:
		return unknownCommand
	case spec.Arity > 0 && len(args) != spec.Arity || len(args) < -spec.Arity:
		return wrongArity
	case spec.Flags&command.NoScript != 0:
		return notFromScript
	}
	switch problem := m.call.Host.Refusal(spec, args, true); {
	case problem != "":
		return problem
	case m.call.ReadOnly && spec.Flags&command.Write != 0:
		return notFromReadOnly
	case m.call.Closed && spec.Flags&(command.Write|command.MayWrite) == command.Write: // a replica allows PUBLISH
		m.call.refused = true
		return command.ErrReadOnly
	case spec.Group == "stream" && command.BlockAt(args) > 0:
		return "ERR " + string(args[0]) + " command is not allowed with BLOCK option from scripts"
	}
	m.call.Host.Trace(args)
	limits := cmp.Or(m.call.Limits, &command.DefaultLimits)
	if problem := spec.Check(args, limits); problem != "" {
		return problem
	}
	aboutNode := spec.Name == "info" || spec.Name == "lastsave" || strings.HasPrefix(spec.Name, "pubsub|")
	if spec.Scope == command.ScopeConnection && !aboutNode {
		return m.runConnection(spec)
	}
	m.stopped = m.call.Host.Run(spec, args, &m.answer)
	return ""
}

// runConnection runs a command that needs no state.
func (m *machine) runConnection(spec *command.Spec) (problem string) {
	r, args := &m.answer, m.args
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
		r.BulkString(strconv.FormatInt(m.call.Now/1000, 10))
		r.BulkString(strconv.FormatInt(m.call.Now%1000*1000, 10))
	case "select":
		if string(args[1]) != strconv.Itoa(m.call.Database) {
			return command.ErrDBIndex
		}
		r.OK()
	case "wait":
		if problem := command.ParseWait(args); problem != "" {
			return problem
		}
		r.Int(0) // no replica has the script's writes before it has ended
	case "publish", "spublish":
		n, err := m.call.Host.Publish(command.Publication{Sharded: spec.Name == "spublish", Channel: args[1], Message: args[2]})
		m.stopped = err
		r.Int(n)
	default:
		if !strings.HasPrefix(spec.Name, "command") || !command.Describe(r, args) {
			return notFromScript
		}
	}
	return ""
}
