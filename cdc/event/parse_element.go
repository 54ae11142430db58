package event

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// namedVersion is a version in prev, with the name of its element.
type namedVersion struct {
	name []byte
	prev Version
}

// fieldExpiry is a field's expiry, with its name.
type fieldExpiry struct {
	name []byte
	at   int64
}

// reset prepares for the next line. It frees memory that an unusually large line needed.
func (p *Parser) reset() {
	p.buf = p.buf[:0]
	if cap(p.elements) > elementsKept || cap(p.named) > elementsKept || cap(p.sorted) > elementsKept {
		p.elements, p.named, p.sorted = nil, nil, nil
	}
	if cap(p.digests) > elementsKept {
		p.digests = nil
	}
	if cap(p.expiries) > elementsKept {
		p.expiries = nil
	}
	p.elements, p.named, p.digests, p.expiries = p.elements[:0], p.named[:0], p.digests[:0], p.expiries[:0]
}

// collection parses a field that describes elements. finishElements checks later that the fields
// fit together.
func (p *Parser) collection(s *lineScanner, bit uint64, m *Mutation, c *content) (err error) {
	switch bit {
	case hasWhole:
		m.Whole = true
		return s.truth()
	case hasExpired:
		m.Expired = true
		return s.truth()
	case hasFieldExpiries:
		return s.members(&p.buf, func(name []byte) error {
			at, err := s.int64()
			p.expiries = append(p.expiries, fieldExpiry{name, at})
			return err
		})
	case hasCount:
		m.Popped, err = s.uint64()
		return err
	case hasLength:
		m.Count, err = s.uint64()
		return err
	case hasIndexes:
		return s.array(func() error { return p.index(s, c) })
	case hasItems:
		return s.array(func() error { return p.item(s, c) })
	case hasSegments:
		return s.members(&p.buf, func(name []byte) error { return p.segment(s, name) })
	case hasRowStrings:
		return s.members(&p.buf, func(name []byte) error { return p.row(s, name) })
	case hasScores:
		return s.members(&p.buf, func(name []byte) error { return p.score(s, name) })
	}
	if bit == hasMembers || s.next('[') {
		if bit == hasFields {
			c.forms |= hasFieldNames
		}
		return s.array(func() error {
			sub, err := s.string(&p.buf)
			p.elements = append(p.elements, Element{Sub: sub})
			return err
		})
	}
	return s.members(&p.buf, func(name []byte) error {
		value, err := s.string(&p.buf)
		p.elements = append(p.elements, Element{Sub: name, Value: value})
		return err
	})
}

// at returns element n of the line. It creates the element if n is the next number.
func (p *Parser) at(n int) *Element {
	if n == len(p.elements) {
		p.elements = append(p.elements, Element{})
	}
	return &p.elements[n]
}

func (p *Parser) index(s *lineScanner, c *content) (err error) {
	e := p.at(c.indexes)
	c.indexes++
	if e.Index, err = s.int64(); err == nil && e.Index < 0 {
		err = fmt.Errorf("index %d", e.Index)
	}
	return err
}

func (p *Parser) item(s *lineScanner, c *content) (err error) {
	e := p.at(c.items)
	c.items++
	e.Value, err = s.string(&p.buf)
	return err
}

func (p *Parser) score(s *lineScanner, member []byte) error {
	text, err := s.string(&p.buf)
	if err != nil {
		return err
	}
	score, err := strconv.ParseFloat(string(text), 64)
	var canonical [32]byte
	if err != nil || math.IsNaN(score) || !bytes.Equal(appendScore(canonical[:0], score), text) {
		return fmt.Errorf("score %q, want the shortest form of a number", text)
	}
	p.elements = append(p.elements, Element{Sub: member, Score: score})
	return nil
}

func (p *Parser) segment(s *lineScanner, name []byte) error {
	sub, err := segmentSub(name)
	if err != nil {
		return err
	}
	text, err := s.string(&p.buf)
	if err != nil {
		return err
	}
	n, err := base64.StdEncoding.Strict().Decode(text, text)
	p.elements = append(p.elements, Element{Sub: sub, Value: text[:n:n]})
	return err
}

// segmentSub converts a segment's decimal number to its Sub.
func segmentSub(name []byte) ([]byte, error) {
	n, err := strconv.ParseUint(string(name), 10, 32)
	var canonical [10]byte
	if err != nil || !bytes.Equal(strconv.AppendUint(canonical[:0], n, 10), name) {
		return nil, fmt.Errorf("segment %q, want a number", name)
	}
	return binary.BigEndian.AppendUint32(nil, uint32(n)), nil
}

func (p *Parser) prevs(s *lineScanner) error {
	return s.members(&p.buf, func(name []byte) error {
		text, err := s.string(&p.buf)
		if err != nil {
			return err
		}
		prev, err := p.version(text)
		p.named = append(p.named, namedVersion{name, prev})
		return err
	})
}

