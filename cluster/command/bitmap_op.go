package command

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

// bitOp is an operation of BITOP.
type bitOp uint8

const (
	bitAnd bitOp = iota + 1
	bitOr
	bitXor
	bitNot
	bitOne   // set in exactly one string
	bitDiff  // set in the first string, and in none of the others
	bitDiff1 // set in one of the others, and not in the first
	bitAndOr // set in the first string, and in one of the others
)

var bitOpNames = []string{"and", "or", "xor", "not", "one", "diff", "diff1", "andor"}

func parseBitOp(arg []byte) (bitOp, bool) {
	i := slices.IndexFunc(bitOpNames, func(name string) bool { return equalFold(arg, name) })
	return bitOp(i + 1), i >= 0
}

// plainResult is the longest result of BITOP in bytes that is stored as a plain string. A longer
// one is stored as a bitmap, so that its zero segments take no space.
const plainResult = 64 << 10

func runBitOp(c *Context) error {
	op, ok := parseBitOp(c.Args[1])
	switch {
	case !ok:
		c.Reply.Error(ErrSyntax)
		return nil
	case op == bitNot && len(c.Args) != 4:
		c.Reply.Error(ErrBitOpNot)
		return nil
	case op >= bitDiff && len(c.Args) < 5:
		c.Reply.Error("ERR BITOP " + strings.ToUpper(bitOpNames[op-1]) + " must be called with at least two source keys.")
		return nil
	}
	dest, sources := c.Args[2], c.Args[3:]
	size, ok, err := c.longest(sources)
	if !ok {
		return err
	}
	result, err := c.combineAll(op, sources, size)
	if err != nil {
		return err
	}
	r, err := c.look(dest)
	if err != nil {
		return err
	}
	c.Reply.Int(size)
	c.storeBits(dest, r, result)
	return nil
}

// combineAll returns the result of an operation on strings, the longest of which has size bytes.
func (c *Context) combineAll(op bitOp, sources [][]byte, size int64) (result []byte, err error) {
	if op >= bitDiff { // the first string is combined with the union of the others
		first, err := c.combineAll(bitOr, sources[:1], size)
		if err == nil {
			result, err = c.combineAll(bitOr, sources[1:], size)
		}
		if err == nil {
			op.into(result, first, false)
		}
		return result, err
	}
	if !c.Reply.Hold(int(size)) || op == bitOne && !c.Reply.Hold(int(size)) {
		return nil, c.Reply.Err()
	}
	if result = make([]byte, size); op == bitOne {
		return result, c.setOnce(result, sources)
	}
	for i := 0; i < len(sources) && err == nil; i++ {
		err = c.combine(op, result, sources[i], i == 0)
	}
	return result, err
}

// setOnce sets the bits in once that exactly one of the strings has.
func (c *Context) setOnce(once []byte, sources [][]byte) error {
	seen := make([]byte, len(once))
	for _, key := range sources {
		r, err := c.look(key)
		if err == nil && r.live {
			err = c.visitContent(key, r, 0, r.size(), func(at int64, part []byte) bool {
				once, seen := once[at:], seen[at:]
				for i, b := range part {
					once[i], seen[i] = once[i]&^b|b&^seen[i], seen[i]|b
				}
				return true
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// longest returns the length of the longest string. If a key isn't a string, it replies WRONGTYPE
// and ok is false.
func (c *Context) longest(keys [][]byte) (size int64, ok bool, err error) {
	for _, key := range keys {
		r, ok, err := c.lookText(key)
		if !ok {
			return 0, false, err
		}
		if r.live {
			size = max(size, r.size())
		}
	}
	return size, true, nil
}

// combine combines one more string with the result. It reads the string once, segment by segment,
// and keeps no copy.
func (c *Context) combine(op bitOp, result, key []byte, first bool) error {
	r, err := c.look(key)
	if err != nil {
		return err
	}
	done := int64(0)
	if r.live {
		err = c.visitContent(key, r, 0, r.size(), func(at int64, part []byte) bool {
			if op == bitAnd && !first {
				clear(result[done:at])
			}
			done = at + int64(len(part))
			op.into(result[at:done], part, first)
			return true
		})
	}
	if op == bitAnd && !first {
		clear(result[done:])
	}
	if op == bitNot {
		invert(result)
	}
	return err
}

// into combines part with dst. The first string is only copied.
func (op bitOp) into(dst, part []byte, first bool) {
	if first {
		copy(dst, part)
		return
	}
	for len(part) >= 8 && len(dst) >= 8 {
		a, b := binary.LittleEndian.Uint64(dst), binary.LittleEndian.Uint64(part)
		binary.LittleEndian.PutUint64(dst, op.words(a, b))
		dst, part = dst[8:], part[8:]
	}
	for i, b := range part {
		dst[i] = byte(op.words(uint64(dst[i]), uint64(b)))
	}
}

func (op bitOp) words(a, b uint64) uint64 {
	switch op {
	case bitAnd, bitAndOr:
		return a & b
	case bitOr:
		return a | b
	case bitDiff:
		return b &^ a
	case bitDiff1:
		return a &^ b
	}
	return a ^ b
}

func invert(p []byte) {
	for i := range p {
		p[i] = ^p[i]
	}
}

// storeBits writes the whole key. An empty value removes the key.
func (c *Context) storeBits(key []byte, r *row, value []byte) {
	switch {
	case len(value) == 0 && !r.live:
	case len(value) == 0:
		c.emitDel(key, r)
	case len(value) <= plainResult:
		c.emitSet(key, value, r, 0)
	default:
		m := c.replaceBits(key, r, int64(len(value)))
		for n, at := int64(0), 0; at < len(value); n, at = n+1, at+event.SegmentBytes {
			c.appendSegment(m, n, value[at:min(at+event.SegmentBytes, len(value))])
		}
		c.emitBits(m)
	}
}
