package resp

import (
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
		if rt.session.leads(p) {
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

// sameAtEveryNode reports whether a command on the namespace covers all partitions on a cluster port
// too. Cluster clients send SCRIPT to every node, also to one that leads nothing, and leaders may
// move between two of these calls. Commands that change libraries are left out: FUNCTION LOAD would
// fail at the second node.
func sameAtEveryNode(spec *command.Spec) bool {
	return spec.Flags&command.Scripted != 0 && (spec.Flags&command.Write == 0 || isScriptCommand(spec))
}
