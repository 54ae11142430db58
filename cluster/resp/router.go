package resp

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cluster/command"
)

// keyList says which arguments of a command are keys.
type keyList struct {
	n           int
	first, step int
	at          []int // used instead of first and step if the keys' indexes depend on the arguments
}

// pos returns the index of the i-th key among the arguments.
func (l *keyList) pos(i int) int {
	if l.at != nil {
		return l.at[i]
	}
	return l.first + i*l.step
}

// target says where the keys of a command are stored.
type target struct {
	ns        *Namespace
	partition int  // of the first key
	prefixed  bool // the keys came with their namespace in front
	spread    int
}

// Values of target.spread.
const (
	spreadOne   = iota // all keys are in one partition
	spreadMany         // in several partitions
	spreadCross        // on a cluster port: in several slots
)

// router finds the partition of a command's keys.
type router struct {
	session   *session
	positions []int // scratch memory of keysOf
}

// keysOf finds all keys of a command. The list is valid until the next call.
func (rt *router) keysOf(spec *command.Spec, args [][]byte) keyList {
	if spec.NumKeys != 0 || spec.MoreKeys != nil {
		rt.positions = spec.KeyPositions(rt.positions[:0], args)
		slices.Sort(rt.positions)
		rt.positions = slices.Compact(rt.positions)
		return keyList{n: len(rt.positions), at: rt.positions}
	}
	first, last, step := spec.Keys(args)
	if step == 0 || last < first {
		return keyList{}
	}
	return keyList{n: (last-first)/step + 1, first: first, step: step}
}

// locate finds the namespace and partition of a command's keys. On the shared port it removes the
// namespace from the keys.
func (rt *router) locate(args [][]byte, keys *keyList) (t target, problem string) {
	if t.ns, t.prefixed, problem = rt.keysNamespace(args, keys); problem != "" {
		return t, problem
	}
	t.partition = t.ns.partition(args[keys.pos(0)])
	if keys.n > 1 {
		t.spread = rt.spreadOf(t.ns, t.partition, args, keys)
	}
	return t, ""
}

// keysNamespace returns the namespace of a command's keys. On the shared port it removes the
// namespace from the keys.
func (rt *router) keysNamespace(args [][]byte, keys *keyList) (ns *Namespace, prefixed bool, problem string) {
	if rt.session.mu.bound != "" {
		if rt.session.ns == nil {
			return nil, false, withCommandAndKey(noNamespace, args[0], args[keys.pos(0)])
		}
		return rt.session.ns, false, ""
	}
	for n := range keys.n {
		i := keys.pos(n)
		name, key, problem := splitKey(args[0], args[i])
		if problem != "" {
			return nil, true, problem
		}
		if n == 0 {
			if ns, problem = rt.session.namespace(name, args[0], args[i]); problem != "" {
				return nil, true, problem
			}
		} else if string(name) != ns.Name {
			return nil, true, withCommandAndKey(badArguments, args[0], args[i])
		}
		args[i] = key
	}
	return ns, true, ""
}

// spreadOf returns the spread of a command's keys. On a cluster port all keys must share a slot, as
// in Redis Cluster. Elsewhere they must share a partition, unless the command can be scattered.
func (rt *router) spreadOf(ns *Namespace, partition int, args [][]byte, keys *keyList) int {
	slot := -1
	if rt.session.kind == ClusterPort {
		slot = keySlot(args[keys.pos(0)])
	}
	many := spreadOne
	for n := 1; n < keys.n; n++ {
		key := args[keys.pos(n)]
		if slot >= 0 && keySlot(key) != slot {
			return spreadCross
		}
		if ns.partition(key) != partition {
			many = spreadMany
		}
	}
	return many
}

// splitKey splits namespace:table:key after the namespace.
func splitKey(cmd, wire []byte) (namespace, key []byte, problem string) {
	colon := bytes.IndexByte(wire, ':')
	if colon <= 0 {
		return nil, nil, withoutNamespace(cmd)
	}
	key = wire[colon+1:]
	if table := bytes.IndexByte(key, ':'); table <= 0 || table > maxTable {
		return nil, nil, withoutTable(cmd, wire, "namespace:table:key")
	}
	return wire[:colon], key, ""
}
