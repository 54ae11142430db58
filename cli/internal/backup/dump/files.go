package dump

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/zankv/zankv/backupfmt"
)

// file is a ZANKV file with its facts file.
type file struct {
	header      backupfmt.Header
	info        backupfmt.File
	data, facts sum
}

// sum is the size of a file and the checksum of its content.
type sum struct {
	hash hash.Cloner
	size int64
}

func newSum() sum { return sum{hash: sha256.New().(hash.Cloner)} }

func (s *sum) Write(b []byte) (int, error) {
	s.size += int64(len(b))
	return s.hash.Write(b)
}

func (s *sum) text() string { return hex.EncodeToString(s.hash.Sum(nil)) }

// clone returns a copy that stays as it is while f grows.
func (f *file) clone() (file, error) {
	old := *f
	var errs [2]error
	old.data.hash, errs[0] = f.data.hash.Clone()
	old.facts.hash, errs[1] = f.facts.hash.Clone()
	return old, errors.Join(errs[:]...)
}

// file returns the file for a table's keys of one type. Only the partition whose turn it is may call
// it and change the file.
func (w *work) file(kind backupfmt.Type, table string) *file {
	h := backupfmt.Header{Namespace: w.state.Namespace, Table: table, Type: kind}
	f := w.files[h]
	if f == nil {
		name := backupfmt.Name{Type: h.Type, Date: w.state.Date, Namespace: h.Namespace, Table: h.Table}
		f = &file{header: h, data: newSum(), facts: newSum()}
		f.info.Name = name.String()
		f.info.Facts.Name = backupfmt.FactsName(f.info.Name)
		w.files[h] = f
	}
	return f
}

// restore gives a file the content that it had before.
func (w *work) restore(f *file, old file) error {
	*f = old
	if old.data.size == 0 {
		delete(w.files, old.header)
	}
	return errors.Join(w.cut(old.info.Name, old.data.size), w.cut(old.info.Facts.Name, old.facts.size))
}

func (w *work) cut(name string, size int64) error {
	path := filepath.Join(w.dir, name)
	if size > 0 {
		return os.Truncate(path, size)
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// tail appends to a file of the backup.
type tail struct {
	f   *os.File
	sum *sum
	// begun is the offset up to which the system was told to write to the disk. The sync at the
	// end waits only for the rest.
	begun int64
}

// writeback is the size from which on content is worth a request to the disk.
const writeback = 4 << 20

func (t *tail) Write(b []byte) (int, error) {
	n, err := t.f.Write(b)
	_, _ = t.sum.Write(b[:n]) // a hash returns no error
	if err != nil {
		return n, err
	}
	if size := t.sum.size - t.begun; size >= writeback {
		startWriteback(t.f, t.begun, size)
		t.begun = t.sum.size
	}
	return n, nil
}
