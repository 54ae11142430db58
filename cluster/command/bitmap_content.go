package command

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// isString reports whether the key is a string to clients.
func (r *row) isString() bool { return r.Type == event.TypeString || r.Type == event.TypeBitmap }

// size returns the length of a live string in bytes.
func (r *row) size() int64 {
	if r.Type == event.TypeBitmap {
		return int64(r.Count)
	}
	return int64(len(r.Value))
}

// liveSize is size, or 0 if the key doesn't exist.
func (r *row) liveSize() int64 {
	if !r.live {
		return 0
	}
	return r.size()
}

// lookText is lookString for commands that don't need the whole value of a bitmap. They use size,
// visitContent and replyContent instead of Value.
func (c *Context) lookText(key []byte) (r *row, ok bool, err error) {
	r, err = c.look(key)
	if err != nil {
		return nil, false, err
	}
	if r.wrongType() {
		c.Reply.Error(ErrWrongType)
		return nil, false, nil
	}
	return r, true, nil
}

// loadContent sets the Value of a live bitmap to the string that clients see. If that is longer
// than a value may be, it replies an error and ok is false. A plain string already has its Value.
func (c *Context) loadContent(key []byte, r *row) (ok bool, err error) {
	if !r.live || r.Type != event.TypeBitmap {
		return true, nil
	}
	if r.Count > uint64(c.limits().Value) {
		c.Reply.Error(ErrTooLong)
		return false, nil
	}
	if !c.Reply.Hold(int(r.Count)) {
		return false, c.Reply.Err()
	}
	value := make([]byte, r.Count)
	err = c.visitContent(key, r, 0, r.size(), func(at int64, part []byte) bool {
		copy(value[at:], part)
		return true
	})
	r.Value = value
	return err == nil, err
}

// visitContent visits the bytes [from, to) of a live string. Of a bitmap it visits only the stored
// segments; the bytes between them are zero. The parts come in order, lie within the string and are
// never empty. They are borrowed. visit must not call the view.
func (c *Context) visitContent(key []byte, r *row, from, to int64, visit func(at int64, part []byte) bool) error {
	to = min(to, r.size())
	if from >= to {
		return nil
	}
	if r.Type != event.TypeBitmap {
		visit(from, r.Value[from:to])
		return nil
	}
	in := Range{From: segmentSub(nil, from/event.SegmentBytes), To: segmentSub(nil, (to-1)/event.SegmentBytes+1)}
	return c.View.Elements(key, &r.Meta, in, func(sub []byte, e *Element) bool {
		at, part := int64(binary.BigEndian.Uint32(sub))*event.SegmentBytes, e.Value
		if at < from {
			part = part[min(from-at, int64(len(part))):]
			at = from
		}
		part = part[:max(0, min(to-at, int64(len(part))))]
		return len(part) == 0 || visit(at, part)
	})
}

// segmentSub appends the subkey of segment n.
func segmentSub(dst []byte, n int64) []byte { return binary.BigEndian.AppendUint32(dst, uint32(n)) }

// replyContent replies the bytes [from, to) of a live string. It sends a long bitmap in parts.
func (c *Context) replyContent(key []byte, r *row, from, to int64) error {
	if r.Type != event.TypeBitmap {
		c.Reply.Bulk(r.Value[from:to])
		return nil
	}
	c.Reply.head('$', int(to-from))
	if c.Tx != nil || c.Reply.Spill == nil { // it isn't sent in parts
		if !c.Reply.fits(int(to - from)) {
			return c.Reply.Err()
		}
		c.Reply.Buf = slices.Grow(c.Reply.Buf, int(to-from)+2)
	}
	done := from
	var problem error
	err := c.visitContent(key, r, from, to, func(at int64, part []byte) bool {
		if problem = c.replyZeros(at - done); problem != nil {
			return false
		}
		c.Reply.Raw(part)
		done = at + int64(len(part))
		return true
	})
	if err == nil && problem == nil {
		problem = c.replyZeros(to - done)
	}
	if err != nil || problem != nil {
		return cmp.Or(err, problem)
	}
	c.Reply.Buf = append(c.Reply.Buf, '\r', '\n')
	return nil
}

// replyZeros appends n zero bytes to the bulk string that is being replied.
func (c *Context) replyZeros(n int64) error {
	for n > 0 {
		part := min(n, int64(len(zeros)))
		c.Reply.Raw(zeros[:part])
		if err := c.replyPart(); err != nil {
			return err
		}
		n -= part
	}
	return c.replyPart()
}

// replyPart is Reply.Part for reads. A write's reply is sent as a whole after the commit, so it
// is Reply.Err for writes.
func (c *Context) replyPart() error {
	if c.Tx != nil {
		return c.Reply.Err()
	}
	return c.Reply.Part()
}
