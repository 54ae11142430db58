package partition

import (
	"time"
	"unsafe"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// answer is a request whose outcome depends on a batch or on a confirmation of the leadership.
type answer struct {
	lane *queuedLane
	req  *command.Request
}

// batch is an event under construction: commands that are evaluated together are proposed together.
type batch struct {
	intake.Batch // with what the Receiver notes about it
	proposal     multiraft.Proposal
	ev           event.Event
	index        uint64 // of its entry, 0 while unknown
	answers      []answer
	receipts     receipts
	// undo holds, for each mutation, the previous entry of its key in flights.keys.
	undo    []flightKey
	barrier bool
	pageOf  *queuedLane // lane of the command that continues in pages after this batch
	// whole: the batch holds only one transaction, which covers the whole partition. flushed: that
	// transaction has removed all keys of the applied state.
	whole, flushed bool
	writers        []command.Writer // of those mutations whose client wants no word of them
	touches        touchList        // of the requests that it answers
	touchers       []command.Writer // like writers, for touches
	began          time.Time        // see closeOld
	opened         time.Time        // began, by the clock of withoutScripts
	role           *store.Role      // set if the batch switches the role: gets the new one
	setBack        *store.SetBack   // set if the batch repairs the time
	expired        [][]byte         // the keys that it removes, if it is a page of expired keys
	preloaded      *preload.Job     // their rows, which apply reads again; may be nil
	unknown        bool             // its clients were told that the outcome is unknown
}

// flightKey names the batch and the mutation that last changed a key. A page of expired keys has no
// mutations.
type flightKey struct {
	batch    *batch
	mutation int
}

// appendWriters appends the client of a request once for each of its writes, if it wants no word of them.
func appendWriters(dst []command.Writer, req *command.Request, writes []event.Mutation) []command.Writer {
	if req.Client == 0 {
		return dst
	}
	for i := range writes {
		dst = append(dst, command.Writer{Key: writes[i].Key, Client: req.Client})
	}
	return dst
}

// empty reports whether there is nothing to propose.
func (b *batch) empty() bool { return len(b.ev.Mutations) == 0 && len(b.ev.Own) == 0 }

// logBytes returns about the size of the batch's entry.
func (b *batch) logBytes() int { return b.Bytes + len(b.receipts.data) }

// arena holds copies of keys, values and elements. Its memory never moves, so map keys may point
// into it.
type arena struct {
	chunk    []byte
	elements []event.Element
	origins  []event.Origin
}

const (
	arenaChunk    = 16 << 10
	arenaElements = 128
	arenaOrigins  = 128
)

func (a *arena) copyOrigin(o *event.Origin) *event.Origin {
	if o == nil {
		return nil
	}
	if len(a.origins) == cap(a.origins) {
		a.origins = make([]event.Origin, 0, arenaOrigins)
	}
	a.origins = append(a.origins, *o)
	return &a.origins[len(a.origins)-1]
}

// copyElements copies elements together with the bytes of their slices.
func (a *arena) copyElements(p []event.Element) []event.Element {
	if len(p) == 0 {
		return nil
	}
	if len(p) > cap(a.elements)-len(a.elements) {
		a.elements = make([]event.Element, 0, max(arenaElements, len(p)))
	}
	n := len(a.elements)
	a.elements = append(a.elements, p...)
	own := a.elements[n:len(a.elements):len(a.elements)]
	for i := range own {
		e := &own[i]
		e.Sub, e.Value = a.copy(e.Sub), a.copy(e.Value)
	}
	return own
}

func (a *arena) copy(p []byte) []byte {
	if len(p) == 0 {
		return nil
	}
	if len(p) > cap(a.chunk)-len(a.chunk) {
		a.chunk = make([]byte, 0, max(arenaChunk, len(p)))
	}
	n := len(a.chunk)
	a.chunk = append(a.chunk, p...)
	return a.chunk[n:len(a.chunk):len(a.chunk)]
}

// asString returns p as a string without a copy. The bytes must never change again.
func asString(p []byte) string { return unsafe.String(unsafe.SliceData(p), len(p)) }
