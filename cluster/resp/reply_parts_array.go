package resp

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cluster/command"
)

// arrayLackedMemory reports whether a call is an MGET or JSON.MGET over several partitions that was refused for
// lack of memory, and may run again.
func arrayLackedMemory(k *call, later []*call) bool {
	if len(k.parts) == 0 || k.Spec.Gather != command.GatherArray || k.skip {
		return false
	}
	failed := failure(k)
	return failed != nil && command.LackedMemory(failed.Reply.Buf) && failed.mayRunAgain(later)
}

// streamArray answers such a call when its turn has come. Each partition reads its keys from one snapshot, and
// pauses after each part until the client has taken the part's elements.
func (rd *round) streamArray(k *call) {
	rd.out.reading.Add(1)
	defer rd.out.reading.Add(-1)
	k.Reply.Buf = append(k.Reply.Buf[:0], failure(k).Reply.Buf...) // the reply if a partition doesn't begin
	for _, part := range k.parts {
		part.Reply.Rewind(0)
	}
	sources := make(map[*call]*elementSource)
	// A paused read holds its replica's shared lock. Two clients must not take these locks in opposite order.
	byPartition := func(a, b *call) int { return cmp.Compare(a.partition, b.partition) }
	for _, part := range slices.SortedFunc(slices.Values(k.parts), byPartition) {
		next, stop := iter.Pull(rd.readInParts(part))
		defer stop()
		sources[part] = &elementSource{next: next}
		if head := sources[part].line(); len(head) == 0 || head[0] != '*' {
			if len(head) > 0 {
				k.Reply.Buf = append(k.Reply.Buf[:0], head...)
			}
			rd.out.add(k.Reply.Buf)
			return
		}
	}
	k.Reply.Buf = k.Reply.Buf[:0]
	k.Reply.Array(len(k.order))
	rd.out.spill(k.Reply.Buf)
	for _, i := range k.order {
		if rd.out.broken == nil && !sources[k.parts[i]].pass(rd.out) {
			rd.out.drop(errCutOff)
		}
	}
	rd.out.flush() // nothing may come before the rest
	rd.out.spilled = false
}

// readInParts yields the parts of a read's reply, from this node or from the leader. They end early if the read
// fails.
func (rd *round) readInParts(k *call) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		wanted := true
		spill := func(part []byte) error {
			if wanted = wanted && yield(part); !wanted {
				return errCutOff
			}
			return nil
		}
		switch exec, leader, forward := rd.readerOf(k); {
		case exec != nil:
			k.Reply.Spill, k.Outcome = spill, command.Pending
			if exec.Read(&k.Request) && k.Outcome != command.Unknown {
				spill(k.Reply.Buf)
			}
		case forward:
			rd.srv.forwarder.read(leader, k, spill)
		}
	}
}

// elementSource takes an array of strings and nulls apart while its parts arrive.
type elementSource struct {
	next func() ([]byte, bool)
	rest []byte // of the current part
	head []byte // memory for line
}

// fill waits until rest has bytes. It returns false if no more come.
func (s *elementSource) fill() (ok bool) {
	for ok = true; ok && len(s.rest) == 0; {
		s.rest, ok = s.next()
	}
	return ok
}

// line returns the next line with its end, or nil if it is incomplete.
func (s *elementSource) line() []byte {
	for s.head = s.head[:0]; s.fill(); {
		n := cmp.Or(valueHead(s.rest), len(s.rest))
		s.head, s.rest = append(s.head, s.rest[:n]...), s.rest[n:]
		if bytes.HasSuffix(s.head, []byte("\r\n")) {
			return s.head
		}
	}
	return nil
}

// pass adds the next element to the output. It returns false if the element is incomplete.
func (s *elementSource) pass(out *output) bool {
	head := s.line()
	if out.add(head); len(head) == 0 || isNull(head) {
		return len(head) > 0
	}
	left, _ := strconv.Atoi(string(bytes.TrimSpace(head[1:])))
	for left += len("\r\n"); left > 0; {
		if !s.fill() {
			return false
		}
		n := min(left, len(s.rest))
		out.add(s.rest[:n])
		s.rest, left = s.rest[n:], left-n
	}
	return true
}
