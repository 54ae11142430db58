package resp

import (
	"bytes"
	mathrand "math/rand/v2"
	"strconv"

	"github.com/zankv/zankv/cluster/command"
)

// scatter splits a command on many keys by partition.
func (rd *round) scatter(t *target, spec *command.Spec, args [][]byte, stale bool) (problem string) {
	if !mayScatter(spec, args) {
		return crossSlot
	}
	rd.separateLargeReads(spec.Flags&command.Write != 0)
	whole := rd.newWhole(spec, args)
	rd.split(whole, t, args, stale)
	preloadParts(rd.srv.backend, whole)
	for _, part := range whole.parts {
		rd.start(part)
	}
	rd.emitEarly(whole)
	return ""
}

// mayScatter reports whether the keys of a command may lie in several partitions.
func mayScatter(spec *command.Spec, args [][]byte) bool {
	if spec.Indivisible != nil && spec.Indivisible(args) {
		return false
	}
	return spec.Gather != command.GatherNone && spec.Gather != command.GatherOwn
}

// split makes one part of a call for each partition of its keys.
func (rd *round) split(whole *call, t *target, args [][]byte, stale bool) {
	if whole.Spec.Gather == command.GatherStreams {
		rd.splitStreams(whole, t, args, stale)
		return
	}
	first, last, step := whole.Spec.Keys(args)
	numKeys := whole.Spec.NumKeys
	if numKeys != 0 {
		first, last, step = whole.Spec.CountedKeys(args)
	}
	index := rd.partIndex(t.ns.Partitions)
	for i := first; i <= last; i += step {
		p := t.ns.partition(args[i])
		if index[p] < 0 {
			index[p] = int32(len(whole.parts))
			part := rd.newPart(whole, t.ns, p, stale, t.prefixed)
			part.args = append(part.args, args[:first]...)
		}
		part := whole.parts[index[p]]
		part.args = append(part.args, args[i:i+step]...)
		whole.order = append(whole.order, index[p])
	}
	for _, part := range whole.parts {
		index[part.partition] = -1
		if numKeys != 0 { // each part counts its own keys
			part.args[numKeys] = strconv.AppendInt(nil, int64((len(part.args)-first)/step), 10)
		}
		if numKeys != 0 || whole.Spec.LastKey < -1 { // and gets the arguments behind the keys
			part.args = append(part.args, args[last+step:]...)
		}
		part.Args = part.args
	}
}

// scatterAll runs a command on all partitions of the bound namespace, and FLUSHALL on those of all databases.
func (rd *round) scatterAll(spec *command.Spec, args [][]byte) {
	rd.separateLargeReads(spec.Flags&command.Write != 0)
	all := rd.newWhole(spec, args)
	namespaces := []*Namespace{rd.session.ns}
	if spec.Name == "flushall" {
		namespaces = rd.session.databases()
	}
	for _, ns := range namespaces {
		rd.copyToAll(all, ns, args)
	}
	for _, part := range all.parts {
		rd.start(part)
	}
	// a large reply is left to finish, which reserves its memory from the budget
	if spec.Gather != command.GatherConcat {
		rd.emitEarly(all)
	}
}

// copyToAll makes one part of a call for each partition.
func (rd *round) copyToAll(all *call, ns *Namespace, args [][]byte) {
	for p := range ns.Partitions {
		rd.newPart(all, ns, p, false, false).Args = args
	}
}

func (rd *round) newWhole(spec *command.Spec, args [][]byte) *call {
	k := rd.replies.newCall()
	k.Spec, k.Args, k.Outcome = spec, args, command.Answered
	rd.replies.enqueue(k)
	return k
}

func (rd *round) newPart(whole *call, ns *Namespace, partition int, stale, prefixed bool) *call {
	k := rd.replies.newCall()
	k.Spec, k.ReadStale, k.prefixed = whole.Spec, stale, prefixed
	k.ns, k.partition, k.inspected = ns, partition, true
	whole.parts = append(whole.parts, k)
	return k
}

// partIndex returns scratch memory that maps each partition to its part, -1 for none. The caller
// must reset it to -1.
func (rd *round) partIndex(partitions int) []int32 {
	for len(rd.partOf) < partitions {
		rd.partOf = append(rd.partOf, -1)
	}
	return rd.partOf
}

// emitEarly writes the reply of a command that is already answered, so that later replies needn't
// queue behind it.
func (rd *round) emitEarly(k *call) {
	if len(rd.replies.queue) == 1 && rd.lanes.open == 0 {
		rd.answer(k, nil)
		rd.replies.queue = rd.replies.queue[:0]
	}
}

