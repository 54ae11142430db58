package resp

import (
	"bytes"
	"slices"
	"strings"
	"sync"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/command"
)

// Scripts and libraries belong to a namespace with all its databases. Their home is database 0, and
// SCRIPT and FUNCTION create no other one. DESIGN.md has the reasons.
//
//   - Libraries are stored only at home. A round with FCALL in another database first asks the home
//     whether this node's copy is current, and adds the copy to its requests.
//   - A script never changes, so each database keeps copies. It gets those that are loaded after its
//     creation at once, and an older one with a node's first EVALSHA of it.
//   - Earlier releases stored libraries in the selected database. Those stay in force there until a
//     command deletes or replaces them (command.Yield).

var (
	scriptExists = command.Lookup([]byte("script")).Subcommand([]byte("exists"))
	functionDump = command.Lookup([]byte("function")).Subcommand([]byte("dump"))
	functionList = command.Lookup([]byte("function")).Subcommand([]byte("list"))
)

const librariesTooLarge = "ERR the libraries are larger than max_event_bytes, so only database 0 can use them"

// loans is what this node has borrowed from the homes of databases. A map that is full is emptied.
type loans struct {
	sync.Mutex
	libraries map[string]*command.SharedLibraries // by home
	scripts   map[lentScript]struct{}             // the database has it if its home does
}

type lentScript struct {
	ns  *Namespace
	sha [40]byte
}

const (
	mostLentLibraries = 256
	mostLentScripts   = 1 << 14
)

// borrowed are the libraries for a database's requests.
type borrowed struct {
	namespace string
	libraries *command.SharedLibraries
	// current says that the home has confirmed them after all commands of this round had arrived.
	current bool
}

// allDatabases returns ns and the other databases of its home that exist and aren't deleted, by number.
func (s *Server) allDatabases(ns *Namespace) (all []*Namespace) {
	for n := range database.Count {
		if n == ns.Database {
			all = append(all, ns)
		} else if db := s.database(database.Name(ns.home(), n), n); db != nil && !db.Deleted {
			all = append(all, db)
		}
	}
	return all
}

// concernsDatabases reports whether a command is a SCRIPT or FUNCTION that needs more than the selected
// database.
func (s *session) concernsDatabases(spec *command.Spec) bool {
	if spec.Flags&command.Scripted == 0 || spec.Scope != command.ScopeNamespace || !s.hasDatabases() {
		return false
	}
	if !isScriptCommand(spec) {
		older := s.srv.opt.OlderNodes
		if s.kind == ClusterPort || spec.Flags&command.Write != 0 && older != nil && older() {
			return false
		}
	}
	return s.mu.database != 0 || spec.Flags&command.Write != 0 && len(s.srv.allDatabases(s.home)) > 1
}

func isScriptCommand(spec *command.Spec) bool { return strings.HasPrefix(spec.Name, "script|") }

// forDatabases runs a command for which concernsDatabases holds, and returns its reply.
func (rd *round) forDatabases(spec *command.Spec, args [][]byte) []byte {
	who := rd.session
	home, selected, all := who.home, who.ns, rd.srv.allDatabases(who.home)
	switch {
	case spec == scriptExists:
		return rd.askEach(all[:1], spec, args, 0)[0]
	case isScriptCommand(spec):
		if spec != scriptLoad {
			who.sentTo(home).forget()
		}
		replies := rd.askEach(all, spec, args, 0)
		for i, reply := range replies {
			// A database that misses a script answers NOSCRIPT, and its own client loads it again.
			if isError(reply) && (spec != scriptLoad || i == 0 || all[i].Database == who.mu.database) {
				return reply
			}
		}
		return replies[0]
	case spec.Flags&command.Write != 0:
		return rd.changeLibraries(all, spec, args)
	case selected == nil || selected.standIn != nil:
		return rd.askAny(home, spec, args, command.Scripting{})
	}
	if problem := rd.borrowLibraries(selected); problem != "" {
		return []byte("-" + problem + "\r\n")
	}
	return rd.askAny(selected, spec, args, command.Scripting{Shared: rd.scripts.shared.libraries})
}

