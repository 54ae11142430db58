package intake

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/conflict"
)

// stepWithin runs the next step within the cursor's key. The order is: stored content of another
// type; the rows, with the stored elements between theirs; the stored elements after them; the end
// of the key. done means that the rest of the key comes with the next chunk.
func (c *chunkCall) stepWithin() (done bool, err error) {
	c.visited++
	if !c.at.swept {
		return false, c.stepSweep()
	}
	row := c.row()
	switch {
	case row == nil && !c.covers(c.at.key) && c.at.row == len(c.chunk.Rows):
		c.ready()
		c.take.Pause()
		return true, c.carry()
	case row == nil && c.rests(), row != nil && row.Op.Removes() && c.rests():
		return false, c.stepRest()
	case row == nil:
		return false, c.leave()
	case row.Op.Removes():
		return false, c.applyElementTombstones(row)
	case spans(row.Type):
		return false, c.stepSpan(row)
	}
	c.at.row++
	return false, c.takeRow(row, nil, nil)
}

// spans reports whether each element of a type is a register of its own.
func spans(t event.Type) bool {
	return t == event.TypeHash || t == event.TypeSet || t == event.TypeZSet || t == event.TypeBitmap
}

func (c *chunkCall) takeRow(m *event.Mutation, elements []event.Element, stored []conflict.Element) error {
	c.ready()
	c.take.Row(m, elements, stored)
	return c.carry()
}

// stepSweep decides stored content whose type isn't the one that the snapshot has for this key.
func (c *chunkCall) stepSweep() error {
	if !c.take.Sweeps() {
		c.at.swept, c.at.sub, c.at.hasSub = true, nil, false
		return nil
	}
	stored, more, err := c.read(c.st.Type, nil, false)
	if err != nil {
		return err
	}
	c.ready()
	// A removal of the whole key wouldn't tell a third cluster which of its elements have to go.
	if !more && !c.at.hasSub && !c.relays && !c.foreign(stored) &&
		c.take.Removed(&conflict.Element{Version: c.st.Version}) {
		c.take.Drop()
		return c.carry()
	}
	c.take.Sweep(stored)
	if c.at.swept = !more; more {
		c.at.sub, c.at.hasSub = bytes.Clone(stored[len(stored)-1].Sub), true
	} else {
		c.at.sub, c.at.hasSub = nil, false
	}
	return c.carry()
}

// foreign reports whether the snapshot's cluster hasn't removed all of some elements.
func (c *chunkCall) foreign(stored []conflict.Element) bool {
	for i := range stored {
		if !c.take.Removed(&stored[i]) {
			return true
		}
	}
	return false
}

// stepSpan takes over elements of a row, and decides the stored elements between them.
func (c *chunkCall) stepSpan(m *event.Mutation) error {
	elements := m.Elements[c.at.elem:]
	elements = elements[:min(len(elements), spanElements)]
	to := elements[len(elements)-1].Sub
	stored, more, err := c.read(m.Type, to, true)
	if err != nil {
		return err
	}
	if more {
		to = bytes.Clone(stored[len(stored)-1].Sub)
		n := 0
		for n < len(elements) && bytes.Compare(elements[n].Sub, to) <= 0 {
			n++
		}
		elements = elements[:n]
	}
	c.at.sub, c.at.hasSub = to, true
	if c.at.elem += len(elements); c.at.elem == len(m.Elements) {
		c.at.row, c.at.elem = c.at.row+1, 0
	}
	return c.takeRow(m, elements, stored)
}

// rests reports whether undecided elements may be stored after those of all rows.
func (c *chunkCall) rests() bool {
	return !c.at.rested && !c.take.Stuck() && c.st.Exists && spans(c.st.Type) && c.head().Type == c.st.Type
}

func (c *chunkCall) stepRest() error {
	stored, more, err := c.read(c.st.Type, nil, false)
	if err != nil {
		return err
	}
	if c.at.rested = !more; more {
		c.at.sub, c.at.hasSub = bytes.Clone(stored[len(stored)-1].Sub), true
	}
	return c.takeRow(&event.Mutation{Op: c.st.Type.WriteOp(), Type: c.st.Type, Key: c.at.key}, nil, stored)
}

