package store

import (
	"fmt"
	"math"

	"github.com/zankv/zankv/cdc/event"
)

// collection projects an op on elements. It writes the rows of the elements, then the key's meta
// row. If no element is left, it removes the key.
func (a *Apply) collection(pos event.Position, i int, m *event.Mutation) error {
	if m.Generation == 0 || m.Type != m.Op.ElementType() {
		return eventf("at %s.%d: %s of %q, type %s, generation %d: want type %s and a generation",
			pos, i, m.Op, clip(m.Key), m.Type, m.Generation, m.Op.ElementType())
	}
	a.findRankings(m)
	a.beginHash(m)
	if problem := a.elements(m); problem != "" {
		return eventf("at %s.%d: %s of %q: %s", pos, i, m.Op, clip(m.Key), problem)
	}
	if mayBeRecord(m.Type) {
		a.records.add(a.sub)
	}
	if m.Count == 0 {
		a.removeEmptied(m)
		return nil
	}
	meta := event.Meta{
		Type: m.Type, Version: m.KeyVersion, Floor: m.Floor,
		ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion,
		Generation: m.Generation, Count: m.Count, Value: m.Value,
	}
	a.putMeta(m.Key, &meta)
	a.replace(m, m.Generation)
	a.updateExpiryIndex(m, m.ExpireAt)
	return nil
}

// removeEmptied removes a key that lost its last element. The mutation names all elements, so usually
// nothing is left for the clean-up. There are two exceptions: a bitmap may have segments that the
// mutation doesn't name, and a former generation may still have elements.
func (a *Apply) removeEmptied(m *event.Mutation) {
	if m.Before.Exists {
		a.counted(m.Key, -1, 0)
		a.deleteMeta(m.Key)
		a.noteDocument(m)
		a.updateExpiryIndex(m, 0)
		if m.Type == event.TypeBitmap || m.Before.Generation != m.Generation {
			a.queueGeneration(m)
		}
	}
	a.putTombstone(m)
}

// elements writes and removes the rows of a mutation's elements. It returns a description of the
// problem if an element can't be stored as a row.
func (p *projector) elements(m *event.Mutation) (problem string) {
	// A generation that begins with this mutation had no elements before.
	continues := m.Before.Exists && m.Before.Generation == m.Generation
	p.sub = appendElementsKey(p.sub[:0], famElement, m.Key, m.Generation)
	for i := range m.Elements {
		e := &m.Elements[i]
		if m.Type == event.TypeBitmap && len(e.Sub) != segmentSize {
			return fmt.Sprintf("segment number % x: want 4 bytes", clip(e.Sub))
		}
		if m.Type == event.TypeZSet {
			if math.IsNaN(e.Score) || math.IsNaN(e.Was) {
				return fmt.Sprintf("member %q has NaN for a score", clip(e.Sub))
			}
			p.score(m, e, continues && e.Exists)
		}
		if m.Type == event.TypeHash {
			p.fieldExpiry(m, e, continues && e.Exists)
		}
		p.element(m, e)
		p.noteElement(e.Sub, continues && e.Exists, !m.Op.Clears(e))
	}
	return ""
}

// element writes or removes one element's row. It also writes the element's tombstone, or deletes
// the tombstone that the element replaces. p.sub is the prefix of the row's key, up to the subkey.
func (p *projector) element(m *event.Mutation, e *event.Element) {
	p.key = append(append(p.key[:0], p.sub...), e.Sub...)
	removed := m.Op.Clears(e)
	if removed {
		p.batch.Delete(p.key)
		p.touched = append(p.touched, p.lastRemoved())
		p.update.noteField(p.lastRemoved(), m, e)
	} else {
		row := element{kind: m.Type, version: m.Version}
		if m.Type == event.TypeHash {
			row.expireAt = int64(e.Score)
		}
		p.row = appendElement(p.row[:0], &row)
		if m.Type == event.TypeZSet {
			p.row = appendScore(p.row, e.Score)
		} else {
			p.row = append(p.row, e.Value...)
		}
		p.batch.Put(p.key, p.row)
		p.update.noteField(p.lastRow(), m, e)
		if e.Exists && m.Type != event.TypeList {
			p.touched = append(p.touched, p.lastRow())
		}
	}
	keep := removed && m.ElementTombstones
	if !keep && (e.Exists || e.Prev.IsZero()) {
		return
	}
	p.key = appendElementTombstoneKey(p.key[:0], m.Key, e.Sub)
	if !keep {
		p.batch.Delete(p.key)
		return
	}
	p.row = appendElement(p.row[:0], &element{version: m.TombstoneVersion(e)})
	p.batch.Put(p.key, p.row)
}

// score updates a member's score row from its former score, if the member was there, to its new
// score. An unchanged score already has its row.
func (p *projector) score(m *event.Mutation, e *event.Element, there bool) {
	removed := m.Op.Removes()
	if there && !removed && e.Was == e.Score {
		return
	}
	if there {
		p.key = appendScoreKey(p.key[:0], m.Key, m.Generation, e.Was, e.Sub)
		p.batch.Delete(p.key)
		p.noteScore(true)
	}
	if !removed {
		p.key = appendScoreKey(p.key[:0], m.Key, m.Generation, e.Score, e.Sub)
		p.batch.Put(p.key, nil)
		p.noteScore(false)
	}
}

// noteElement notes for the collection's ranking whether an element's row was and is there.
func (p *projector) noteElement(sub []byte, was, is bool) {
	if p.listing == nil || was && is {
		return
	}
	c := rankChange{row: string(sub), removed: !is}
	if is {
		c.delta = 1
	} else if was {
		c.delta = -1
	}
	p.listing.changes = append(p.listing.changes, c)
}

// noteScore notes the change of the row p.key for the set's ranking.
func (p *projector) noteScore(removed bool) {
	if p.ranking != nil {
		p.ranking.changes = append(p.ranking.changes, rankChange{row: string(p.key[len(p.sub):]), removed: removed})
	}
}