// changeLibraries changes the libraries at home, which is all[0]. Databases with libraries of their own
// give up those that the command deletes or replaces.
func (rd *round) changeLibraries(all []*Namespace, spec *command.Spec, args [][]byte) []byte {
	adds := onlyAdds(spec, args)
	others := slices.DeleteFunc(slices.Clone(all[1:]), func(ns *Namespace) bool {
		return adds && ns.Database != rd.session.mu.database
	})
	var owners []*Namespace
	for i, list := range rd.askEach(others, functionList, [][]byte{[]byte("function"), []byte("list")}, 0) {
		if isError(list) {
			return list
		}
		if arrayLen(list) > 0 {
			owners = append(owners, others[i])
		}
	}
	if adds { // the selected database deletes nothing, and refuses a name that it has
		if replies := rd.askEach(owners, spec, args, command.Yield); len(replies) > 0 && isError(replies[0]) {
			return replies[0]
		}
		owners = nil
	}
	reply := rd.askEach(all[:1], spec, args, 0)[0]
	deletes := spec.Name == "function|delete"
	if isError(reply) && !(deletes && isAboutNames(reply)) {
		return reply
	}
	for _, yielded := range rd.askEach(owners, spec, args, command.Yield) {
		switch {
		case isError(yielded) && !isAboutNames(yielded):
			return yielded
		case !isError(yielded) && deletes:
			reply = yielded
		}
	}
	return reply
}

// onlyAdds reports whether a FUNCTION that changes libraries leaves all existing ones as they are.
func onlyAdds(spec *command.Spec, args [][]byte) bool {
	return spec.Name == "function|load" && len(args) == 3 ||
		spec.Name == "function|restore" && (len(args) == 3 || isWord(args[3], "append"))
}

func isError(reply []byte) bool { return len(reply) == 0 || reply[0] == '-' }

// isAboutNames reports whether an error says that a library or a function exists, or doesn't.
func isAboutNames(reply []byte) bool {
	return bytes.HasPrefix(reply, []byte("-ERR Library ")) || bytes.HasPrefix(reply, []byte("-ERR Function "))
}

// askEach runs a command in all partitions of some databases, in a round of its own. It returns each
// database's reply. If the partitions differ, that is an error or the longest reply.
func (rd *round) askEach(all []*Namespace, spec *command.Spec, args [][]byte, mode command.ScriptMode) [][]byte {
	rd.finish()
	return rd.runInEach(all, spec, args, mode)
}

// runInEach is askEach for an empty round.
func (rd *round) runInEach(all []*Namespace, spec *command.Spec, args [][]byte, mode command.ScriptMode) [][]byte {
	wholes := make([]*call, len(all))
	for i, ns := range all {
		wholes[i] = rd.replies.newCall()
		wholes[i].Spec = spec
		for p := range ns.Partitions {
			part := rd.newPart(wholes[i], ns, p, false, false)
			part.Args, part.Scripting.Mode = args, mode
			rd.start(part)
		}
	}
	rd.lanes.relay = true
	rd.lanes.run()
	replies := make([][]byte, len(all))
	for i, whole := range wholes {
		rd.noteUnstored(whole)
		slices.SortStableFunc(whole.parts, func(a, b *call) int { return len(b.Reply.Buf) - len(a.Reply.Buf) })
		replies[i] = bytes.Clone(joined(whole))
	}
	rd.end(0)
	return replies
}

// askAny reads scripts or libraries from one partition, in a round of its own. All partitions have the
// same, so it prefers one that this node leads.
func (rd *round) askAny(ns *Namespace, spec *command.Spec, args [][]byte, with command.Scripting) []byte {
	rd.finish()
	k := rd.replies.newCall()
	k.Spec, k.Args, k.Scripting, k.ns = spec, args, with, ns
	for p := range ns.Partitions {
		if exec := rd.srv.backend.Executor(ns, p); exec != nil && exec.Leading() {
			k.partition = p
			break
		}
	}
	rd.lanes.relay = true
	return bytes.Clone(rd.askCall(k))
}

