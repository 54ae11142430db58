// Package sorted spills records to disk that don't fit into memory, and reads them back by key.
//
// A Writer takes records in any order. It sorts them in memory, a run at a time. Each reads the
// records of one key from the runs as they are, and All merges them. Finish merges them into one
// File, for ranges of keys. A run or a File keeps one key of every block in memory. The files are
// temporary, and nothing is synced.
package sorted

import (
	"bufio"
	"bytes"
	"container/heap"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/zankv/zankv/cdc/base/private"
)

const (
	// runBytes is the size at which a run is sorted and written.
	runBytes = 64 << 20
	// blockBytes is the distance between two keys that a File keeps in memory.
	blockBytes = 64 << 10
	// leastBuffer is the smallest buffer of a run that is being merged.
	leastBuffer = 4 << 10
	// perRecord is the memory of a record besides its bytes.
	perRecord = 64
	// maxLength bounds a key or value that is read back.
	maxLength = 1 << 30
)

type record struct{ key, value []byte }

// held is a record in memory: its bounds in Writer.keys and Writer.values, and the number of records
// before it.
type held struct{ key, keyEnd, value, valueEnd, age int }

// Writer collects records.
type Writer struct {
	dir  string
	most int // runBytes
	runs []*File
	now  []held
	size int
	// The keys lie apart from the values, so that they stay in the CPU's cache while they are sorted.
	keys, values []byte
}

// NewWriter returns a Writer that works in a folder, which it creates when it needs it. End the Writer
// with Finish or Remove.
func NewWriter(dir string) *Writer { return &Writer{dir: dir, most: runBytes} }

// NewSmallWriter is NewWriter with half the memory.
func NewSmallWriter(dir string) *Writer { return &Writer{dir: dir, most: runBytes / 2} }

// NewWriterOf is NewWriter with about so many bytes of memory.
func NewWriterOf(dir string, memory int) *Writer { return &Writer{dir: dir, most: memory} }

// Add adds a record. It copies both slices.
func (w *Writer) Add(key, value []byte) error {
	k, v := len(w.keys), len(w.values)
	if v+len(value) > cap(w.values) && v > blockBytes {
		w.values = slices.Grow(w.values, w.most-w.size+len(value)) // append would copy a run five times
	}
	w.keys, w.values = append(w.keys, key...), append(w.values, value...)
	w.now = append(w.now, held{k, len(w.keys), v, len(w.values), len(w.now)})
	if w.size += len(key) + len(value) + perRecord; w.size < w.most {
		return nil
	}
	return w.flush()
}

// flush writes the records in memory as a run.
func (w *Writer) flush() error {
	if len(w.now) == 0 {
		return nil
	}
	slices.SortFunc(w.now, func(a, b held) int {
		if c := bytes.Compare(w.keys[a.key:a.keyEnd], w.keys[b.key:b.keyEnd]); c != 0 {
			return c
		}
		return a.age - b.age
	})
	f, err := w.create(fmt.Sprintf("run-%d", len(w.runs)))
	if err != nil {
		return err
	}
	w.runs = append(w.runs, f)
	out := bufio.NewWriterSize(f.file, 1<<20)
	for _, h := range w.now {
		if err := f.put(out, &record{w.keys[h.key:h.keyEnd], w.values[h.value:h.valueEnd]}); err != nil {
			return err
		}
	}
	w.now, w.keys, w.values, w.size = w.now[:0], w.keys[:0], w.values[:0], 0
	return out.Flush()
}

func (w *Writer) create(name string) (*File, error) {
	if err := private.MkdirAll(w.dir); err != nil {
		return nil, err
	}
	f, err := private.Create(filepath.Join(w.dir, name))
	return &File{file: f}, err
}

// Each calls visit with the values of a key, in the order in which they were added. Unlike Finish, it
// needs no space for a second copy.
func (w *Writer) Each(key []byte, visit func(value []byte) error) error {
	if err := w.flush(); err != nil {
		return err
	}
	w.now, w.keys, w.values = nil, nil, nil
	next := append(bytes.Clone(key), 0)
	for _, f := range w.runs {
		if err := f.Range(key, next, func(_, value []byte) (bool, error) { return true, visit(value) }); err != nil {
			return err
		}
	}
	return nil
}

// Remove drops all records and removes their files.
func (w *Writer) Remove() (err error) {
	for _, f := range w.runs {
		err = errors.Join(err, f.Close(), os.Remove(f.file.Name()))
	}
	*w = Writer{dir: w.dir, most: w.most}
	return err
}

// A record is the length of its key, the key, the length of its value, and the value. Lengths are
// uvarints.
func appendRecord(dst []byte, r *record) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(r.key))), r.key...)
	return append(binary.AppendUvarint(dst, uint64(len(r.value))), r.value...)
}

func readRecord(in *bufio.Reader) (r record, err error) {
	if r.key, err = readBytes(in); err != nil {
		return r, err
	}
	r.value, err = readValue(in)
	return r, err
}

