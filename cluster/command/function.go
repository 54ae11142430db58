package command

// functions are the commands about functions, which are scripts in libraries. A namespace keeps
// its libraries in each partition.
var functions = append(fcalls(), &Spec{
	Name: "function", Arity: -2, Scope: ScopeConnection,
	Summary: "Commands about functions.", Since: "7.0.0", Group: "scripting", Complexity: "Depends on subcommand.", Subcommands: []*Spec{
		{Name: "function|delete", Syntax: "library-name",
			Arity: 3, Flags: NoScript | Write | Barrier | Scripted, Scope: ScopeNamespace, Gather: GatherOK, Run: runFunction, Categories: scriptCategories, Tips: tipsOfLibraries,
			Summary: "Deletes a library.", Since: "7.0.0", Group: "scripting", Complexity: "O(1)"},
		{Name: "function|dump",
			Arity: 2, Flags: NoScript | Scripted, Scope: ScopeNamespace, Gather: GatherLeast, Run: runFunction, Categories: scriptCategories,
			Summary: "Returns the libraries in Redis's serialised form.", Since: "7.0.0", Group: "scripting", Complexity: "O(N), N being the number of functions"},
		{Name: "function|flush", Syntax: "[async=(ASYNC|SYNC)]",
			Arity: -2, Flags: NoScript | Write | Barrier | Scripted, Scope: ScopeNamespace, Gather: GatherOK, Run: runFunction, Categories: scriptCategories, Tips: tipsOfLibraries,
			Summary: "Deletes all libraries.", Since: "7.0.0", Group: "scripting", Complexity: "O(N), N being the number of libraries"},
		{Name: "function|kill", Arity: 2, Flags: NoScript | AllowBusy, Scope: ScopeConnection, Categories: scriptCategories,
			Tips:    []string{"request_policy:all_shards", "response_policy:one_succeeded"},
			Summary: "Ends the namespace's long scripts and functions, which change nothing then.", Since: "7.0.0", Group: "scripting", Complexity: "O(1)"},
		{Name: "function|list", Syntax: "[LIBRARYNAME library-name-pattern:string] [WITHCODE]",
			Arity: -2, Flags: NoScript | Scripted, Scope: ScopeNamespace, Gather: GatherLeast, Run: runFunction, Categories: scriptCategories, Tips: []string{"nondeterministic_output_order"},
			Summary: "Describes the libraries.", Since: "7.0.0", Group: "scripting", Complexity: "O(N), N being the number of functions"},
		{Name: "function|load", Syntax: "[REPLACE] function-code",
			Arity: -3, Flags: NoScript | DenyOOM | Write | Barrier | Scripted, Scope: ScopeNamespace, Gather: GatherLeast, Run: runFunction, Categories: scriptCategories, Tips: tipsOfLibraries,
			Summary: "Stores a library of functions.", Since: "7.0.0", Group: "scripting", Complexity: "O(1)"},
		{Name: "function|restore", Syntax: "serialized-value:string [policy=(FLUSH|APPEND|REPLACE)]",
			Arity: -3, Flags: NoScript | DenyOOM | Write | Barrier | Scripted, Scope: ScopeNamespace, Gather: GatherOK, Run: runFunction, Categories: scriptCategories, Tips: tipsOfLibraries,
			Summary: "Stores the libraries that FUNCTION DUMP returned.", Since: "7.0.0", Group: "scripting", Complexity: "O(N), N being the number of functions"},
		{Name: "function|stats", Arity: 2, Flags: NoScript | AllowBusy | Scripted, Scope: ScopeNamespace, Gather: GatherLeast, Run: runFunction, Categories: scriptCategories,
			Tips:    []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"},
			Summary: "Counts libraries and functions.", Since: "7.0.0", Group: "scripting", Complexity: "O(1)"},
		{Name: "function|help", Arity: 2, Flags: Loading | Stale, Scope: ScopeConnection, Categories: scriptCategories,
			Summary: "Lists the subcommands.", Since: "7.0.0", Group: "scripting", Complexity: "O(1)"},
	}})

var tipsOfLibraries = []string{"request_policy:all_shards", "response_policy:all_succeeded"}

func fcalls() (specs []*Spec) {
	for _, s := range evals() {
		if s.KeySpecs == nil { // by name: FCALL is described like EVAL
			continue
		}
		s.Name, s.Since, s.Run = "fcall", "7.0.0", func(c *Context) error { return c.runFcall() }
		s.Summary, s.Syntax, s.Complexity = "Calls a function.", "function"+scriptSyntax, "Depends on the function that is executed."
		if s.Flags&ReadOnly != 0 {
			s.Name, s.Summary = "fcall_ro", "Calls a function that only reads."
		}
		specs = append(specs, s)
	}
	return specs
}

func (c *Context) runFcall() error {
	if c.Scripts == nil { // the number of keys is wrong, so there is no partition
		c.ScriptArguments()
		return nil
	}
	return c.Scripts.Call(c)
}

func runFunction(c *Context) error { return c.Scripts.Function(c) }
