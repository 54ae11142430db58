package resp

import (
	"bytes"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// sentScripts are the scripts that a namespace's clients have sent to this node with EVAL, or have loaded while the
// namespace was closed. EVALSHA may name them on any connection and for any key, and some clients never send a script
// twice. So all partitions have to store them. The scripts of a user who may not run SCRIPT LOAD are left out.
//
// The list is only a hint, because another node may flush the scripts. A leader then says that it lacks one
// (command.Result.Unstored).
type sentScripts struct {
	sync.Mutex
	known map[uint64]bool // by the hash of the body
	bytes int
	// failed are those that a partition couldn't store. They are tried again from retryAt on.
	failed  [][]byte
	retryAt time.Time
}

// Limits of sentScripts. Programs that write a new script for each call reach them. Their further scripts are known
// only to the leaders that run them.
const (
	maxSentScripts = 1000
	maxSentBytes   = 8 << 20
)

// spreadPause is the time between two tries to store a script.
const spreadPause = time.Second

var scriptSeed = maphash.MakeSeed()

// isNew reports whether a script has yet to be stored.
func (s *sentScripts) isNew(body []byte) bool {
	hash := maphash.Bytes(scriptSeed, body)
	s.Lock()
	defer s.Unlock()
	return !s.known[hash] && len(s.known) < maxSentScripts && s.bytes+len(body) <= maxSentBytes
}

// note records the result of a try to store a script.
func (s *sentScripts) note(body []byte, failed bool) {
	hash := maphash.Bytes(scriptSeed, body)
	s.Lock()
	defer s.Unlock()
	if s.known == nil {
		s.known = make(map[uint64]bool)
	}
	if !s.known[hash] {
		s.known[hash], s.bytes = true, s.bytes+len(body)
	}
	if failed {
		s.retryLocked(body)
		s.retryAt = time.Now().Add(spreadPause)
	}
}

// postpone notes that a closed partition has loaded a script without storing it.
func (s *sentScripts) postpone(body []byte) {
	s.Lock()
	known := s.known[maphash.Bytes(scriptSeed, body)]
	s.Unlock()
	if known || s.isNew(body) {
		s.note(body, true)
	}
}

// lacked notes that a leader doesn't store a script. With open, the leader takes writes, so the next try is due.
func (s *sentScripts) lacked(body []byte, open bool) {
	s.Lock()
	defer s.Unlock()
	if !s.known[maphash.Bytes(scriptSeed, body)] {
		return
	}
	if s.retryLocked(body); open {
		s.retryAt = time.Time{}
	}
}

func (s *sentScripts) retryLocked(body []byte) {
	if !slices.ContainsFunc(s.failed, func(other []byte) bool { return bytes.Equal(other, body) }) {
		s.failed = append(s.failed, bytes.Clone(body))
	}
}

// takeDue returns a script whose next try is due, or nil.
func (s *sentScripts) takeDue() (body []byte) {
	s.Lock()
	defer s.Unlock()
	if len(s.failed) > 0 && !time.Now().Before(s.retryAt) {
		body, s.failed = s.failed[0], s.failed[1:]
	}
	return body
}

func (s *sentScripts) forget() {
	s.Lock()
	defer s.Unlock()
	s.known, s.bytes, s.failed = nil, 0, nil
}

var scriptLoad = command.Lookup([]byte("script")).Subcommand([]byte("load"))

func sendsScript(spec *command.Spec) bool { return spec.Name == "eval" || spec.Name == "eval_ro" }

// sentTo returns the scripts of a namespace and its databases.
func (s *session) sentTo(ns *Namespace) *sentScripts {
	if s.tenant != nil && s.tenant.name == ns.home() {
		return &s.tenant.sent
	}
	return &s.srv.tenants.of(ns.home()).sent
}

// spreadScripts stores the script of an EVAL if it is new and its user may load scripts. It also stores those whose
// next try is due, which such users have sent. It may end the round.
func (rd *round) spreadScripts(ns *Namespace, spec *command.Spec, args [][]byte) {
	if sendsScript(spec) && rd.session.rights.MayLoadScripts() && rd.session.sentTo(ns).isNew(args[1]) {
		rd.spread(ns, args[1], false)
	}
	rd.spreadDue(ns)
}

func (rd *round) spreadDue(ns *Namespace) {
	sent := rd.session.sentTo(ns)
	for body := sent.takeDue(); body != nil && rd.spread(ns, body, true); {
		body = sent.takeDue()
	}
}

// spread loads a script into all partitions of all databases. It returns false if that has to be repeated.
func (rd *round) spread(ns *Namespace, body []byte, hurried bool) bool {
	rd.finish()
	rd.lanes.hurried = hurried
	// A database that doesn't exist borrows the script from its home.
	all := slices.DeleteFunc(rd.srv.allDatabases(ns), func(db *Namespace) bool { return db.standIn != nil })
	replies := rd.runInEach(all, scriptLoad, [][]byte{[]byte("script"), []byte("load"), body}, 0)
	failed := slices.ContainsFunc(replies, func(reply []byte) bool {
		return isError(reply) && !bytes.HasPrefix(reply, []byte("-ERR ")) // that is about the script itself
	})
	rd.session.sentTo(ns).note(body, failed)
	return !failed
}

// noteUnstored has the scripts of a call stored again, if a partition has reported that it lacks one.
func (rd *round) noteUnstored(k *call) {
	for _, part := range k.parts {
		rd.noteUnstored(part)
	}
	if !k.Unstored {
		return
	}
	for _, q := range append([]command.Queued{{Spec: k.Spec, Args: k.Args}}, k.Queue...) {
		if q.Spec == scriptLoad {
			rd.session.sentTo(k.ns).postpone(q.Args[2])
		} else if sendsScript(q.Spec) {
			rd.session.sentTo(k.ns).lacked(q.Args[1], q.Spec.Flags&command.Write != 0)
			rd.scripts.unstored = k.ns
		}
	}
}

// spreadUnstored follows the last round of the commands that were read together.
func (rd *round) spreadUnstored() {
	if ns := rd.scripts.unstored; ns != nil {
		rd.scripts.unstored = nil
		rd.spreadDue(ns)
	}
}
