package wal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"slices"

	"go.etcd.io/etcd/raft/v3/raftpb"
)

// A full segment and a side file have their summary beside them, under their name with ".sum" added.
// It is written after the frames are durable, and isn't synced. A summary that is missing, damaged or
// of another version only costs time: recovery reads the frames, and writes it again.
//
//	 0  8  magic "ZANKVSUM"
//	 8  4  format version, 1
//	12  …  numbers, each as a uvarint
//	    4  checksum, seeded, of everything before it
//
// The numbers:
//
//	summary  first frame, last frame, offset of the last frame, count, groups
//	frame    length, flags, sequence number, synced, life, time
//	group    id, term, vote, commit, count, effects
//	effect   kind, index, term, index and term of the floor; a run follows if the kind is "entry"
//	run      first index, last index, bytes, time of the newest entry, count, marks
//	mark     index, bytes, frame, offset, time: the fields of the type mark
const (
	summarySuffix   = ".sum"
	summaryHeader   = "ZANKVSUM\x01\x00\x00\x00"
	maxSummaryBytes = 256 << 20
)

func appendNumbers[N uint32 | uint64](b []byte, numbers ...N) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// encode thins the summary, and returns the content of its file.
func (s *summary) encode(segmentSeed uint32) []byte {
	s.thin()
	b := []byte(summaryHeader)
	for _, h := range []frameHeader{s.first, s.last} {
		b = appendNumbers(b, uint64(h.length), uint64(h.flags), h.seq, h.synced, h.life, uint64(h.at))
	}
	b = appendNumbers(b, uint64(s.lastOffset), uint64(len(s.groups)))
	for _, id := range slices.Sorted(maps.Keys(s.groups)) {
		g := s.groups[id]
		b = appendNumbers(b, id, g.hs.Term, g.hs.Vote, g.hs.Commit, uint64(len(g.effects)))
		for i := range g.effects {
			b = appendEffect(b, &g.effects[i])
		}
	}
	return le.AppendUint32(b, crc32.Update(segmentSeed, castagnoli, b))
}

func appendEffect(b []byte, e *effect) []byte {
	b = appendNumbers(b, uint64(e.kind), e.base.Index, e.base.Term, e.floor.Index, e.floor.Term)
	if e.kind != kindEntry {
		return b
	}
	b = appendNumbers(b, e.run.first, e.run.last, uint64(e.run.bytes), uint64(e.run.newest), uint64(len(e.run.marks)))
	for _, m := range e.run.marks {
		b = appendNumbers(b, m.index, m.bytes, m.frame, m.off, m.at)
	}
	return b
}

// summaryDecoder reads numbers. After the first error, bad is set and all numbers are 0.
type summaryDecoder struct {
	rest []byte
	bad  bool
}

func (d *summaryDecoder) u64() uint64 {
	v, n := binary.Uvarint(d.rest)
	if d.bad = d.bad || n <= 0; d.bad {
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *summaryDecoder) u32() uint32 { return uint32(d.u64()) }

// count reads the length of a list. Each element has at least five numbers.
func (d *summaryDecoder) count() int {
	n := d.u64()
	if d.bad = d.bad || n > uint64(len(d.rest)/5); d.bad {
		return 0
	}
	return int(n)
}

func (d *summaryDecoder) frame() frameHeader {
	return frameHeader{length: d.u32(), flags: d.u32(), seq: d.u64(), synced: d.u64(), life: d.u64(), at: int64(d.u64())}
}

func (d *summaryDecoder) effect() effect {
	e := effect{kind: uint8(d.u64()), base: Base{d.u64(), d.u64()}, floor: Base{d.u64(), d.u64()}}
	if e.kind != kindEntry {
		return e
	}
	e.run = span{first: d.u64(), last: d.u64(), bytes: d.u32(), newest: d.u32(), marks: make([]mark, d.count())}
	e.run.origin = e.run.first
	for i := range e.run.marks {
		e.run.marks[i] = mark{index: d.u32(), bytes: d.u32(), frame: d.u32(), off: d.u32(), at: d.u32()}
	}
	d.bad = d.bad || len(e.run.marks) == 0
	return e
}

// decode fills an empty summary, and reports whether b is a valid one.
func (s *summary) decode(b []byte, segmentSeed uint32) bool {
	end := len(b) - crc32.Size
	if end < len(summaryHeader) || string(b[:len(summaryHeader)]) != summaryHeader ||
		le.Uint32(b[end:]) != crc32.Update(segmentSeed, castagnoli, b[:end]) {
		return false
	}
	d := summaryDecoder{rest: b[len(summaryHeader):end]}
	s.first, s.last, s.lastOffset = d.frame(), d.frame(), int64(d.u32())
	for range d.count() {
		g := s.group(d.u64())
		g.hs = raftpb.HardState{Term: d.u64(), Vote: d.u64(), Commit: d.u64()}
		g.effects = make([]effect, d.count())
		for i := range g.effects {
			g.effects[i] = d.effect()
			s.index.count.Add(int64(len(g.effects[i].run.marks)))
		}
	}
	return !d.bad && len(d.rest) == 0
}

// loadSummary returns the summary that is stored beside a file, or nil if there is no valid one.
func (l *Log) loadSummary(seg *segment) *summary {
	f, err := l.opts.FS.Open(seg.name + summarySuffix)
	if err != nil {
		return nil
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size > maxSummaryBytes {
		return nil
	}
	b, s := make([]byte, size), l.newSummary()
	if _, err := f.ReadAt(b, 0); err != nil || !s.decode(b, seg.seed) {
		return nil
	}
	return s
}

// endsIn reports whether a file has the summary's last frame. A frame's life is a random number, so the summary of
// another log never passes.
func (s *summary) endsIn(file *segment) bool {
	h, ok := file.frameAt(s.lastOffset)
	return ok && h == s.last && s.end() <= file.size
}

// frameAt returns the unchecked header of the frame at off, or false if none can be read there.
func (s *segment) frameAt(off int64) (frameHeader, bool) {
	var b [frameHeaderSize]byte
	if _, err := s.f.ReadAt(b[:], off); err != nil {
		return frameHeader{}, false
	}
	return decodeFrameHeader(b[:], off)
}

// storeSummary has the keeper write the summary of a full segment.
func (k *keeper) storeSummary(seg *segment, s *summary) {
	b := s.encode(seg.seed)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.summaries == nil {
		k.mu.summaries = map[*segment][]byte{}
	}
	k.mu.summaries[seg] = b
}

func (k *keeper) writeSummaries() {
	k.mu.Lock()
	all := k.mu.summaries
	k.mu.summaries = nil
	k.mu.Unlock()
	for seg, b := range all {
		if k.writeSummary(seg, b); k.retirer.has(seg) { // it may have removed the summary too early
			k.removeSummary(seg)
		}
	}
}

func (k *keeper) writeSummary(seg *segment, b []byte) {
	seg.disk.pages.note(seg, 0, seg.written.Load()) // not all frames are written past the page cache
	f, err := k.fs.Create(seg.name + summarySuffix)
	if err == nil {
		_, err = f.WriteAt(b, 0)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		k.log.Warn("wal: a summary can't be written; the next start reads the whole file", "file", seg.name, "err", err)
	}
}

// removeSummary removes the summary of a file that has left the log.
func (k *keeper) removeSummary(seg *segment) {
	k.mu.Lock()
	delete(k.mu.summaries, seg)
	k.mu.Unlock()
	_ = k.fs.Remove(seg.name + summarySuffix) // there may be none, and Open removes leftovers
}
