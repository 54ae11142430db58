package message

import (
	"bytes"
	"cmp"
	"fmt"
)

// Joiner turns the messages of one partition into lines. It takes them in the order of the stream,
// joins parts and skips tombstones. It checks that no part is missing or comes twice. The order of
// whole lines is checked by an event.Validator. A Joiner is for one goroutine.
type Joiner struct {
	// MaxBytes bounds the length of a line. 0 means DefaultJoinBytes.
	MaxBytes uint64
	// AllowReplays accepts repeated parts if they are equal, because a reader gets some parts again
	// after it reconnects. The repetition may begin in the middle of a line; the rest of that line
	// is then skipped.
	AllowReplays bool

	current  Message // the line whose parts are in buf
	buf      []byte
	open     bool // parts of the line are missing
	skipping bool // the line is skipped, because its beginning didn't come again
}

// DefaultJoinBytes is the default of Joiner.MaxBytes. The line of any event is shorter.
const DefaultJoinBytes = 512 << 20

// joinStep bounds the memory that is allocated for a line before its parts come.
const joinStep = 1 << 20

// Add takes the next message and returns the completed line. It returns nil while parts are
// missing, for tombstones, and for parts that came before. The line is valid until the next Add. If
// it is a single message, it is the message's Value and valid as long as that.
func (j *Joiner) Add(m *Message) ([]byte, error) {
	if m.Kind == Tombstone {
		return nil, nil
	}
	if m.Kind == State || m.Kind == StateGone {
		return nil, fmt.Errorf("message at %s: records of the state of keys can't be joined into the stream of changes", m.Position)
	}
	if !m.Kind.IsLine() {
		return nil, fmt.Errorf("message at %s: kind %.40q isn't known", m.Position, m.Kind)
	}
	if m.Total != 0 {
		return j.part(m)
	}
	if err := j.abandonLine(m); err != nil {
		return nil, err
	}
	return m.Value, nil
}

// abandonLine prepares for a message that isn't the next part. An incomplete line is then an error,
// unless a snapshot begins or a reader reconnected.
func (j *Joiner) abandonLine(m *Message) error {
	missing := j.open && m.Kind != SnapshotBegin && !(j.AllowReplays && m.Position.Compare(j.current.Position) <= 0)
	if missing {
		return fmt.Errorf("%s %s.%d: parts from byte %d of %d on are missing: a %s of %s comes instead", j.current.Kind, j.current.Position, j.current.Seq, len(j.buf),
			j.current.Total, m.Kind, m.Position)
	}
	j.open, j.skipping, j.buf = false, false, j.buf[:0]
	j.current = Message{}
	return nil
}

func (j *Joiner) part(m *Message) ([]byte, error) {
	stop := m.Offset + uint64(len(m.Value))
	if most := j.most(); m.Total > most || stop > m.Total || stop < m.Offset || len(m.Value) == 0 {
		return nil, fmt.Errorf("%s %s.%d: a part of bytes %d to %d of %d: want it within the whole, and that of at most %d bytes", m.Kind, m.Position, m.Seq,
			m.Offset, stop, m.Total, most)
	}
	if !j.same(m) {
		if err := j.abandonLine(m); err != nil {
			return nil, err
		}
		j.current = *m
		j.current.Key, j.current.Value = nil, nil
		j.open, j.skipping = true, m.Offset > 0
		if m.Offset > 0 && !j.AllowReplays {
			return nil, fmt.Errorf("%s %s.%d: its first %d bytes are missing", m.Kind, m.Position, m.Seq, m.Offset)
		}
	}
	if j.skipping {
		j.open = stop < m.Total
		return nil, nil
	}
	return j.join(m, stop)
}

func (j *Joiner) most() uint64 {
	return cmp.Or(j.MaxBytes, DefaultJoinBytes)
}

// same reports whether a part belongs to the same line as the last one.
func (j *Joiner) same(m *Message) bool {
	o := &j.current
	return o.Total != 0 && m.Kind == o.Kind && m.Position == o.Position && m.Seq == o.Seq && m.Total == o.Total
}

func (j *Joiner) join(m *Message, stop uint64) ([]byte, error) {
	switch have := uint64(len(j.buf)); {
	case m.Offset > have:
		return nil, fmt.Errorf("%s %s.%d: bytes %d to %d of %d are missing", m.Kind, m.Position, m.Seq, have, m.Offset, m.Total)
	case m.Offset < have:
		return j.repeatedPart(m, stop)
	}
	if cap(j.buf) == 0 {
		j.buf = make([]byte, 0, min(m.Total, joinStep))
	}
	j.buf = append(j.buf, m.Value...)
	if stop < m.Total {
		return nil, nil
	}
	j.open = false
	return j.buf, nil
}

// repeatedPart checks a part that came before. If the line was already complete, the parts after this one
// are joined again.
func (j *Joiner) repeatedPart(m *Message, stop uint64) ([]byte, error) {
	have := uint64(len(j.buf))
	if !j.AllowReplays || stop > have || !bytes.Equal(j.buf[m.Offset:stop], m.Value) {
		return nil, fmt.Errorf("%s %s.%d: bytes %d to %d of %d came twice, or others than before", m.Kind, m.Position, m.Seq, m.Offset, stop, m.Total)
	}
	if !j.open {
		j.open = stop < m.Total
		j.buf = j.buf[:stop]
		if !j.open {
			return nil, nil
		}
	}
	return nil, nil
}

// End reports the end of the messages. It returns an error if parts are missing.
func (j *Joiner) End() error {
	if j.open && !j.skipping {
		return fmt.Errorf("%s %s.%d: parts from byte %d of %d on are missing at the end", j.current.Kind, j.current.Position, j.current.Seq, len(j.buf), j.current.Total)
	}
	return nil
}
