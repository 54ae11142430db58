package verify

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
)

// recentMutations is the number of mutations that a check remembers if replays are allowed. They
// take about 40 MB.
const recentMutations = 1 << 18

// recent remembers the last mutations by a part of their hashes, so that a repeated mutation can be
// compared with the first copy. The validator alone can't do that. It knows only one position, so
// it would accept any content for the first event of a replay, and for an event of which a
// reconnect gave only the end.
type recent struct {
	limit   int // 0 means recentMutations
	said    map[mutationKey][16]byte
	ring    []mutationKey
	next    int
	scratch event.Scratch
	buf     []byte
}

type mutationKey struct {
	of       *partition
	history  event.History
	position event.Position
	seq      uint32
}

// check compares a line with the remembered copy, or remembers it. before is the last event that
// was complete when the line came.
func (r *recent) check(p *partition, l *event.Line, names event.Names, before event.Position) error {
	var digests []event.Digest
	switch l.Kind {
	case event.LineChange:
		digests = []event.Digest{l.Digest(names, &r.scratch)}
	case event.LineFiltered:
		digests = l.Digests
	}
	again := l.Stamp.Position.Compare(before) <= 0 && l.Stamp.Position.Compare(p.forgotten) > 0
	for i, d := range digests {
		key := mutationKey{p, p.history, l.Stamp.Position, l.Seq + uint32(i)}
		hash := r.hash(l, d)
		switch was, ok := r.said[key]; {
		case ok && was != hash:
			return refuse(l, "mutation %d came again with another content", key.seq)
		case !ok && again:
			return refuse(l, "mutation %d came in a replay, but hadn't come before", key.seq)
		case !ok:
			r.remember(key, hash)
		}
	}
	return nil
}

// hash covers everything that the line says about one mutation.
func (r *recent) hash(l *event.Line, d event.Digest) [16]byte {
	head := event.CloseChain(l.Stamp.Chain, &l.Stamp, l.Time, nil, &r.scratch)
	r.buf = binary.LittleEndian.AppendUint32(append(append(r.buf[:0], head[:]...), d[:]...), l.Of)
	sum := sha256.Sum256(r.buf)
	return [16]byte(sum[:])
}

func (r *recent) remember(key mutationKey, hash [16]byte) {
	if r.said == nil {
		r.said = make(map[mutationKey][16]byte)
	}
	limit := cmp.Or(r.limit, recentMutations)
	if len(r.ring) < limit {
		r.ring = append(r.ring, key)
	} else {
		old := r.ring[r.next]
		if old.position.Compare(old.of.forgotten) > 0 {
			old.of.forgotten = old.position
		}
		delete(r.said, old)
		r.ring[r.next] = key
		r.next = (r.next + 1) % limit
	}
	r.said[key] = hash
}

func refuse(l *event.Line, format string, args ...any) error {
	return &event.Violation{Promise: event.Unique, Position: l.Stamp.Position, What: fmt.Sprintf(format, args...)}
}
