package archive

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/zankv/zankv/cdc/event"
)

// unsyncedBytes is the most that a writer may have written without a sync. After a power failure,
// this end of a segment may contain anything, even holes. Everything before it is intact.
const unsyncedBytes = 4 << 20

// folder is a partition's folder, or a location in a bucket.
type folder struct {
	fs   files
	path string
	// readOnly is set for a Reader. Damage in the last but one segment doesn't end its stream, because it
	// may not need that segment. An owner continues before the damage, and so repairs it from the log.
	readOnly bool
}

// file returns the path of a file in the folder.
func (d *folder) file(name string) string { return d.path + "/" + name }

// list returns the parts of the stream and the remaining segments.
func (d *folder) list() (parts []part, rest []segment, err error) {
	entries, err := d.fs.List(d.path)
	if err != nil {
		return nil, nil, err
	}
	parts, rest = lineage(segmentsOf(entries))
	return parts, rest, nil
}

// tail describes the end of a stream: the last line after which no event and no snapshot is
// incomplete.
type tail struct {
	// parts are the parts of the stream. The last one's bytes give the stream's end.
	parts []part
	// line is the last line; nil if the stream has none.
	line []byte
	// position is the stream's last position.
	position event.Position
	// dropped is the number of bytes after the end. They belong to an incomplete event or snapshot,
	// or are damaged.
	dropped int64
	// damage describes the first of these bytes that no writer can have left so; nil if there is none.
	damage error
}

// renew makes the readable end of the newest segment durable. Another process may have died before
// it synced that, or continued after a failed sync. All other segments were synced before another
// one continued them, and packed ones before they got their names.
func (s *Sink) renew(d *folder, parts []part) error {
	if len(parts) == 0 || parts[len(parts)-1].packed {
		return nil
	}
	return s.fs.Renew(d.file(parts[len(parts)-1].name()), unsyncedBytes)
}

// findTail finds the end of a stream. It reads only the end of the newest segment, unless that lies
// within a snapshot.
func (d *folder) findTail(parts []part) (tail, error) {
	t := tail{parts: parts}
	for len(t.parts) > 0 {
		i := len(t.parts) - 1
		found, err := d.lastWhole(t.parts, i)
		if err != nil {
			return tail{}, err
		}
		t.dropped += found.size - found.bytes
		if found.damaged {
			t.damage = corrupt("%s is damaged at byte %d: %d bytes at the end of the archive can't be used",
				d.file(t.parts[i].name()), found.damagedAt, t.dropped)
		}
		if p := &t.parts[i]; !found.damaged && p.cutShort(found.size) {
			t.damage = corrupt("%s is cut short after %d bytes", d.file(p.name()), found.size)
		}
		if found.line != nil {
			t.parts = append(t.parts[:i:i], part{t.parts[i].segment, found.bytes})
			t.line, t.position = found.line, found.position
			return t, nil
		}
		if i == 0 {
			t.parts = []part{{t.parts[0].segment, 0}}
			t.position = t.parts[0].after
			return t, nil
		}
		t.parts = t.parts[:i]
	}
	return t, nil
}

// whole describes the last place in a segment where no event and no snapshot is incomplete.
type whole struct {
	line     []byte // nil if there is no such place
	bytes    int64
	position event.Position
	size     int64 // bytes of the segment that were considered
	// damaged is set if the line at damagedAt is invalid, and not merely unfinished.
	damaged   bool
	damagedAt int64
}

// lastWhole searches backwards from the segment's end, with growing windows. The first window
// covers the bytes that may not have been synced, and an event before them. That event's chain
// proves the events after it. A segment that another one continues was synced completely.
func (d *folder) lastWhole(parts []part, i int) (whole, error) {
	p := &parts[i]
	size, seekable, err := d.contentSize(p)
	if err != nil {
		return whole{}, err
	}
	unsure := int64(unsyncedBytes)
	if p.synced() {
		unsure = 0
	}
	for window := unsure + 256<<10; seekable && window < size; window *= 4 {
		s := scan{sure: p.synced()}
		if err := d.scan(p, size-window, &s); err != nil {
			return whole{}, err
		}
		if s.first > 0 && s.first <= size-unsure {
			return s.found, nil
		}
	}
	return d.scanWhole(parts, i)
}

// contentSize returns how many bytes of a segment count, and whether reading can start anywhere.
func (d *folder) contentSize(p *part) (size int64, seekable bool, err error) {
	f, packed, err := d.open(&p.segment)
	if err != nil {
		return 0, false, err
	}
	size, err = f.Size()
	if p.bytes >= 0 && !packed {
		size = min(size, p.bytes)
	}
	return size, !packed, errors.Join(err, f.Close())
}

// scanWhole reads a whole segment. The proof of its first event starts at the end of the segment
// before. If the segment begins within a snapshot that ends in it, the snapshot is read from its
// beginning.
func (d *folder) scanWhole(parts []part, i int) (whole, error) {
	s := scan{aligned: true, sure: parts[i].synced()}
	var err error
	switch {
	case s.sure || i == 0 || parts[i].rewound:
	case parts[i].inSnapshot:
		err = d.scanSnapshot(parts, i, &s)
	default:
		var before whole
		before, err = d.lastWhole(parts, i-1)
		if d.readOnly && !unavailable(err) && (err != nil || before.bytes != parts[i-1].bytes) {
			before, err = whole{}, nil
		}
		s.start(before.line)
	}
	if err == nil {
		err = d.scan(&parts[i], 0, &s)
	}
	return s.found, err
}

