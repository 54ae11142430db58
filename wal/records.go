package wal

import (
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// A cursor's reads double in size for as long as it goes through the file without a jump.
const (
	minChunk = 4 << 10
	maxChunk = stepBytes
)

// recordCursor walks through the records of a file. It checks only the entries that it is asked for.
//
// With hold set, its methods don't move the buffer. They return full if they would have to.
type recordCursor struct {
	seg *segment
	// off is the offset of the next record, end that of the end of its frame's records. end is 0 before the
	// first skipTo, and -1 while the frame's header is yet to be read.
	off, end int64
	frame    int64
	win      window
	apart    window // for a frame's header alone
}

// recordHeader is the unchecked beginning of a record.
type recordHeader struct {
	size         int64
	group, index uint64
	isEntry      bool
}

// skipTo moves to a mark, unless the cursor is past it.
func (c *recordCursor) skipTo(m mark) {
	if c.end != 0 && int64(m.off) <= c.off {
		return
	}
	if !c.win.has(int64(m.off), recordHeaderSize) {
		c.win.chunk = minChunk
	}
	c.frame, c.off, c.end = int64(m.frame), int64(m.off), -1
}

// header describes the record at off. Between two frames it enters the next one instead, and returns the zero value.
func (c *recordCursor) header(hold bool) (r recordHeader, full bool, err error) {
	if c.off == c.end || c.end < 0 {
		full, err = c.enterFrame(hold)
		return r, full, err
	}
	b, full, err := c.peek(recordHeaderSize, hold)
	if full || err != nil {
		return r, full, err
	}
	size := int64(le.Uint32(b[4:]))
	if size < recordHeaderSize || c.off+size > c.end {
		return r, false, corrupt(c.seg.name, c.off, "record of %d bytes, its frame has %d left", size, c.end-c.off)
	}
	return recordHeader{size, le.Uint64(b[8:]), le.Uint64(b[16:]), b[32] == kindEntry}, false, nil
}

// entry returns the entry at off, which must have the wanted index. Its data lies in the buffer.
func (c *recordCursor) entry(h recordHeader, want uint64, hold bool) (e raftpb.Entry, full bool, err error) {
	b, full, err := c.peek(int(h.size), hold)
	if full || err != nil {
		return e, full, err
	}
	if !recordValid(b, c.seg.seed) {
		return e, false, corrupt(c.seg.name, c.off, "checksum of entry %d of group %d doesn't match", want, h.group)
	}
	r, err := decodeRecord(b)
	if err != nil {
		return e, false, corrupt(c.seg.name, c.off, "%v", err)
	}
	if r.index != want {
		return e, false, corrupt(c.seg.name, c.off, "entry %d of group %d, want %d", r.index, h.group, want)
	}
	return r.entry(), false, nil
}

// enterFrame reads the header of a frame: the one that a mark named, or else the one after the finished frame.
func (c *recordCursor) enterFrame(hold bool) (full bool, err error) {
	jumped := c.end < 0
	frame := c.frame
	if !jumped {
		frame = align(c.off)
	}
	if hold && !c.win.has(frame, frameHeaderSize) {
		return true, nil
	}
	end := c.seg.written.Load()
	b, err := c.frameHeader(frame, end, jumped && c.off-frame > minChunk)
	if err != nil {
		return false, err
	}
	h, ok := decodeFrameHeader(b, frame)
	if !ok || frame+frameSize(int(h.length)) > end {
		return false, corrupt(c.seg.name, frame, "no frame here, although entries were expected")
	}
	c.frame, c.end = frame, frame+frameHeaderSize+int64(h.length)
	if !jumped {
		c.off = frame + frameHeaderSize
	}
	return false, nil
}

// frameHeader reads a frame's header. With apart set, it bypasses the buffer, because the wanted
// record is far behind the header.
func (c *recordCursor) frameHeader(frame, end int64, apart bool) ([]byte, error) {
	if !apart || c.win.has(frame, frameHeaderSize) {
		return c.win.at(c.seg, frame, frameHeaderSize, end)
	}
	c.apart.empty()
	return c.apart.at(c.seg, frame, frameHeaderSize, end)
}

// peek returns the n bytes at off.
func (c *recordCursor) peek(n int, hold bool) (b []byte, full bool, err error) {
	if !c.win.has(c.off, n) {
		if hold {
			return nil, true, nil
		}
		c.win.chunk = min(2*c.win.chunk, maxChunk)
	}
	b, err = c.win.at(c.seg, c.off, n, c.seg.written.Load())
	return b, false, err
}