// applyElementTombstones takes over tombstones of elements.
func (c *chunkCall) applyElementTombstones(m *event.Mutation) error {
	elements := m.Elements[c.at.elem:]
	elements = elements[:min(len(elements), spanElements)]
	c.parts.reuse()
	c.stored = c.stored[:0]
	for i := range elements {
		e := conflict.Element{Sub: elements[i].Sub}
		here, ok, err := c.r.core.Element(c.at.key, &c.st.Meta, e.Sub)
		if err != nil {
			return err
		}
		e.Version, e.Value, e.Score, e.Exists = here.Version, c.parts.copy(here.Value), here.Score, ok
		c.stored = append(c.stored, e)
	}
	c.visited += len(elements)
	if c.at.elem += len(elements); c.at.elem == len(m.Elements) {
		c.at.row, c.at.elem = c.at.row+1, 0
	}
	return c.takeRow(m, elements, c.stored)
}

// read returns the key's stored elements after the cursor's element, up to and including to if
// bounded. It returns at most spanElements; more says that others follow.
func (c *chunkCall) read(kind event.Type, to []byte, bounded bool) (stored []conflict.Element, more bool, err error) {
	c.parts.reuse()
	c.stored = c.stored[:0]
	if !c.st.Exists && c.st.Version.IsZero() && c.st.Floor.IsZero() && c.st.ExpiryVersion.IsZero() {
		return nil, false, nil
	}
	in := command.Range{}
	if c.at.hasSub {
		in.From = append(bytes.Clone(c.at.sub), 0)
	}
	if bounded {
		in.To = append(bytes.Clone(to), 0)
	}
	from := c.r.core.Rows(c.at.key)
	if c.st.Exists && c.st.Type == kind {
		err = from.Elements(c.at.key, &c.st.Meta, in, func(sub []byte, e *command.Element) bool {
			if more = len(c.stored) == spanElements; more {
				return false
			}
			c.stored = append(c.stored, conflict.Element{
				Sub: c.parts.copy(sub), Value: c.parts.copy(e.Value), Score: e.Score, Version: e.Version, Exists: true,
			})
			return true
		})
	}
	if err == nil && kind != event.TypeBitmap {
		if more {
			in.To = append(bytes.Clone(c.stored[len(c.stored)-1].Sub), 0)
		}
		more, err = c.readGraves(in, more)
	}
	c.visited += len(c.stored)
	return c.stored, more, err
}

// readGraves merges tombstones into the elements that were read.
func (c *chunkCall) readGraves(in command.Range, more bool) (bool, error) {
	graves := c.graves[:0]
	err := c.r.core.Rows(c.at.key).ElementTombstones(c.at.key, in, c.r.core.Store().Watermark(), func(sub []byte, v event.Version) bool {
		graves = append(graves, conflict.Element{Sub: c.parts.copy(sub), Version: v})
		return len(graves) <= spanElements
	})
	c.graves = graves
	if err != nil || len(graves) == 0 {
		return more, err
	}
	// elements after the last tombstone may have unread tombstones between them: leave them for the
	// next read
	if len(graves) > spanElements {
		more = true
		graves = graves[:spanElements]
		last := graves[spanElements-1].Sub
		for len(c.stored) > 0 && bytes.Compare(c.stored[len(c.stored)-1].Sub, last) > 0 {
			c.stored = c.stored[:len(c.stored)-1]
		}
	}
	c.merge(graves)
	return more, nil
}

// merge inserts tombstones into the elements that were read, in order.
func (c *chunkCall) merge(graves []conflict.Element) {
	all := c.merged[:0]
	i := 0
	for _, e := range c.stored {
		for i < len(graves) && bytes.Compare(graves[i].Sub, e.Sub) < 0 {
			all = append(all, graves[i])
			i++
		}
		if i < len(graves) && bytes.Equal(graves[i].Sub, e.Sub) {
			i++
		}
		all = append(all, e)
	}
	all = append(all, graves[i:]...)
	c.stored, c.merged = all, c.stored
}