// borrow gets from a database's home what a script needs. problem is the error reply, or "".
func (rd *round) borrow(ns *Namespace, spec *command.Spec, args [][]byte) (problem string) {
	switch {
	case ns.Database == 0:
	case strings.HasPrefix(spec.Name, "fcall"):
		return rd.borrowLibraries(ns)
	case strings.HasPrefix(spec.Name, "evalsha") && ns.standIn != nil:
		rd.borrowBody(ns, args[1])
	case strings.HasPrefix(spec.Name, "evalsha"):
		rd.borrowScript(ns, args[1])
	}
	return ""
}

var dumpArgs = [][]byte{[]byte("function"), []byte("dump")}

// borrowLibraries makes rd.scripts.shared the current libraries for a database.
func (rd *round) borrowLibraries(ns *Namespace) (problem string) {
	if b := &rd.scripts.shared; b.current && b.namespace == ns.Name {
		return ""
	}
	home := rd.srv.database(ns.home(), 0)
	if home == nil {
		rd.scripts.shared = borrowed{}
		return ""
	}
	loans := &rd.srv.loans
	loans.Lock()
	shared := loans.libraries[home.Name]
	loans.Unlock()
	ask := command.Scripting{Mode: command.Lend}
	if shared != nil {
		ask.Shared = &command.SharedLibraries{Digest: shared.Digest}
	}
	switch reply := rd.askAny(home, functionDump, dumpArgs, ask); {
	case isError(reply):
		return string(bytes.TrimSpace(reply[1:]))
	case len(reply) > rd.srv.opt.Limits.Event:
		return librariesTooLarge
	case !isNull(reply):
		shared = command.ShareLibraries(bulkOf(reply))
		loans.Lock()
		if loans.libraries == nil || len(loans.libraries) >= mostLentLibraries {
			loans.libraries = make(map[string]*command.SharedLibraries)
		}
		loans.libraries[home.Name] = shared
		loans.Unlock()
	}
	rd.scripts.shared = borrowed{namespace: ns.Name, libraries: shared, current: true}
	return ""
}

// borrowScript copies a script from a database's home, unless this node has done so. If that fails,
// EVALSHA may answer NOSCRIPT.
func (rd *round) borrowScript(ns *Namespace, sha []byte) {
	key, loans := lentScript{ns: ns}, &rd.srv.loans
	if len(sha) != len(key.sha) {
		return
	}
	copy(key.sha[:], sha)
	loans.Lock()
	_, done := loans.scripts[key]
	loans.Unlock()
	if done {
		return
	}
	home := rd.srv.database(ns.home(), 0)
	if home == nil {
		return
	}
	args := [][]byte{[]byte("script"), []byte("exists"), sha}
	reply := rd.askAny(home, scriptExists, args, command.Scripting{Mode: command.Lend})
	if reply[0] == '$' && !isNull(reply) { // a leader of an earlier release replies an array
		args = [][]byte{[]byte("script"), []byte("load"), bulkOf(reply)}
		reply = rd.askEach([]*Namespace{ns}, scriptLoad, args, 0)[0]
	}
	if isError(reply) {
		return
	}
	loans.Lock()
	defer loans.Unlock()
	if loans.scripts == nil || len(loans.scripts) >= mostLentScripts {
		loans.scripts = make(map[lentScript]struct{})
	}
	loans.scripts[key] = struct{}{}
}

// prepareQueued calls prepareScript for the scripts of a transaction. If it fails, nothing may run.
func (c *conn) prepareQueued() (problem string) {
	if problem := c.tx.replaceStandIns(); problem != "" {
		return problem
	}
	for i := range c.tx.items {
		if it := &c.tx.items[i]; it.ns != nil && runsScript(it.Spec) {
			if problem := c.prepareScript(it.ns, it.Spec, it.Args); problem != "" {
				return problem
			}
		}
	}
	return ""
}

// runApart runs the commands of a transaction that concern several databases, after all others.
func (rd *round) runApart(items []queuedCommand) {
	if !slices.ContainsFunc(items, func(it queuedCommand) bool { return it.apart }) {
		return
	}
	for i := range items {
		items[i].reply = bytes.Clone(items[i].reply) // the next round reuses its memory
	}
	for i := range items {
		switch it := &items[i]; {
		case !it.apart:
		case rd.session.hasDatabases():
			it.reply = rd.forDatabases(it.Spec, it.Args)
		default:
			it.reply = []byte("-" + noNamespace + "\r\n")
		}
	}
}
