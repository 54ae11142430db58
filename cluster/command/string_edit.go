package command

import "github.com/zankv/zankv/cdc/event"

// segmentedFrom is the length from which a string is stored as a bitmap when a small part of it is
// written. So the log and the other replicas get the changed segments, not the whole string. GET
// has to join the segments again, which takes about 0.5 µs for each.
const segmentedFrom = 64 << 10

func runAppend(c *Context) error {
	key, tail := c.Args[1], c.Args[2]
	r, ok, err := c.lookText(key)
	if !ok {
		return err
	}
	if !r.live {
		c.Reply.Int(int64(len(tail)))
		c.emitValue(key, tail, r)
		return nil
	}
	return c.writePart(key, r, r.size(), tail)
}

func runSetRange(c *Context) error {
	key, part := c.Args[1], c.Args[3]
	offset, ok := c.intArg(2)
	if !ok {
		return nil
	}
	if offset < 0 {
		c.Reply.Error(ErrOffset)
		return nil
	}
	r, ok, err := c.lookText(key)
	if !ok {
		return err
	}
	if len(part) == 0 {
		c.Reply.Int(r.liveSize())
		return nil
	}
	return c.writePart(key, r, offset, part)
}

// writePart writes part over the string key, whose row is r, from offset on. It fills a gap with
// zero bytes, and replies the new length.
func (c *Context) writePart(key []byte, r *row, offset int64, part []byte) error {
	most := int64(c.limits().Value)
	if offset > most-int64(len(part)) {
		c.Reply.Error(ErrTooLong)
		return nil
	}
	size := max(r.liveSize(), offset+int64(len(part)))
	if size >= segmentedFrom && int64(len(part)) <= size/2 {
		b := c.bitsOf(key, r, size)
		if err := b.write(offset, part); err != nil {
			return err
		}
		c.Reply.Int(size)
		if !b.changed() {
			c.touch(event.OpValue, key, r)
		}
		return b.save()
	}
	if ok, err := c.loadContent(key, r); !ok {
		return err
	}
	var old []byte
	if r.live {
		old = r.Value
	}
	c.text = overwrite(c.text[:0], old, int(offset), part)
	c.Reply.Int(size)
	c.emitValue(key, c.text, r)
	return nil
}

// overwrite appends old to dst, with part written over it at offset. It fills a gap with zero
// bytes.
func overwrite(dst, old []byte, offset int, part []byte) []byte {
	dst = append(dst, old[:min(offset, len(old))]...)
	for gap := offset - len(old); gap > 0; {
		n := min(gap, len(zeros))
		dst = append(dst, zeros[:n]...)
		gap -= n
	}
	dst = append(dst, part...)
	if end := offset + len(part); end < len(old) {
		dst = append(dst, old[end:]...)
	}
	return dst
}

var zeros [4096]byte
