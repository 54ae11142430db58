package event

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"

	"github.com/zankv/zankv/cdc/base/multisha"
)

// Chain is the state of a partition's chain after an event: SHA-256 over the previous chain, the
// event's header and one digest for each of its mutations. The zero Chain is the state before the
// first event. Two readers with the same chain at a position have seen the same events, all of them
// and in order.
//
//	chain  = SHA-256( previous chain, 32 bytes | header | digest of each mutation, 32 bytes )
//	digest = SHA-256( canonical mutation )
//
// The input is exactly the content of the JSON. So a chain can be computed from lines alone, and
// the digest of a mutation can stand for its line. appendHeader and appendCanonical draw the
// canonical encodings.
type Chain [sha256.Size]byte

// IsZero reports whether c is the chain before the first event.
func (c Chain) IsZero() bool { return c == Chain{} }

// String returns 64 hexadecimal digits.
func (c Chain) String() string { return hex.EncodeToString(c[:]) }

// ParseChain reads the form that String writes.
func ParseChain(s string) (Chain, error) {
	var c Chain
	if len(s) != hex.EncodedLen(len(c)) {
		return Chain{}, fmt.Errorf("chain %q: %d characters, want %d", s, len(s), hex.EncodedLen(len(c)))
	}
	if _, err := hex.Decode(c[:], []byte(s)); err != nil {
		return Chain{}, fmt.Errorf("chain %q: %w", s, err)
	}
	return c, nil
}

// MarshalText returns the same text as String.
func (c Chain) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, c[:]), nil }

// UnmarshalText reads the form that String writes.
func (c *Chain) UnmarshalText(text []byte) (err error) {
	*c, err = ParseChain(string(text))
	return err
}

// Digest is the hash by which a mutation enters the chain.
type Digest [sha256.Size]byte

// Stamp is the information that a reader adds to an event from the log: the event's position, the
// position of the event before, and the chain.
type Stamp struct {
	Cluster   string
	Namespace string
	Partition uint32
	// History is the history that the positions belong to; zero if it isn't known. The chain
	// doesn't cover it.
	History History
	// Position is the event's position. Prev is the position of the event before, zero for the
	// first event.
	Position Position
	Prev     Position
	// PrevChain is the chain at Prev. Chain is the chain after this event.
	PrevChain Chain
	Chain     Chain
}

// Scratch is memory that chain computations reuse. The zero Scratch is ready for use. It is for one
// goroutine.
type Scratch struct {
	mutation []byte
	event    []byte
	batch    multisha.Batch[Digest]
}

// scratchKept bounds the memory that a Scratch keeps after a large value.
const scratchKept = 1 << 20

// NextChain returns the chain after ev, given the chain before it. Of st it uses the cluster,
// namespace, partition, Position and Prev. It allocates only to grow scratch.
func NextChain(prev Chain, st *Stamp, ev *Event, names Names, scratch *Scratch) Chain {
	if multisha.Pays(len(ev.Mutations)) {
		return CloseChain(prev, st, ev.Time, DigestsOf(ev.Mutations, names, scratch), scratch)
	}
	// Most events have one mutation. A list of digests would make their chain 4 % slower.
	b := append(scratch.event[:0], prev[:]...)
	b = appendHeader(b, chainFormat, st, ev.Time, len(ev.Mutations))
	for i := range ev.Mutations {
		d := DigestOf(&ev.Mutations[i], names, scratch)
		b = append(b, d[:]...)
	}
	scratch.event = b
	return sha256.Sum256(b)
}

// CloseChain is NextChain for a caller that has the digests of an event's mutations instead of the
// event.
func CloseChain(prev Chain, st *Stamp, time int64, digests []Digest, scratch *Scratch) Chain {
	b := append(scratch.event[:0], prev[:]...)
	b = appendHeader(b, chainFormat, st, time, len(digests))
	for i := range digests {
		b = append(b, digests[i][:]...)
	}
	scratch.event = b
	return sha256.Sum256(b)
}

// DigestOf returns the digest of one mutation.
func DigestOf(m *Mutation, names Names, scratch *Scratch) Digest {
	b := appendCanonical(scratch.mutation[:0], m, names)
	d := Digest(sha256.Sum256(b))
	if cap(b) > scratchKept {
		b = nil
	}
	scratch.mutation = b
	return d
}

// DigestsOf returns the digest of each mutation. It hashes them together where the CPU gains by
// that. The result belongs to scratch, and is valid until the next call of DigestsOf or NextChain
// with it.
func DigestsOf(mutations []Mutation, names Names, scratch *Scratch) []Digest {
	scratch.batch.Reset()
	together := multisha.Pays(len(mutations))
	for i := range mutations {
		if together {
			addDigest(&scratch.batch, &mutations[i], names)
		} else {
			scratch.batch.AddSums(DigestOf(&mutations[i], names, scratch))
		}
	}
	return scratch.batch.Sums()
}

// addDigest adds the digest of m to a batch. m may change as soon as the call returns.
func addDigest(batch *multisha.Batch[Digest], m *Mutation, names Names) {
	batch.Add(func(b []byte) []byte { return appendCanonical(b, m, names) })
}

// appendHeader appends the canonical header:
//
//	1        kind: 1 an event, 2 a heartbeat, 3 a snapshot
//	string   cluster
//	string   namespace
//	uvarint  partition
//	uvarint  position's term, then index
//	uvarint  term of the event before, then index; zeros when there is none
//	8        event's time, little-endian
//	uvarint  count of mutations
//
// A string is its length as uvarint and its bytes. A uvarint is LEB128 in its shortest form.
func appendHeader(b []byte, format byte, st *Stamp, time int64, mutations int) []byte {
	b = append(b, format)
	b = canonicalString(b, st.Cluster)
	b = canonicalString(b, st.Namespace)
	b = binary.AppendUvarint(b, uint64(st.Partition))
	b = canonicalPosition(b, st.Position)
	b = canonicalPosition(b, st.Prev)
	b = binary.LittleEndian.AppendUint64(b, uint64(time))
	return binary.AppendUvarint(b, uint64(mutations))
}

