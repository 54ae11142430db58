package wal

// frame returns the valid frame at off, which must end before end. b is nil if there is none.
func (w *window) frame(s *segment, off, end int64) (h frameHeader, b []byte, err error) {
	if off+frameHeaderSize > end {
		return h, nil, nil
	}
	if b, err = w.at(s, off, frameHeaderSize, end); err != nil {
		return h, nil, err
	}
	h, ok := decodeFrameHeader(b, off)
	size := frameSize(int(h.length))
	if !ok || off+size > end {
		return h, nil, nil
	}
	if b, err = w.at(s, off, int(size), end); err != nil || !frameValid(b, s.id) {
		return h, nil, err
	}
	return h, b, nil
}

// writtenFrame returns a frame that is known to have been written at off.
func (w *window) writtenFrame(s *segment, off int64) (frameHeader, []byte, error) {
	h, b, err := w.frame(s, off, s.written.Load())
	if b == nil && err == nil {
		err = corrupt(s.name, off, "the frame is damaged")
	}
	return h, b, err
}

// eachFrame checks all frames of a file that is complete, and passes them to f.
func eachFrame(s *segment, f func(frameHeader, []byte) error) error {
	win := window{chunk: largeBuffer, patient: true}
	for off := int64(segmentHeaderSize); off < s.written.Load(); {
		h, b, err := win.writtenFrame(s, off)
		if err != nil {
			return err
		}
		if err := f(h, b); err != nil {
			return err
		}
		off += int64(len(b))
	}
	return nil
}

// eachRecord passes f the records of the frame b, which lies at off in the named file.
func eachRecord(file string, off int64, h frameHeader, b []byte, f func(location, record) error) error {
	for n, end := frameHeaderSize, frameHeaderSize+int(h.length); n < end; {
		rec, err := decodeRecord(b[n:end])
		if err != nil {
			return corrupt(file, off+int64(n), "%v", err)
		}
		if err := f(location{frame: uint32(off), off: uint32(off + int64(n)), at: h.at}, rec); err != nil {
			return err
		}
		n += rec.size
	}
	return nil
}