// failure returns the first part that failed, or nil.
func failure(k *call) *call {
	for _, part := range k.parts {
		if part.Reply.IsError() || len(part.Reply.Buf) == 0 {
			return part
		}
	}
	return nil
}

// gather combines the parts' replies into one. If a part failed, its error is the reply.
func gather(k *call) {
	r := &k.Reply
	r.Buf, r.Account = r.Buf[:0], nil // the parts have run, so it is too late to refuse
	if failed := failure(k); failed != nil {
		r.Buf = append(r.Buf, failed.Reply.Buf...)
		return
	}
	switch k.Spec.Gather {
	case command.GatherLeast:
		gatherLeast(k)
	case command.GatherConcat:
		r.Array(partElements(k))
	case command.GatherSum:
		var sum int64
		for _, part := range k.parts {
			n, _ := strconv.ParseInt(string(bytes.TrimSpace(part.Reply.Buf[1:])), 10, 64)
			sum += n
		}
		r.Int(sum)
	case command.GatherArray:
		gatherArray(k)
	case command.GatherStreams:
		gatherStreams(k)
	case command.GatherOwn:
		gatherAny(k)
	default:
		r.OK()
	}
}

// joined returns the combined reply of the parts as one piece.
func joined(k *call) []byte {
	gather(k)
	if k.Spec.Gather == command.GatherConcat && !k.Reply.IsError() {
		for _, part := range k.parts {
			k.Reply.Buf = append(k.Reply.Buf, part.Reply.Buf[valueHead(part.Reply.Buf):]...)
		}
	}
	return k.Reply.Buf
}

// gatherAny takes the reply of a random part that isn't null, if there is one (RANDOMKEY).
func gatherAny(k *call) {
	for _, i := range mathrand.Perm(len(k.parts)) {
		k.Reply.Buf = append(k.Reply.Buf[:0], k.parts[i].Reply.Buf...)
		if !isNull(k.Reply.Buf) {
			return
		}
	}
}

// gatherLeast combines replies of the same length by the least byte at each place.
func gatherLeast(k *call) {
	r := &k.Reply
	for _, part := range k.parts {
		if len(r.Buf) == 0 {
			r.Buf = append(r.Buf, part.Reply.Buf...)
		}
		for i := 0; i < len(r.Buf) && len(r.Buf) == len(part.Reply.Buf); i++ {
			r.Buf[i] = min(r.Buf[i], part.Reply.Buf[i])
		}
	}
	if len(r.Buf) == 0 {
		r.Error(noLeader)
	}
}

// gatherArray merges the parts' arrays in the order of the keys.
func gatherArray(k *call) {
	r := &k.Reply
	r.Array(len(k.order))
	mergeArrays(k, r.Raw)
}

// mergeArrays passes the elements of the parts' arrays to add, in the order of the keys.
func mergeArrays(k *call, add func(element []byte)) {
	for _, part := range k.parts {
		part.rest = part.Reply.Buf[valueHead(part.Reply.Buf):]
	}
	for _, i := range k.order {
		part := k.parts[i]
		n := valueLen(part.rest)
		add(part.rest[:n])
		part.rest = part.rest[n:]
	}
}

// partElements returns the total length of the parts' arrays.
func partElements(k *call) (n int) {
	for _, part := range k.parts {
		n += arrayLen(part.Reply.Buf)
	}
	return n
}

// arrayLen returns the number of elements of an array or map, 0 or less for a null.
func arrayLen(b []byte) int {
	n, _ := strconv.Atoi(string(b[1 : valueHead(b)-2]))
	return n
}

// bulkOf returns the content of the bulk string at the front of b.
func bulkOf(b []byte) []byte { return b[valueHead(b) : valueLen(b)-2] }

// valueHead returns the length of a reply's first line with its line end.
func valueHead(b []byte) int { return bytes.IndexByte(b, '\n') + 1 }

// valueLen returns the length of the first value in b. A command made b, so it is well formed.
func valueLen(b []byte) int {
	head := valueHead(b)
	if head < 3 {
		return len(b)
	}
	n, _ := strconv.Atoi(string(b[1 : head-2]))
	switch b[0] {
	case '$', '=', '!':
		if n >= 0 {
			return min(head+n+2, len(b))
		}
	case '%', '|':
		n *= 2
		fallthrough
	case '*', '~', '>':
		for range n {
			head += valueLen(b[head:])
		}
	}
	return head
}