// finishElements decodes the elements and sets their Prev. It refuses impossible lines: an element
// that comes twice, or an index without an item.
func (p *Parser) finishElements(m *Mutation, c *content) error {
	m.Elements = p.elements
	if m.Op.ElementType() == TypeList {
		return p.finishList(m, c)
	}
	for i := range m.Elements {
		e := &m.Elements[i]
		switch {
		case m.Op.shows(hasSegments):
			continue
		case m.Op.shows(hasRowStrings):
			if err := c.finishRow(e); err != nil {
				return err
			}
			continue
		}
		if err := errors.Join(c.decode(&e.Sub), c.decode(&e.Value)); err != nil {
			return err
		}
	}
	if p.repeats() {
		return errors.New("an element appears twice")
	}
	if err := p.finishExpiries(m, c); err != nil {
		return err
	}
	if !m.versionsElements() {
		return nil
	}
	if len(p.named) != len(m.Elements) {
		return fmt.Errorf("%d elements, but prev has %d", len(m.Elements), len(p.named))
	}
	return p.finishPrevs(m, c)
}

// finishPrevs sets the Prev of each element. prev is an object, so its order may have been changed.
func (p *Parser) finishPrevs(m *Mutation, c *content) (err error) {
	inOrder := true
	for i := range p.named {
		n := &p.named[i]
		if m.Op.shows(hasSegments) {
			n.name, err = segmentSub(n.name)
		} else {
			err = c.decode(&n.name)
		}
		if err != nil {
			return err
		}
		m.Elements[i].Prev, inOrder = n.prev, inOrder && bytes.Equal(n.name, m.Elements[i].Sub)
	}
	if inOrder {
		return nil
	}
	byName := make(map[string]Version, len(p.named))
	for _, n := range p.named {
		byName[string(n.name)] = n.prev
	}
	for i := range m.Elements {
		e, ok := &m.Elements[i], false
		if e.Prev, ok = byName[string(e.Sub)]; !ok {
			return fmt.Errorf("prev doesn't name %q", e.Sub)
		}
	}
	return nil
}

// finishExpiries sets the expiries of fields. They come in the order of the fields.
func (p *Parser) finishExpiries(m *Mutation, c *content) error {
	if c.seen&hasFieldExpiries != 0 && len(p.expiries) == 0 {
		return errors.New("fields_expire_at without a field")
	}
	next := 0
	for i := range p.expiries {
		x := &p.expiries[i]
		if err := c.decode(&x.name); err != nil {
			return err
		}
		for next < len(m.Elements) && !bytes.Equal(m.Elements[next].Sub, x.name) {
			next++
		}
		if next == len(m.Elements) || x.at <= 0 || x.at > MaxFieldExpiry {
			return fmt.Errorf("field %q expires at %d: no such field is due, or no such time", x.name, x.at)
		}
		m.Elements[next].Score = float64(x.at)
		next++
	}
	return nil
}

// repeats reports whether two elements have the same Sub.
func (p *Parser) repeats() bool {
	if len(p.elements) < 2 {
		return false
	}
	p.sorted = p.sorted[:0]
	for i := range p.elements {
		p.sorted = append(p.sorted, p.elements[i].Sub)
	}
	slices.SortFunc(p.sorted, bytes.Compare)
	for i := 1; i < len(p.sorted); i++ {
		if bytes.Equal(p.sorted[i-1], p.sorted[i]) {
			return true
		}
	}
	return false
}

func (p *Parser) finishList(m *Mutation, c *content) error {
	if m.Op == OpLInsert && c.items != 1 {
		return fmt.Errorf("%d items, but linsert has one", c.items)
	}
	if m.Op.shows(hasIndexes) && m.Op.shows(hasItems) && c.indexes != c.items {
		return fmt.Errorf("%d indexes for %d items", c.indexes, c.items)
	}
	for i := range m.Elements {
		if err := c.decode(&m.Elements[i].Value); err != nil {
			return err
		}
	}
	return checkIndexes(m)
}

// checkIndexes refuses repeated indexes, and indexes of lrem that aren't in ascending order.
func checkIndexes(m *Mutation) error {
	if m.Op != OpLSet && m.Op != OpLRem {
		return nil
	}
	indexes := make([]int64, len(m.Elements))
	for i := range m.Elements {
		indexes[i] = m.Elements[i].Index
	}
	if m.Op == OpLSet {
		slices.Sort(indexes)
	}
	for i := 1; i < len(indexes); i++ {
		if indexes[i] <= indexes[i-1] {
			return fmt.Errorf("index %d after %d", indexes[i], indexes[i-1])
		}
	}
	return nil
}
