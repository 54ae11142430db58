package psync

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// flushBytes is how much is collected before it is written.
const flushBytes = 256 << 10

// writer writes the rows of snapshots to an RDB file. Rows of one key follow each other.
type writer struct {
	file      *os.File
	out       *rdb.File
	room      func() bool
	server    rdb.Server
	libraries [][]byte // of database 0

	// The current key:
	key    []byte
	kind   event.Type // TypeNone: there is none
	at     int64      // where its number of items is
	items  uint64
	stream *rdb.StreamWriter
	// written is how much of a bitmap's length came.
	written, length uint64
}

// database begins a partition of a database. Redis has one set of libraries, which is that of database 0.
// Earlier releases stored libraries in other databases, too.
func (w *writer) database(number int, libraries [][]byte) error {
	w.out.Select(number)
	for _, code := range libraries {
		if number == 0 {
			w.libraries = append(w.libraries, code)
			w.out.Function(code)
		} else if !slices.ContainsFunc(w.libraries, func(shared []byte) bool { return bytes.Equal(shared, code) }) {
			head, _, _ := bytes.Cut(code, []byte{'\n'})
			const text = "only this database has the library %.60q; load it again with FUNCTION LOAD REPLACE"
			return refusal(fmt.Sprintf(text, head))
		}
	}
	return nil
}

func (w *writer) row(m *event.Mutation) error {
	if err := takes(w.server, m); err != nil {
		return err
	}
	if w.kind == event.TypeNone || !bytes.Equal(w.key, m.Key) {
		if err := w.end(); err != nil {
			return err
		}
		if err := w.begin(m); err != nil {
			return fmt.Errorf("key %.60q: %w", m.Key, err)
		}
	}
	for i := range m.Elements {
		if err := w.element(&m.Elements[i]); err != nil {
			return fmt.Errorf("key %.60q: %w", m.Key, err)
		}
		if w.out.Len() >= flushBytes {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	if w.out.Len() >= flushBytes {
		return w.flush()
	}
	return nil
}

func (w *writer) flush() error {
	if !w.room() {
		return errFull
	}
	return w.out.Flush()
}

func (w *writer) begin(m *event.Mutation) (err error) {
	w.key, w.kind, w.items = append(w.key[:0], m.Key...), m.Type, 0
	switch m.Type {
	case event.TypeString, event.TypeJSON:
		w.out.Key(m.Key, m.ExpireAt, m.Type, 1)
		w.out.Value(m.Type, m.Value)
	case event.TypeBitmap:
		w.written, w.length = 0, m.Count
		w.out.Bytes(m.Key, m.ExpireAt, m.Count)
	case event.TypeStream:
		w.stream, err = w.out.Stream(m.Key, m.ExpireAt, m.Value)
	case event.TypeHash, event.TypeList, event.TypeSet, event.TypeZSet:
		w.at = w.out.Open(m.Key, m.ExpireAt, m.Type, m.Type == event.TypeHash && len(m.Value) > 0 && w.server.Fields)
	default:
		err = fmt.Errorf("type %s has no form in RDB files", m.Type)
	}
	return err
}

func (w *writer) element(e *event.Element) error {
	w.items++
	switch w.kind {
	case event.TypeStream:
		return w.stream.Row(e.Sub, e.Value)
	case event.TypeBitmap:
		at := uint64(binary.BigEndian.Uint32(e.Sub)) * event.SegmentBytes
		if at < w.written || at+uint64(len(e.Value)) > w.length {
			return fmt.Errorf("segment %x doesn't fit into a bitmap of %d bytes", e.Sub, w.length)
		}
		if err := w.pad(at); err != nil {
			return err
		}
		w.out.Raw(e.Value)
		w.written += uint64(len(e.Value))
	case event.TypeList:
		w.out.String(e.Value)
	default:
		w.out.Item(w.kind, e.Sub, e.Value, e.Score)
	}
	return nil
}

var zeros [64 << 10]byte

func (w *writer) pad(to uint64) error {
	for w.written < to {
		n := min(to-w.written, uint64(len(zeros)))
		w.out.Raw(zeros[:n])
		if w.written += n; w.out.Len() >= flushBytes {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// end completes the current key.
func (w *writer) end() error {
	kind := w.kind
	w.kind = event.TypeNone
	switch kind {
	case event.TypeBitmap:
		return w.pad(w.length)
	case event.TypeStream:
		return w.stream.End()
	case event.TypeHash, event.TypeList, event.TypeSet, event.TypeZSet:
		if w.items >= 1<<32 {
			return fmt.Errorf("key %.60q has %d elements, which is too many for an RDB file", w.key, w.items)
		}
		if late := w.out.Count(w.at, uint32(w.items)); late != nil {
			_, err := w.file.WriteAt(late, w.at)
			return err
		}
	}
	return nil
}
