package backupdir

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"os"
	"path/filepath"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/private"
)

const (
	// A record of a collection ends with the element that reaches one of these.
	recordBytes    = 256 << 10
	recordElements = 4096
	// bufferBytes is the buffer of each file.
	bufferBytes = 32 << 10
)

// Maker writes a backup, one key after the other. It is for backups that are made of other files
// and can be made again: nothing is synced but the manifest. After an error, the backup is of no
// use.
type Maker struct {
	dir      string
	manifest backupfmt.Manifest
	files    map[backupfmt.Header]*pair
	order    []*pair
	// The key that was begun last.
	kind backupfmt.Type
	key  []byte
	read uint64 // its elements so far
	to   *pair
	buf  []byte
}

// pair is a ZANKV file with its facts file.
type pair struct {
	info        backupfmt.File
	data, facts *output
}

type output struct {
	f    *os.File
	w    *bufio.Writer
	hash hash.Hash
	size int64
}

// NewMaker returns a Maker for a folder, which Key creates. m describes the backup, without its
// files.
func NewMaker(dir string, m backupfmt.Manifest) *Maker {
	m.Files = []backupfmt.File{}
	return &Maker{dir: dir, manifest: m, files: map[backupfmt.Header]*pair{}}
}

func create(path string) (*output, error) {
	f, err := private.Create(path)
	if err != nil {
		return nil, err
	}
	o := &output{f: f, hash: sha256.New()}
	o.w = bufio.NewWriterSize(io.MultiWriter(f, o.hash), bufferBytes)
	return o, nil
}

func (o *output) write(b []byte) error {
	o.size += int64(len(b))
	_, err := o.w.Write(b)
	return err
}

// Key begins a key. name is the key's name in its record: without the table, if there is one.
func (m *Maker) Key(table string, t backupfmt.Type, name []byte, f *backupfmt.Facts) (err error) {
	h := backupfmt.Header{Namespace: m.manifest.Namespace, Table: table, Type: t}
	if m.to = m.files[h]; m.to == nil {
		if m.to, err = m.begin(&h); err != nil {
			return err
		}
	}
	m.kind, m.key, m.read = t, append(m.key[:0], name...), 0
	m.to.info.Keys++
	m.buf = backupfmt.AppendFacts(m.buf[:0], name, f)
	return m.to.facts.write(m.buf)
}

func (m *Maker) begin(h *backupfmt.Header) (*pair, error) {
	if err := private.MkdirAll(m.dir); err != nil {
		return nil, err
	}
	name := backupfmt.Name{Type: h.Type, Date: m.manifest.Date, Namespace: h.Namespace, Table: h.Table}
	p := &pair{}
	p.info.Name = name.String()
	p.info.Facts.Name = backupfmt.FactsName(p.info.Name)
	var err error
	if p.data, err = create(filepath.Join(m.dir, p.info.Name)); err != nil {
		return nil, err
	}
	if p.facts, err = create(filepath.Join(m.dir, p.info.Facts.Name)); err != nil {
		return nil, errors.Join(err, p.data.f.Close())
	}
	m.files[*h] = p
	m.order = append(m.order, p)
	return p, errors.Join(p.data.write(backupfmt.AppendHeader(nil, h)), p.facts.write(backupfmt.AppendFactsHeader(nil, h)))
}

// String writes the value of a string.
func (m *Maker) String(value []byte) error {
	if err := m.to.data.write(backupfmt.AppendStringHead(m.buf[:0], m.key, uint32(len(value)))); err != nil {
		return err
	}
	return m.to.data.write(value)
}

// Elements writes elements of a collection. It may be called several times for a key.
func (m *Maker) Elements(all []backupfmt.Element) error {
	if m.kind == backupfmt.Hash {
		if m.buf = backupfmt.AppendFieldFacts(m.buf[:0], m.read, all); len(m.buf) > 0 {
			m.manifest.FieldExpiries = true
		}
		if err := m.to.facts.write(m.buf); err != nil {
			return err
		}
		m.read += uint64(len(all))
	}
	from, size := 0, 0
	for i := range all {
		size += len(all[i].Name) + len(all[i].Value)
		if size < recordBytes && i+1-from < recordElements && i+1 < len(all) {
			continue
		}
		m.buf = backupfmt.AppendElements(m.buf[:0], m.kind, m.key, all[from:i+1])
		if err := m.to.data.write(m.buf); err != nil {
			return err
		}
		from, size = i+1, 0
	}
	return nil
}

// Manifest returns the manifest, which may be changed before Finish.
func (m *Maker) Manifest() *backupfmt.Manifest { return &m.manifest }

// Finish writes the manifest and returns its path.
func (m *Maker) Finish() (manifest string, err error) {
	for _, p := range m.order {
		if err := errors.Join(p.data.w.Flush(), p.facts.w.Flush()); err != nil {
			return "", errors.Join(err, m.Abandon())
		}
		p.info.Bytes, p.info.SHA256 = p.data.size, hex.EncodeToString(p.data.hash.Sum(nil))
		p.info.Facts.Bytes, p.info.Facts.SHA256 = p.facts.size, hex.EncodeToString(p.facts.hash.Sum(nil))
		m.manifest.Files = append(m.manifest.Files, p.info)
	}
	if err := errors.Join(private.MkdirAll(m.dir), m.Abandon()); err != nil {
		return "", err
	}
	data, err := m.manifest.Encode()
	if err != nil {
		return "", err
	}
	manifest = filepath.Join(m.dir, backupfmt.FileName("all", m.manifest.Date, m.manifest.Namespace, "", manifestEnd))
	return manifest, Write(manifest, data)
}

// Abandon closes the files.
func (m *Maker) Abandon() error {
	var errs []error
	for _, p := range m.order {
		errs = append(errs, p.data.f.Close(), p.facts.f.Close())
	}
	m.order = nil
	return errors.Join(errs...)
}
