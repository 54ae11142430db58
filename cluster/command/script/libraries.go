package script

import (
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cluster/command"
)

// Libraries are the libraries of a namespace, by name.
type Libraries map[string]*Library

// Error texts of FCALL and FUNCTION. They are Redis's.
const (
	noFunction     = "ERR Function not found"
	noLibrary      = "ERR Library not found"
	noLibraryName  = "ERR library name argument was not given"
	wrongFlushMode = "ERR FUNCTION FLUSH only supports SYNC|ASYNC option"
)

// find returns a function and its library. Names ignore case. If stored functions differ only in
// case, each is found by its own spelling. Two clusters may have put a function into different
// libraries at once. Then the first library by name has it, in every partition.
func (all Libraries) find(name string) (first *Library, f *Function) {
	for _, l := range all {
		if i, ok := l.exact[name]; ok && (first == nil || l.Name < first.Name) {
			first, f = l, &l.Functions[i]
		}
	}
	if first != nil {
		return first, f
	}
	folded := LowerCase([]byte(name))
	for _, l := range all {
		if i, ok := l.folded[string(folded)]; ok && (first == nil || l.Name < first.Name) {
			first, f = l, &l.Functions[i]
		}
	}
	return first, f
}

// Call runs a function for FCALL or FCALL_RO, like Eval.
func (all Libraries) Call(c *command.Context, host Host) error {
	l, f := all.find(string(c.Args[1]))
	if f == nil {
		c.Reply.Error(all.notFound())
		return nil
	}
	keys, args, ok := c.ScriptArguments()
	if !ok {
		return nil
	}
	noWrites := slices.Contains(f.Flags, "no-writes")
	if isReadOnly(c) && !noWrites {
		c.Reply.Error(errReadOnlyCommand)
		return nil
	}
	if c.Closed && !noWrites {
		return ErrClosed
	}
	return l.call(f.Name, newCall(c, keys, args, noWrites, host))
}

// notFound returns the error for an unknown function. It may be in a library that can't be loaded.
func (all Libraries) notFound() string {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if problem := all[name].problem; problem != "" {
			return oneLine(noFunction + ", and the library '" + name + "' can't be loaded: " + problem)
		}
	}
	return noFunction
}

// Answer answers FUNCTION. It calls change for each library that changes, with "" for one that is
// deleted, but doesn't change the map.
func (all Libraries) Answer(c *command.Context, change func(name, code string)) {
	switch c.Spec.Name {
	case "function|load":
		all.load(c, change)
	case "function|delete":
		name := string(c.Args[2])
		if all[name] == nil {
			c.Reply.Error(noLibrary)
			return
		}
		change(name, "")
		c.Reply.OK()
	case "function|flush":
		if len(c.Args) > 3 || len(c.Args) == 3 && !isWord(c.Args[2], "sync") && !isWord(c.Args[2], "async") {
			c.Reply.Error(wrongFlushMode)
			return
		}
		for _, name := range slices.Sorted(maps.Keys(all)) {
			change(name, "")
		}
		c.Reply.OK()
	case "function|list":
		all.list(c)
	case "function|dump":
		all.dump(c.Reply)
	case "function|restore":
		all.restore(c, change)
	case "function|stats":
		all.stats(c.Reply)
	}
}

func isWord(b []byte, word string) bool { return string(LowerCase(b)) == word }

// LowerCase returns a copy with ASCII letters in lower case, as Redis folds digests and names.
func LowerCase(b []byte) []byte {
	out := make([]byte, len(b))
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		out[i] = c
	}
	return out
}

func (all Libraries) load(c *command.Context, change func(name, code string)) {
	options, replace := c.Args[2:len(c.Args)-1], false
	for _, o := range options {
		if !isWord(o, "replace") {
			c.Reply.Error("ERR Unknown option given: " + flat(string(o)))
			return
		}
		replace = true
	}
	l, problem := NewLibrary(string(c.Args[len(c.Args)-1]))
	if problem == "" && all[l.Name] != nil && !replace {
		problem = "ERR Library '" + l.Name + "' already exists"
	}
	if problem == "" {
		for _, f := range l.Functions {
			if other, _ := all.find(f.Name); other != nil && other.Name != l.Name {
				problem = "ERR Function " + f.Name + " already exists"
			}
		}
	}
	if problem != "" {
		c.Reply.Error(oneLine(problem))
		return
	}
	change(l.Name, l.Code)
	c.Reply.BulkString(l.Name)
}

func (all Libraries) list(c *command.Context) {
	var pattern []byte
	withCode := false
	for i := 2; i < len(c.Args); i++ {
		switch {
		case !withCode && isWord(c.Args[i], "withcode"):
			withCode = true
		case pattern == nil && isWord(c.Args[i], "libraryname"):
			if i++; i == len(c.Args) {
				c.Reply.Error(noLibraryName)
				return
			}
			pattern = LowerCase(c.Args[i])
		default:
			c.Reply.Error("ERR Unknown argument " + flat(string(c.Args[i])))
			return
		}
	}
	var found []*Library
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if pattern == nil || glob.Match(pattern, LowerCase([]byte(name))) {
			found = append(found, all[name])
		}
	}
	c.Reply.Array(len(found))
	for _, l := range found {
		l.reply(c.Reply, withCode)
	}
}

func (l *Library) reply(r *command.Reply, withCode bool) {
	if withCode {
		r.Map(4)
	} else {
		r.Map(3)
	}
	r.BulkString("library_name")
	r.BulkString(l.Name)
	r.BulkString("engine")
	r.BulkString("LUA")
	r.BulkString("functions")
	r.Array(len(l.Functions))
	for _, f := range l.Functions {
		r.Map(3)
		r.BulkString("name")
		r.BulkString(f.Name)
		r.BulkString("description")
		if f.Description == "" {
			r.Null()
		} else {
			r.BulkString(f.Description)
		}
		r.BulkString("flags")
		r.Set(len(f.Flags))
		for _, flag := range f.Flags {
			r.Status(flag)
		}
	}
	if withCode {
		r.BulkString("library_code")
		r.BulkString(l.Code)
	}
}

func (all Libraries) stats(r *command.Reply) {
	functions := 0
	for _, l := range all {
		functions += len(l.Functions)
	}
	r.Map(2)
	r.BulkString("running_script")
	r.Null()
	r.BulkString("engines")
	r.Map(1)
	r.BulkString("LUA")
	r.Map(2)
	r.BulkString("libraries_count")
	r.Int(int64(len(all)))
	r.BulkString("functions_count")
	r.Int(int64(functions))
}
