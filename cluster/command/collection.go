package command

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// The types in which a View shows collections are those of package store.
type (
	Element    = store.Element
	Range      = store.Range
	ScoreKey   = store.ScoreKey
	ScoreRange = store.ScoreRange
)

// Sampler is a View that may draw random elements without a walk.
type Sampler interface {
	// Sampler returns nil if it can't do that for this collection at the moment.
	Sampler(key []byte, m *event.Meta) store.Sample
}

// NewGeneration is a placeholder in an emitted mutation's Generation. It stands for a generation
// that the key never had. Stamp replaces it.
const NewGeneration = 1<<64 - 1

// lookType is look for commands on one type of collection. If the key holds another type, it
// replies WRONGTYPE and ok is false. Such commands treat an absent key as an empty collection.
func (c *Context) lookType(key []byte, t event.Type) (r *row, ok bool, err error) {
	r, err = c.look(key)
	if err != nil {
		return nil, false, err
	}
	if r.live && r.Type != t {
		c.Reply.Error(ErrWrongType)
		return nil, false, nil
	}
	return r, true, nil
}

// element reads one element of the key whose row is r. ok is false if the element or the key is
// absent. An absent element's Version (and a Score, if it is a field that has expired) is still the Prev of its next write. The result is borrowed
// until the next call on the view.
func (c *Context) element(key []byte, r *row, sub []byte) (e Element, ok bool, err error) {
	if !r.live {
		// The key has no live elements, but a tombstone of this one may exist. A write of the whole
		// key doesn't need it.
		if !c.Replicates || c.mustReplace(r) {
			return Element{}, false, nil
		}
		absent := event.Meta{Type: r.Type}
		e, _, err = c.View.Element(key, &absent, sub)
		return e, false, err
	}
	return c.readElement(key, &r.Meta, sub)
}

// change begins an op on elements of key, whose row is r. It creates the key if it is absent. The
// caller appends to Elements, updates Count, and calls emitChange. No other mutation may be begun
// or emitted in between. The slices in Elements must stay unchanged until emitChange, so call hold
// for those borrowed from the view.
func (c *Context) change(op event.Op, key []byte, r *row) *event.Mutation {
	m := c.mutation(op, key, r, r.Version)
	m.Type, m.KeyVersion = op.ElementType(), Assigned
	m.Elements = c.elements[:0]
	if r.live {
		m.Generation, m.Count, m.Value = r.Generation, r.Count, r.Value
		m.ExpireAt, m.ExpiryVersion = r.ExpireAt, r.ExpiryVersion
		return m
	}
	m.Generation, m.ExpiryVersion = NewGeneration, c.clearedExpiry(r)
	if c.mustReplace(r) {
		m.Whole, m.Floor = true, Assigned
	}
	return m
}

// replace begins a write of the whole key, as STORE and RENAME do. Afterwards the key holds only
// the Elements and the Count of the mutation. Elements must not be empty: emitDel removes a key.
// replace reads nothing but r, and its Elements have no Prev.
func (c *Context) replace(op event.Op, key []byte, r *row) *event.Mutation {
	m := c.mutation(op, key, r, r.Version)
	m.Type, m.KeyVersion, m.Whole = op.ElementType(), Assigned, true
	m.Elements = c.elements[:0]
	m.Generation = NewGeneration
	m.Floor, m.ExpiryVersion = Assigned, Assigned
	return m
}

// emitChange emits the mutation that change or replace began. If it has no elements, nothing has
// changed and nothing is emitted.
func (c *Context) emitChange(m *event.Mutation) {
	if cap(m.Elements) <= keptElements {
		c.elements = m.Elements[:0]
	}
	if len(m.Elements) == 0 {
		return
	}
	if m.Op.Removes() {
		m.Tombstone = c.Replicates && m.Count == 0
		m.ElementTombstones = c.Replicates && m.Op.ElementType() != event.TypeList
	}
	m.NoteFieldExpiry()
	c.Tx.Emit(m)
	clear(m.Elements)
}

// heldChunk is the number of bytes that hold allocates at a time.
const heldChunk = 8 << 10

// keptElements is the most elements whose memory a Context keeps for the next command.
const keptElements = 1 << 14

// hold copies bytes that are borrowed from the view into memory that isn't reused. It never returns
// nil.
func (c *Context) hold(p []byte) []byte { return hold(&c.held, p) }

// hold copies p into chunk, or into a new chunk if that is full.
func hold(chunk *[]byte, p []byte) []byte {
	if len(p) == 0 {
		return []byte{}
	}
	if len(p) > cap(*chunk)-len(*chunk) {
		*chunk = make([]byte, 0, max(heldChunk, len(p)))
	}
	n := len(*chunk)
	*chunk = append(*chunk, p...)
	return (*chunk)[n:len(*chunk):len(*chunk)]
}

// Block is the request of a blocking command to wait, because it found nothing.
type Block struct {
	// Wanted says that the command found nothing. Reply then holds the answer for a timeout. Until
	// then the caller runs the command again whenever one of its keys was written. Waiting commands
	// run in the order of their arrival. If the command has emitted something, the caller commits
	// that first and runs it again; what a command emits when it goes on waiting is discarded.
	Wanted bool
	// Milliseconds is the timeout; 0 means none.
	Milliseconds int64
	// Recheck is the time in ms after which the command must run again even if no key was written,
	// because a key expires. 0 means never.
	Recheck int64
}