func readValue(in *bufio.Reader) ([]byte, error) {
	value, err := readBytes(in)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return value, err
}

func readBytes(in *bufio.Reader) ([]byte, error) {
	n, err := binary.ReadUvarint(in)
	if err != nil {
		return nil, err
	}
	if n > maxLength {
		return nil, fmt.Errorf("sorted: a length of %d", n)
	}
	b := make([]byte, n)
	_, err = io.ReadFull(in, b)
	return b, err
}

// run is a sorted run that is being merged. The value of its next key is still unread, because a large
// one in each run would add up.
type run struct {
	in   *bufio.Reader
	next []byte
	age  int
}

type runs []*run

func (r runs) Len() int      { return len(r) }
func (r runs) Swap(i, j int) { r[i], r[j] = r[j], r[i] }
func (r runs) Less(i, j int) bool {
	c := bytes.Compare(r[i].next, r[j].next)
	return c < 0 || c == 0 && r[i].age < r[j].age
}
func (r *runs) Push(x any) { *r = append(*r, x.(*run)) }
func (r *runs) Pop() any {
	last := (*r)[len(*r)-1]
	*r = (*r)[:len(*r)-1]
	return last
}

// All visits all records by key, and those of one key in the order in which they were added. visit may keep the
// slices. The Writer is empty afterwards.
func (w *Writer) All(visit func(key, value []byte) error) (err error) {
	defer func() { err = errors.Join(err, w.Remove()) }()
	if err := w.flush(); err != nil {
		return err
	}
	w.now, w.keys, w.values = nil, nil, nil
	all, buffer := make(runs, len(w.runs)), min(max(w.most/max(len(w.runs), 1), leastBuffer), blockBytes)
	for age, f := range w.runs {
		all[age] = &run{in: bufio.NewReaderSize(io.NewSectionReader(f.file, 0, f.size), buffer), age: age}
		if all[age].next, err = readBytes(all[age].in); err != nil {
			return err
		}
	}
	for heap.Init(&all); len(all) > 0; {
		r := all[0]
		value, err := readValue(r.in)
		if err == nil {
			err = visit(r.next, value)
		}
		if err != nil {
			return err
		}
		if r.next, err = readBytes(r.in); errors.Is(err, io.EOF) {
			_ = w.runs[r.age].file.Truncate(0) // only to free the space
			heap.Pop(&all)
		} else if err != nil {
			return err
		} else {
			heap.Fix(&all, 0)
		}
	}
	return nil
}

// Finish sorts all records. Of several records with one key, merge makes one, in the order in which
// they were added. The Writer must not be used afterwards.
func (w *Writer) Finish(merge func(older, newer []byte) []byte) (*File, error) {
	out, err := w.create("sorted")
	if err != nil {
		return nil, errors.Join(err, w.Remove())
	}
	buffer := bufio.NewWriterSize(out.file, 1<<20)
	var last *record
	put := func() error {
		if last == nil {
			return nil
		}
		return out.put(buffer, last)
	}
	err = w.All(func(key, value []byte) error {
		if last != nil && bytes.Equal(last.key, key) {
			last.value = merge(last.value, value)
			return nil
		}
		err := put()
		last = &record{key, value}
		return err
	})
	if err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return out, errors.Join(put(), buffer.Flush())
}

// File has the sorted records. Several goroutines may read it.
type File struct {
	file   *os.File
	size   int64
	blocks []block
	count  int64
}

// block is the place of a record.
type block struct {
	key    []byte
	offset int64
}

func (f *File) put(out *bufio.Writer, r *record) error {
	if n := len(f.blocks); n == 0 || f.size-f.blocks[n-1].offset >= blockBytes {
		f.blocks = append(f.blocks, block{bytes.Clone(r.key), f.size})
	}
	n, err := out.Write(appendRecord(out.AvailableBuffer(), r))
	f.size += int64(n)
	f.count++
	return err
}

// Count returns the number of records.
func (f *File) Count() int64 { return f.count }

// Range calls visit with the records of the keys in [from, to), in order, until it returns false. A
// nil to is above all keys.
func (f *File) Range(from, to []byte, visit func(key, value []byte) (bool, error)) error {
	// In a run, the records of a key may begin before the first block that has this key.
	i := sort.Search(len(f.blocks), func(i int) bool { return bytes.Compare(f.blocks[i].key, from) >= 0 })
	if len(f.blocks) == 0 {
		return nil
	}
	at := f.blocks[max(i-1, 0)].offset
	in := bufio.NewReaderSize(io.NewSectionReader(f.file, at, f.size-at), blockBytes)
	for {
		r, err := readRecord(in)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if bytes.Compare(r.key, from) < 0 {
			continue
		}
		if to != nil && bytes.Compare(r.key, to) >= 0 {
			return nil
		}
		if more, err := visit(r.key, r.value); err != nil || !more {
			return err
		}
	}
}

// Close closes the file.
func (f *File) Close() error { return f.file.Close() }
