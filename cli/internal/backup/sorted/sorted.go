// Package sorted sorts records by key on disk, and reads ranges of them.
//
// A Writer takes records in any order. It sorts them in memory, a run at a time, and merges the runs
// at the end. The resulting File keeps one key in every block in memory. It lives in a temporary
// folder, and nothing is synced.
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
)

const (
	// runBytes is the size at which a run is sorted and written.
	runBytes = 64 << 20
	// blockBytes is the distance between two keys that a File keeps in memory.
	blockBytes = 64 << 10
	// perRecord is the memory of a record besides its bytes.
	perRecord = 64
	// maxLength bounds a key or value that is read back.
	maxLength = 1 << 30
)

type record struct{ key, value []byte }

// Writer collects records.
type Writer struct {
	dir  string
	most int // runBytes
	runs []string
	now  []record
	size int
}

// NewWriter returns a Writer that works in a folder.
func NewWriter(dir string) *Writer { return &Writer{dir: dir, most: runBytes} }

// Add adds a record. It copies both slices.
func (w *Writer) Add(key, value []byte) error {
	w.now = append(w.now, record{bytes.Clone(key), bytes.Clone(value)})
	if w.size += len(key) + len(value) + perRecord; w.size < w.most {
		return nil
	}
	return w.flush()
}

func (w *Writer) flush() error {
	slices.SortStableFunc(w.now, func(a, b record) int { return bytes.Compare(a.key, b.key) })
	path := filepath.Join(w.dir, fmt.Sprintf("run-%d", len(w.runs)))
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	out := bufio.NewWriterSize(f, 1<<20)
	for i := range w.now {
		if _, err := out.Write(appendRecord(nil, &w.now[i])); err != nil {
			return err
		}
	}
	w.runs, w.now, w.size = append(w.runs, path), nil, 0
	return out.Flush()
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
	r.value, err = readBytes(in)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return r, err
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

// run is a sorted run that is being merged.
type run struct {
	file *os.File
	in   *bufio.Reader
	next record
	age  int
}

type runs []*run

func (r runs) Len() int      { return len(r) }
func (r runs) Swap(i, j int) { r[i], r[j] = r[j], r[i] }
func (r runs) Less(i, j int) bool {
	c := bytes.Compare(r[i].next.key, r[j].next.key)
	return c < 0 || c == 0 && r[i].age < r[j].age
}
func (r *runs) Push(x any) { *r = append(*r, x.(*run)) }
func (r *runs) Pop() any {
	last := (*r)[len(*r)-1]
	*r = (*r)[:len(*r)-1]
	return last
}

// Finish sorts all records. Of several records with one key, merge makes one, in the order in which
// they were added. The Writer must not be used afterwards.
func (w *Writer) Finish(merge func(older, newer []byte) []byte) (*File, error) {
	if err := w.flush(); err != nil {
		return nil, err
	}
	var all runs
	defer func() {
		for _, r := range all {
			r.file.Close()
		}
	}()
	for age, path := range w.runs {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		one := &run{file: f, in: bufio.NewReaderSize(f, 256<<10), age: age}
		all = append(all, one)
		if one.next, err = readRecord(one.in); errors.Is(err, io.EOF) {
			f.Close()
			all = all[:len(all)-1]
		} else if err != nil {
			return nil, err
		}
	}
	heap.Init(&all)
	return w.merge(&all, merge)
}

func (w *Writer) merge(all *runs, merge func(older, newer []byte) []byte) (*File, error) {
	f, err := os.Create(filepath.Join(w.dir, "sorted"))
	if err != nil {
		return nil, err
	}
	out := &File{file: f}
	buffer := bufio.NewWriterSize(f, 1<<20)
	var last *record
	put := func() error {
		if last == nil {
			return nil
		}
		return out.put(buffer, last)
	}
	for len(*all) > 0 {
		r := (*all)[0]
		next := r.next
		if r.next, err = readRecord(r.in); errors.Is(err, io.EOF) {
			r.file.Close()
			os.Remove(r.file.Name()) // only to free the space
			heap.Pop(all)
		} else if err != nil {
			return nil, errors.Join(err, f.Close())
		} else {
			heap.Fix(all, 0)
		}
		if last != nil && bytes.Equal(last.key, next.key) {
			last.value = merge(last.value, next.value)
			continue
		}
		if err := put(); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		last = &next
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
		f.blocks = append(f.blocks, block{r.key, f.size})
	}
	n, err := out.Write(appendRecord(nil, r))
	f.size += int64(n)
	f.count++
	return err
}

// Count returns the number of records.
func (f *File) Count() int64 { return f.count }

// Range calls visit with the records of the keys in [from, to), in order, until it returns false. A
// nil to is above all keys.
func (f *File) Range(from, to []byte, visit func(key, value []byte) (bool, error)) error {
	i := sort.Search(len(f.blocks), func(i int) bool { return bytes.Compare(f.blocks[i].key, from) > 0 })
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
