package resp

import (
	"bytes"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// clusterCountKeys answers CLUSTER COUNTKEYSINSLOT.
func clusterCountKeys(rd *round, args [][]byte) (problem string) {
	if !rd.session.clusterEnabled() {
		return noClusterMode
	}
	slot, ok := command.ParseInt(args[2])
	if !ok {
		return command.ErrNotInteger
	}
	if slot < 0 || slot >= store.Slots {
		return "ERR Invalid slot"
	}
	var count int64
	if rd.visitSlot(int(slot), func([]byte) bool { count++; return true }) {
		rd.replies.integer(count)
	}
	return ""
}

// clusterGetKeys answers CLUSTER GETKEYSINSLOT. One slot may hold all keys, so the reply is limited
// to the size of an event.
func clusterGetKeys(rd *round, args [][]byte) (problem string) {
	if !rd.session.clusterEnabled() {
		return noClusterMode
	}
	slot, ok := command.ParseInt(args[2])
	most, ok2 := command.ParseInt(args[3])
	if !ok || !ok2 {
		return command.ErrNotInteger
	}
	if slot < 0 || slot >= store.Slots || most < 0 {
		return "ERR Invalid slot or number of keys"
	}
	var keys command.Reply
	var count int64
	fits := func() bool { return len(keys.Buf) <= rd.srv.opt.Limits.Event }
	take := func(key []byte) bool {
		keys.Bulk(key)
		count++
		return count < most && fits()
	}
	if most > 0 && !rd.visitSlot(int(slot), take) {
		return ""
	}
	if !fits() {
		return "ERR the keys are longer than max_event_bytes together: ask for fewer, or use SCAN"
	}
	r := rd.replies.begin()
	r.Array(int(count))
	r.Buf = append(r.Buf, keys.Buf...)
	rd.replies.end(r)
	return ""
}

// visitSlot visits the keys of a slot until visit returns false. The key is borrowed. It scans the
// slot's whole partition. If that fails, it replies the error and ok is false.
func (rd *round) visitSlot(slot int, visit func(key []byte) bool) (ok bool) {
	if rd.session.ns == nil {
		return true
	}
	spec, partition := command.Lookup([]byte("scan")), slotPartition(rd.session.ns, slot)
	for next := []byte{}; next != nil; {
		reply := rd.ask(partition, spec, [][]byte{[]byte("scan"), next, []byte("COUNT"), []byte("5000")})
		from, keys, ok := splitScan(reply)
		if !ok {
			rd.replies.raw(reply)
			return false
		}
		next = bytes.Clone(from)
		for keys = keys[valueHead(keys):]; len(keys) > 0; keys = keys[valueLen(keys):] {
			if key := bulkOf(keys); keySlot(key) == slot && !visit(key) {
				return true
			}
		}
	}
	return true
}
