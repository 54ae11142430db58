package command

import (
	"crypto/sha1"
	"slices"
)

// Scripting is what the front end tells a partition about the scripts of a Request. It is
// zero for nearly all requests. A leader of an earlier release ignores it, but refuses a request with a Caller.
type Scripting struct {
	Mode ScriptMode
	// Shared are the libraries of the namespace, for a request to one of its databases 1 to 15.
	Shared *SharedLibraries
	// Caller has the rights of the client's user. It is nil if the scripts may call every command.
	Caller Caller
	// Closed says that the partition takes no writes from clients, so scripts may only read. It is set on the node
	// that evaluates the request, and never sent.
	Closed bool
}

// RunsWhenClosed reports whether a partition that is closed to clients evaluates the request although it may write.
// As on a Redis replica, that holds for scripts and SCRIPT LOAD, also in a transaction without other writes.
func (r *Request) RunsWhenClosed() bool {
	refused := func(s *Spec) bool {
		return s.Flags&Write != 0 && (s.Flags&Scripted == 0 || s.Scope != ScopeKeys && s.Name != "script|load")
	}
	if r.Spec != Exec {
		return !refused(r.Spec)
	}
	return !slices.ContainsFunc(r.Queue, func(q Queued) bool { return refused(q.Spec) })
}

// Caller decides which commands a client's scripts may call.
type Caller interface {
	// CheckCall returns the error for a command line that isn't allowed, or "".
	CheckCall(spec *Spec, args [][]byte) (d Denial, problem string)
	// MayLoadScripts reports whether the client may run SCRIPT LOAD. Otherwise its scripts are never stored.
	MayLoadScripts() bool
}

// Denial describes a refused command for ACL LOG.
type Denial struct {
	Reason uint8  // an acl.Reason
	Object string // the command, key or channel
}

// ScriptMode holds the options of Scripting. The numbers are those of a command's flags between nodes.
type ScriptMode uint8

const (
	// OnClusterPort says that the client uses a cluster port. Its scripts are never forwarded.
	OnClusterPort ScriptMode = 1
	// TraceCommands asks for Trace.Commands, TraceReads for Trace.Reads.
	TraceCommands ScriptMode = 16
	TraceReads    ScriptMode = 32
	// Lend asks for code on behalf of another database. SCRIPT EXISTS replies the body of its first
	// script, or null. FUNCTION DUMP replies null if Shared.Digest is still that of the libraries.
	Lend ScriptMode = 64
	// Yield makes FUNCTION delete the libraries that it would store. They are stored in database 0.
	Yield ScriptMode = 128
)

// SharedLibraries are the libraries of a namespace at one moment. The value is immutable.
type SharedLibraries struct {
	Digest string // identifies Dump
	Dump   []byte // as FUNCTION DUMP returns it
}

// ShareLibraries returns the libraries of a dump, which must not change afterwards.
func ShareLibraries(dump []byte) *SharedLibraries {
	digest := sha1.Sum(dump)
	return &SharedLibraries{Digest: string(digest[:]), Dump: dump}
}

// Trace is what the scripts of a request have done.
type Trace struct {
	// Commands are the commands that they called, in order. Omitted counts those that didn't fit.
	Commands [][][]byte
	Omitted  uint64
	// Reads are the keys that they read without declaring them. MoreReads says that not all fit.
	Reads     [][]byte
	MoreReads bool
	// Denied are the first commands that Scripting.Caller has refused.
	Denied []Denial
}
