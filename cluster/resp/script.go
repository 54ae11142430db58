package resp

import (
	"sync"

	"github.com/zankv/zankv/cluster/command"
)

// anywhere stands for the partition of a queued script without keys. It runs where the other
// commands of its transaction do.
const anywhere = -2

// withoutKeys reports whether a command runs a script that declares no keys.
func withoutKeys(spec *command.Spec, args [][]byte) bool {
	return spec.Flags&command.Scripted != 0 && spec.NumKeys != 0 && string(args[spec.NumKeys]) == "0"
}

// scriptTarget returns the partition for a script without keys: the namespace's first one, or on a
// cluster port the first one that this node leads.
func (rt *router) scriptTarget() (t target, problem string) {
	switch t.ns = rt.session.ns; {
	case rt.session.mu.bound == "":
		return t, unboundCommand
	case t.ns == nil:
		return t, noNamespace
	}
	for p := range t.ns.Partitions {
		if rt.session.covers(p) {
			t.partition = p
			break
		}
	}
	return t, ""
}

// placeScripts gives the queued scripts without keys a partition.
func (tx *transaction) placeScripts() {
	at := -1
	for i := range tx.watches.keys {
		at = tx.watches.keys[i].partition
	}
	for i := range tx.items {
		if tx.items[i].partition >= 0 {
			at = tx.items[i].partition
		}
	}
	for i := range tx.items {
		if it := &tx.items[i]; it.partition == anywhere {
			if it.partition = at; at < 0 {
				t, _ := tx.router.scriptTarget()
				it.partition = t.partition
			}
		}
	}
}

// sentScripts are the scripts that clients of this node have sent with EVAL. EVALSHA may name
// them on any connection and for any key, so all partitions have to know them.
type sentScripts struct {
	sync.Mutex
	known map[string]struct{} // by namespace and body
	bytes int
}

// Limits of sentScripts. Programs that write a new script for each call reach them. Their scripts
// are then known only to the partitions that run them.
const (
	maxSentScripts = 1000
	maxSentBytes   = 8 << 20
)

// first reports whether a script is new here, and notes it.
func (s *sentScripts) first(namespace string, body []byte) bool {
	key := make([]byte, 0, 512)
	key = append(append(append(key, namespace...), 0), body...)
	s.Lock()
	defer s.Unlock()
	if _, known := s.known[string(key)]; known || len(s.known) >= maxSentScripts || s.bytes+len(key) > maxSentBytes {
		return false
	}
	if s.known == nil {
		s.known = make(map[string]struct{})
	}
	s.known[string(key)] = struct{}{}
	s.bytes += len(key)
	return true
}

func (s *sentScripts) forget() {
	s.Lock()
	defer s.Unlock()
	s.known, s.bytes = nil, 0
}

var scriptLoad = command.Lookup([]byte("script")).Subcommand([]byte("load"))

// spreadScript loads the script of an EVAL into all partitions of all databases, if this node hasn't
// seen it before. If that fails, EVALSHA may answer NOSCRIPT, for which clients are prepared.
func (rd *round) spreadScript(ns *Namespace, spec *command.Spec, args [][]byte) {
	if spec.Name != "eval" && spec.Name != "eval_ro" || !rd.srv.sent.first(ns.home(), args[1]) {
		return
	}
	rd.finish()
	whole := rd.replies.newCall()
	whole.Spec, whole.Args = scriptLoad, [][]byte{[]byte("script"), []byte("load"), args[1]}
	all := []*Namespace{ns}
	if rd.session.kind != ClusterPort {
		all = rd.srv.allDatabases(ns)
	}
	for _, db := range all {
		if db.standIn == nil { // it borrows the script from its home
			rd.copyToAll(whole, db, whole.Args)
		}
	}
	for _, part := range whole.parts {
		rd.start(part)
	}
	rd.lanes.run()
	rd.end(0)
}

// sameAtEveryNode reports whether a command on the namespace covers all partitions on a cluster port
// too. Cluster clients send SCRIPT to every node, also to one that leads nothing, and leaders may
// move between two of these calls. Commands that change libraries are left out: FUNCTION LOAD would
// fail at the second node.
func sameAtEveryNode(spec *command.Spec) bool {
	return spec.Flags&command.Scripted != 0 && (spec.Flags&command.Write == 0 || isScriptCommand(spec))
}

// relayToAll runs a command at the leaders of all partitions, in a round of its own.
func (rd *round) relayToAll(spec *command.Spec, args [][]byte) {
	rd.finish()
	all := rd.newWhole(spec, args)
	for p := range rd.session.ns.Partitions {
		part := rd.newPart(all, rd.session.ns, p, false, false)
		part.Args = args
		rd.start(part)
	}
	rd.lanes.relay = true
	rd.finish()
}
