package command

import "strings"

// Scripts keeps and runs the scripts of a partition, for the commands in this file.
type Scripts interface {
	// Eval runs the script that c.Args[1] holds or, with byName, names by its SHA-1, and replies its
	// result. Like other commands, it returns an error only if the state can't be read.
	Eval(c *Context, byName bool, keys, args [][]byte) error
	// Load replies the SHA-1 of a script after it has checked and stored it.
	Load(c *Context, body []byte) error
	// Exists reports whether a script is known. The name is in any case.
	Exists(name []byte) (bool, error)
	// Flush forgets all scripts.
	Flush(c *Context) error
	// Call runs a function for FCALL, like Eval.
	Call(c *Context) error
	// Function answers the subcommands of FUNCTION.
	Function(c *Context) error
}

// Error texts about scripts. All are Redis's.
const (
	ErrNoScript        = "NOSCRIPT No matching script. Please use EVAL."
	errScriptKeys      = "ERR Number of keys can't be greater than number of args"
	errFunctionKeys    = "ERR Bad number of keys provided"
	errScriptNegative  = "ERR Number of keys can't be negative"
	errScriptFlushMode = "ERR SCRIPT FLUSH only support SYNC|ASYNC option"
	ErrNotBusy         = "NOTBUSY No scripts in execution right now."
)

const (
	scriptFlags   = NoScript | Stale | SkipMonitor | NoMandatoryKeys | MovableKeys | Scripted
	scriptSyntax  = " numkeys [key...] [arg...]"
	scriptSummary = "Runs a Lua script on the partition of its keys."
	dependsOnIt   = "Depends on the script that is executed."
)

var scriptCategories = []string{"scripting"}

// scripts are the commands that run and keep scripts. What a script changes becomes one event.
var scripts = append(evals(), &Spec{
	Name: "script", Arity: -2, Scope: ScopeConnection,
	Summary: "Commands about scripts.", Since: "2.6.0", Group: "scripting", Complexity: "Depends on subcommand.", Subcommands: []*Spec{
		{Name: "script|debug", Syntax: "mode=(YES|SYNC|NO)",
			Arity: 3, Flags: NoScript, Scope: ScopeConnection, Categories: scriptCategories,
			Refusal: "ERR scripts can't be debugged here",
			Summary: "Refused: there is no debugger for scripts.", Since: "3.2.0", Group: "scripting", Complexity: "O(1)"},
		{Name: "script|exists", Syntax: "sha1...",
			Arity: -3, Flags: NoScript | Scripted, Scope: ScopeNamespace, Gather: GatherLeast, Run: runScriptExists, Categories: scriptCategories,
			Tips:    []string{"request_policy:all_shards", "response_policy:agg_logical_and"},
			Summary: "Tells which scripts are known.", Since: "2.6.0", Group: "scripting", Complexity: "O(N), N being the number of scripts"},
		{Name: "script|flush", Syntax: "[async=(ASYNC|SYNC)@6.2.0]",
			Arity: -2, Flags: NoScript | Write | MayWrite | Barrier | Scripted, Scope: ScopeNamespace, Gather: GatherOK, Run: runScriptFlush, Categories: scriptCategories,
			Tips:    []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
			Summary: "Forgets all scripts.", Since: "2.6.0", Group: "scripting", Complexity: "O(N), N being the number of scripts"},
		{Name: "script|kill", Arity: 2, Flags: NoScript | AllowBusy, Scope: ScopeConnection, Categories: scriptCategories,
			Tips:    []string{"request_policy:all_shards", "response_policy:one_succeeded"},
			Summary: "Ends the namespace's long scripts and functions, which change nothing then.", Since: "2.6.0", Group: "scripting", Complexity: "O(1)"},
		{Name: "script|load", Syntax: "script",
			Arity: 3, Flags: NoScript | Stale | Write | MayWrite | Scripted, Scope: ScopeNamespace, Gather: GatherLeast, Run: runScriptLoad, Categories: scriptCategories,
			Tips:    []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
			Summary: "Stores a script for EVALSHA.", Since: "2.6.0", Group: "scripting", Complexity: "O(N), N being the length of the script"},
		{Name: "script|help", Arity: 2, Flags: Loading | Stale, Scope: ScopeConnection, Categories: scriptCategories,
			Summary: "Lists the subcommands.", Since: "5.0.0", Group: "scripting", Complexity: "O(1)"},
	}})

