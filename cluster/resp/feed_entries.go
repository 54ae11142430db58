package resp

import (
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// feedEntries holds a stream's entries, encoded for the reply.
type feedEntries struct {
	buf     []byte
	n       int
	charged int64 // bytes reserved from the node's budget
}

// appendEvent appends an event. It returns false if the node's budget is exhausted.
func (e *feedEntries) appendEvent(s *Server, ev *FeedEvent) bool {
	r := command.Reply{Buf: e.buf}
	r.Array(2)
	r.BulkString(ev.Stamp.Position.String())
	r.Array(2 * len(ev.Event.Mutations))
	for i := range ev.Event.Mutations {
		size := lineBytes(&ev.Event.Mutations[i])
		if !e.charge(s, len(r.Buf)+size) {
			return false
		}
		r.Buf = slices.Grow(r.Buf, size)
		var text [24]byte
		r.Bulk(strconv.AppendInt(text[:0], int64(i), 10))
		// The line may be very large, so it is written in place, and its length is put before it.
		start := len(r.Buf)
		r.Buf = event.AppendJSON(r.Buf, ev.Stamp, ev.Event, i, ev.Names)
		r.Buf = append(r.Buf[:len(r.Buf)-1], "\r\n"...)
		length := strconv.AppendInt(append(text[:0], '$'), int64(len(r.Buf)-start-2), 10)
		r.Buf = slices.Insert(r.Buf, start, append(length, "\r\n"...)...)
	}
	e.buf = r.Buf
	e.n++
	return e.charge(s, len(e.buf))
}

// charge makes sure that size bytes are reserved. It returns false if the node's budget lacks them.
func (e *feedEntries) charge(s *Server, size int) bool {
	if want := int64(size) - e.charged; want > 0 {
		want += feedCharge
		if !s.budget.reserve(want) {
			return false
		}
		e.charged += want
	}
	return true
}

// lineBytes estimates the size of a mutation's line of JSON, generously.
func lineBytes(m *event.Mutation) int {
	const ofLine, ofElement = 1024, 64
	size := ofLine + 2*textBytes(m.Key) + textBytes(m.Value) // a key's table is shown too
	for i := range m.Elements {
		size += ofElement + 2*textBytes(m.Elements[i].Sub) + textBytes(m.Elements[i].Value) // a Sub names its prev
	}
	return size
}

// textBytes returns the most that s takes in JSON: as base64, or with six bytes for each escape.
func textBytes(s []byte) int {
	escapes := 0
	for _, c := range s {
		escapes += int(mayBeEscaped[c])
	}
	return max(len(s)/3*4+4, len(s)+5*escapes)
}

// mayBeEscaped has 1 for the bytes with which an escaped character can begin.
var mayBeEscaped = func() (t [256]byte) {
	for c := range t {
		if c < ' ' || c == '"' || c == '\\' || c == 0x7F || c == 0xC2 {
			t[c] = 1
		}
	}
	return t
}()

// fill reads events up to the position to, at most count of them, and stops after about size bytes.
// problem is the error reply, or "".
func (e *feedEntries) fill(s *Server, in FeedReader, to event.Position, count int64, size int) (problem string) {
	for int64(e.n) < count && len(e.buf) < size {
		ev, err := in.Next()
		switch {
		case err != nil:
			return feedProblem(err)
		case ev == nil || ev.Stamp.Position.Compare(to) > 0:
			return ""
		case !e.appendEvent(s, ev):
			return "ERR " + errBuffersAreFull.Error()
		}
	}
	return ""
}