// scanSnapshot reads the snapshot in which a segment begins, up to the segment.
func (d *folder) scanSnapshot(parts []part, i int, s *scan) error {
	look := scan{aligned: true}
	if err := d.scan(&parts[i], 0, &look); err != nil || !look.left {
		return err
	}
	first := i
	for first > 0 && parts[first].inSnapshot {
		first--
	}
	for j := first; j < i; j++ {
		if err := d.scan(&parts[j], 0, s); err != nil {
			return err
		}
	}
	s.found, s.first = whole{}, 0
	return nil
}

func (d *folder) scan(p *part, from int64, s *scan) error {
	c, err := d.read(p, from)
	if err != nil {
		return err
	}
	err = s.run(newSplitter(c, from))
	if err != nil {
		err = fmt.Errorf("archive: %s: %w", p.name(), err)
	}
	return errors.Join(err, c.Close())
}

// scan reads lines and remembers the last place where nothing was incomplete.
type scan struct {
	aligned bool // the first line is complete
	sure    bool // everything was synced
	begun   bool // the start of an event, heartbeat or snapshot was read
	parser  event.Parser
	check   event.Validator
	within  bool  // within a snapshot
	left    bool  // a snapshot ended whose begin wasn't read
	first   int64 // end of the first complete event, heartbeat or snapshot
	found   whole
}

// start gives the scan the last line before its first one.
func (s *scan) start(line []byte) {
	var l event.Line
	if line == nil || s.parser.Parse(line, &l) != nil {
		return
	}
	s.check.From(lastEvent(&l))
}

// lastEvent returns the last event up to a line that completes something, and the chain after it.
func lastEvent(l *event.Line) (event.Position, event.Chain) {
	switch l.Kind {
	case event.LineHeartbeat:
		return l.Stamp.Prev, l.Stamp.Chain
	case event.LineSnapshotEnd:
		return l.Stamp.Position, l.Stamp.PrevChain
	}
	return l.Stamp.Position, l.Stamp.Chain
}

// run reads to the end. Nothing counts from the first invalid line on. The error is one of reading.
func (s *scan) run(in *splitter) error {
	var l event.Line
	for good := true; ; {
		line, at, err := in.next()
		s.found.size = in.offset
		switch {
		case errors.Is(err, io.ErrUnexpectedEOF):
			if good && (s.sure || !unfinished(line)) {
				s.found.damaged, s.found.damagedAt = true, at
			}
			return nil
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case !s.aligned:
			s.aligned = true // skips the rest of a line
		case good:
			good = s.take(line, at, &l)
			s.found.damaged, s.found.damagedAt = !good, at
		}
	}
}

// unfinished reports whether text can be the beginning of a line that is being written.
func unfinished(text []byte) bool {
	d := json.NewDecoder(bytes.NewReader(text))
	err := d.Decode(&struct{}{})
	return bytes.HasPrefix(text, []byte("{")) &&
		(errors.Is(err, io.ErrUnexpectedEOF) || err == nil && d.InputOffset() == int64(len(text)))
}

// take reports whether a line is valid.
func (s *scan) take(line []byte, at int64, l *event.Line) bool {
	if s.parser.Parse(line, l) != nil {
		return false
	}
	s.begun = s.begun || begins(l)
	s.left = s.left || !s.begun && l.Kind == event.LineSnapshotEnd
	switch {
	case s.begun && s.check.Line(l, s.parser.Names) != nil:
		return false
	case !s.begun && !s.sure, !s.ends(l):
		return true
	}
	end := at + int64(len(line))
	s.first = cmp.Or(s.first, end)
	s.found.bytes, s.found.position = end, l.Stamp.Position
	s.found.line = append(s.found.line[:0], bytes.TrimSuffix(line, []byte("\n"))...)
	return true
}

// begins reports whether an event or a snapshot begins with a line, or the line stands alone.
func begins(l *event.Line) bool {
	switch l.Kind {
	case event.LineChange, event.LineFiltered:
		return l.Seq == 0
	case event.LineHeartbeat, event.LineSnapshotBegin:
		return true
	}
	return false
}

// ends reports whether nothing is incomplete after a line.
func (s *scan) ends(l *event.Line) bool {
	switch l.Kind {
	case event.LineSnapshotBegin:
		s.within = true
	case event.LineSnapshotEnd:
		s.within = false
	}
	return !s.within && wholeAfter(l)
}

// wholeAfter reports whether a line completes its event or snapshot, or stands alone.
func wholeAfter(l *event.Line) bool {
	switch l.Kind {
	case event.LineChange:
		return l.Seq+1 == l.Of
	case event.LineFiltered:
		return int(l.Seq)+len(l.Digests) == int(l.Of)
	case event.LineHeartbeat, event.LineSnapshotEnd:
		return true
	}
	return false
}