const (
	chainFormat     = 1
	heartbeatFormat = 2
	snapshotFormat  = 3
	rowFormat       = 4
)

// appendCanonical appends the canonical mutation. The types are those of appendHeader:
//
//	1        op
//	1        type
//	1        flags, as a sum: 1 has a version, 2 has a prev, 4 has an origin, 8 has an expiry,
//	         16 writes the whole key, 32 is a snapshot's row, 64 writes a field with an expiry,
//	         128 removes fields that have expired
//	uvarint  group
//	string   command
//	string   key, or the start of a range
//	string   value, or the end of a range; empty for ops whose JSON shows none
//	8        expiry, little-endian                 if flagged
//	version  version: 8 time, string cluster id    if flagged
//	version  prev                                  if flagged
//	origin   string cluster id, uvarint partition, uvarint term, uvarint index   if flagged
//	elements see appendCanonicalElements           if it is an op on elements
//
// Flag 2 stands for the mutation's own prev. The JSON doesn't show that where each element has a
// prev.
func appendCanonical(b []byte, m *Mutation, names Names) []byte {
	var shown byte
	if !m.Version.IsZero() {
		shown |= 1
	}
	if !m.Prev.IsZero() && !m.versionsElements() {
		shown |= 2
	}
	if m.Whole && m.Op.OnElements() {
		shown |= 16
	}
	if m.Row {
		shown |= 32
	}
	if m.writesFieldExpiry() {
		shown |= 64
	}
	if m.Expired {
		shown |= 128
	}
	if m.Origin != nil {
		shown |= 4
	}
	if m.ExpireAt != 0 {
		shown |= 8
	}
	b = append(b, byte(m.Op), byte(m.Type), shown)
	b = binary.AppendUvarint(b, uint64(m.Group))
	b = canonicalString(b, m.Command)
	b = canonicalBytes(b, m.Key)
	if m.Op.showsValue() {
		b = canonicalBytes(b, m.Value)
	} else {
		b = append(b, 0)
	}
	if shown&8 != 0 {
		b = binary.LittleEndian.AppendUint64(b, uint64(m.ExpireAt))
	}
	if shown&1 != 0 {
		b = canonicalVersion(b, m.Version, names)
	}
	if shown&2 != 0 {
		b = canonicalVersion(b, m.Prev, names)
	}
	if o := m.Origin; o != nil {
		b = canonicalString(b, names.ID(o.Cluster))
		b = binary.AppendUvarint(b, uint64(o.Partition))
		b = canonicalPosition(b, o.Position)
	}
	if m.Op.OnElements() {
		b = appendCanonicalElements(b, m, names)
	}
	return b
}

// appendCanonicalElements appends the elements of a mutation in their order. The types are those of
// appendHeader:
//
//	uvarint  number of elements; for a pop nothing follows
//
// then for each element
//
//	string   field or member          of hashes, sets and sorted sets
//	uvarint  the segment's number     of setbits
//	string   Sub, string Value        of xset: their formats are in stream.go
//	uvarint  index                    of lset, linsert, lrem
//	string   value                    of hset, lpush, rpush, lset, linsert, setbits
//	8        expiry, little-endian, 0 for none         of hset, if a field has one
//	8        score, IEEE 754 binary64, little-endian   of zadd
//	1        1 if a version follows, else 0            where each element has a prev
//	version  prev
//
// and at the end, for setbits only, the bitmap's length in bytes as uvarint.
func appendCanonicalElements(b []byte, m *Mutation, names Names) []byte {
	if m.Op.pops() {
		return binary.AppendUvarint(b, m.popped())
	}
	b = binary.AppendUvarint(b, uint64(len(m.Elements)))
	versions, expiries := m.versionsElements(), m.writesFieldExpiry()
	for i := range m.Elements {
		e := &m.Elements[i]
		if b = appendCanonicalElement(b, m.Op, e); expiries {
			b = appendCanonicalExpiry(b, e)
		}
		switch {
		case !versions:
		case e.Prev.IsZero():
			b = append(b, 0)
		default:
			b = canonicalVersion(append(b, 1), e.Prev, names)
		}
	}
	if m.Op.shows(hasLength) {
		b = binary.AppendUvarint(b, m.Count)
	}
	return b
}

func appendCanonicalElement(b []byte, op Op, e *Element) []byte {
	switch {
	case op.namesSubs():
		b = canonicalBytes(b, e.Sub)
	case op.shows(hasRowStrings):
		b = canonicalBytes(canonicalBytes(b, e.Sub), e.Value)
	case op.shows(hasSegments):
		b = canonicalBytes(binary.AppendUvarint(b, uint64(segmentNumber(e.Sub))), e.Value)
	case op.shows(hasIndexes):
		b = binary.AppendUvarint(b, uint64(e.Index))
	}
	if op.showsElementValues() {
		b = canonicalBytes(b, e.Value)
	}
	if op.shows(hasScores) {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(e.Score))
	}
	return b
}

func canonicalString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func canonicalBytes(b, s []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func canonicalPosition(b []byte, p Position) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, p.Term), p.Index)
}

func canonicalVersion(b []byte, v Version, names Names) []byte {
	return canonicalString(binary.LittleEndian.AppendUint64(b, uint64(v.Time)), names.ID(v.Cluster))
}