// evals returns EVAL and its variants: by name, and without writes.
func evals() (specs []*Spec) {
	for _, name := range []string{"eval", "evalsha", "eval_ro", "evalsha_ro"} {
		byName, readOnly := strings.HasPrefix(name, "evalsha"), strings.HasSuffix(name, "_ro")
		s := &Spec{
			Name: name, Syntax: "script" + scriptSyntax, Arity: -3, Flags: scriptFlags | Write | MayWrite, NumKeys: 2, Scope: ScopeKeys,
			Run: func(c *Context) error { return c.runEval(byName) }, Categories: scriptCategories, KeyAccess: "RW access update",
			Summary: scriptSummary, Since: "2.6.0", Group: "scripting", Complexity: dependsOnIt,
		}
		assumed := "RW and UPDATE"
		if readOnly {
			s.Flags, s.KeyAccess, s.Since, assumed = scriptFlags|ReadOnly, "RO access", "7.0.0", "RO and ACCESS"
			s.Summary = "Runs a Lua script that only reads."
		}
		if byName {
			s.Syntax = "sha1" + scriptSyntax
		} else {
			s.KeySpecs = []KeySpec{{Access: s.KeyAccess, Index: 2, NumKeys: true, Notes: "We cannot tell how the keys will be used so we assume the worst, " + assumed}}
		}
		specs = append(specs, s)
	}
	return specs
}

func (c *Context) runEval(byName bool) error {
	const shaLength = 40
	if byName && len(c.Args[1]) != shaLength {
		c.Reply.Error(ErrNoScript)
		return nil
	}
	keys, args, ok := c.ScriptArguments()
	if !ok {
		return nil
	}
	return c.Scripts.Eval(c, byName, keys, args)
}

// ScriptArguments returns the keys and the other arguments of a script. If their number is wrong,
// it replies the error.
func (c *Context) ScriptArguments() (keys, args [][]byte, ok bool) {
	n, ok := ParseInt(c.Args[2])
	rest := c.Args[3:]
	switch {
	case !ok && (c.Spec.Name == "fcall" || c.Spec.Name == "fcall_ro"):
		c.Reply.Error(errFunctionKeys)
	case !ok:
		c.Reply.Error(ErrNotInteger)
	case n > int64(len(rest)):
		c.Reply.Error(errScriptKeys)
	case n < 0:
		c.Reply.Error(errScriptNegative)
	default:
		return rest[:n], rest[n:], true
	}
	return nil, nil, false
}

func runScriptLoad(c *Context) error { return c.Scripts.Load(c, c.Args[2]) }

// ScriptLender is implemented by Scripts that serve requests with the mode Lend.
type ScriptLender interface {
	// Lend answers SCRIPT EXISTS if the request has that mode.
	Lend(c *Context) (answered bool, err error)
}

func runScriptExists(c *Context) error {
	if lender, ok := c.Scripts.(ScriptLender); ok {
		if answered, err := lender.Lend(c); answered {
			return err
		}
	}
	c.Reply.Array(len(c.Args) - 2)
	for _, name := range c.Args[2:] {
		known, err := c.Scripts.Exists(name)
		if err != nil {
			return err
		}
		n := int64(0)
		if known {
			n = 1
		}
		c.Reply.Int(n)
	}
	return nil
}

func runScriptFlush(c *Context) error {
	if len(c.Args) > 3 || len(c.Args) == 3 && !equalFold(c.Args[2], "sync") && !equalFold(c.Args[2], "async") {
		c.Reply.Error(errScriptFlushMode)
		return nil
	}
	return c.Scripts.Flush(c)
}
