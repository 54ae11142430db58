package partition

import (
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/command/script"
)

// Database 0 stores the libraries of a namespace. The front end borrows them there, and adds them to
// its requests for the other databases (see resp/script_databases.go).

// sharing is what a leader remembers about shared libraries, until its own ones change.
type sharing struct {
	lent    *command.SharedLibraries // its own libraries; nil if nobody has asked
	digest  string                   // of the shared libraries in visible
	visible script.Libraries
}

// Lend implements command.ScriptLender.
func (s *scripts) Lend(c *command.Context) (answered bool, err error) {
	if s.req.Scripting.Mode&command.Lend == 0 {
		return false, nil
	}
	sha := script.LowerCase(c.Args[2])
	// A closed partition may have no row of a loaded script. A script that has only run isn't lent: the borrower
	// would store it, and its sender may lack the right to that.
	if run := s.eval.memo.scripts[string(sha)]; run != nil && s.eval.memo.loaded[run.SHA] {
		c.Reply.BulkString(run.Body)
		return true, nil
	}
	body, ok, err := s.eval.applier.store.OwnValue(nil, event.OwnScript, sha)
	if ok {
		c.Reply.Bulk(body)
	} else {
		c.Reply.Null()
	}
	return true, err
}

// lendLibraries replies the dump of the partition's libraries, or null if the front end has it.
func (s *scripts) lendLibraries(reply *command.Reply, own script.Libraries) {
	memo := &s.eval.memo.sharing
	if memo.lent == nil {
		var codes []string
		for _, name := range slices.Sorted(maps.Keys(own)) {
			codes = append(codes, own[name].Code)
		}
		memo.lent = command.ShareLibraries(rdb.AppendFunctions(nil, codes))
	}
	if has := s.req.Scripting.Shared; has != nil && has.Digest == memo.lent.Digest {
		reply.Null()
	} else {
		reply.Bulk(memo.lent.Dump)
	}
}

// visible returns the libraries that a command can use: the partition's own, and the shared ones that
// don't collide with them. A command that changes libraries sees only the former. problem is the error
// reply, or "".
func (s *scripts) visible(spec *command.Spec, own script.Libraries) (all script.Libraries, problem string) {
	const unusable = "ERR the libraries of database 0 can't be loaded: "
	shared, memo := s.req.Scripting.Shared, &s.eval.memo.sharing
	changes := spec.Scope == command.ScopeNamespace && spec.Flags&command.Write != 0
	if shared == nil || changes {
		return own, ""
	}
	if memo.visible != nil && memo.digest == shared.Digest {
		return memo.visible, ""
	}
	codes, err := rdb.Functions(shared.Dump, s.eval.opts.MaxEventBytes)
	if err != nil {
		return nil, unusable + err.Error()
	}
	taken := make(map[string]bool)
	for _, l := range own {
		for _, f := range l.Functions {
			taken[strings.ToLower(f.Name)] = true
		}
	}
	isTaken := func(f script.Function) bool { return taken[strings.ToLower(f.Name)] }
	all = maps.Clone(own)
	for _, code := range codes {
		l := memo.visible.Stored(code)
		if own[l.Name] == nil && !slices.ContainsFunc(l.Functions, isTaken) {
			all[l.Name] = l
		}
	}
	memo.digest, memo.visible = shared.Digest, all
	return all, ""
}
