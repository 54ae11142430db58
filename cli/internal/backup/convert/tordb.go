package convert

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// flushBytes is how much is collected before it is written.
const flushBytes = 256 << 10

// ToOptions say for which server ToRDB writes.
type ToOptions struct {
	Server rdb.Server
	// Skip leaves out what the server can't load, and lists it. Otherwise that is an error.
	Skip bool
	// Say gets lines for the operator.
	Say func(line string)
}

// ToRDB writes a backup with all its databases to a new file. The file appears when it is complete.
// Keys have no namespace.
func ToRDB(b *backupdir.Backup, path string, o ToOptions) error {
	all, err := b.Databases()
	if err != nil {
		return err
	}
	f, err := private.Create(path + ".part")
	if err != nil {
		return err
	}
	return durable.Replace(path, f, func(f *os.File) error { return writeRDB(f, all, o) })
}

func writeRDB(f *os.File, all []backupdir.Database, o ToOptions) error {
	buffered := bufio.NewWriterSize(f, flushBytes)
	out := rdb.NewFile(buffered).For(o.Server)
	w := &writing{out: out, server: o.Server, left: LeftOut{skip: o.Skip, say: o.Say}}
	for _, d := range all {
		if err := w.database(d); err != nil {
			return err
		}
	}
	if left := w.left.String(); left != "" {
		return failure.New(failure.Invalid,
			"repeat with another --data-dir, and with another --rdb-server, or --rdb-skip to leave these out",
			"no RDB file was written, because %s can't load %s", o.Server.Name, left)
	}
	if err := out.Close(); err != nil {
		return err
	}
	return buffered.Flush()
}

type writing struct {
	out       *rdb.File
	server    rdb.Server
	left      LeftOut
	libraries [][]byte // of database 0
}

// database writes a database. Redis has one set of libraries, which is that of database 0. Earlier
// releases stored libraries in other databases, too.
func (w *writing) database(d backupdir.Database) error {
	if err := d.CompareChecksums(); err != nil {
		return err
	}
	if d.Number == 0 && d.Manifest != nil {
		w.libraries = d.Manifest.Libraries
		for _, code := range w.libraries {
			w.out.Function(code)
		}
		for _, name := range library.SetOf(d.Manifest.Indexes).Names() {
			index, _ := library.IndexOf(name)
			w.left.Add(fmt.Sprintf("index %q", index), "the definition of an index")
		}
	}
	if d.Number > 0 {
		for _, code := range d.Manifest.Libraries {
			if !slices.ContainsFunc(w.libraries, func(shared []byte) bool { return bytes.Equal(shared, code) }) {
				head, _, _ := bytes.Cut(code, []byte{'\n'})
				w.left.Add(fmt.Sprintf("%q in database %d", head, d.Number), "a library of a single database")
			}
		}
	}
	for i := range d.Files {
		w.out.Select(d.Number)
		if err := w.add(d, &d.Files[i]); err != nil {
			return err
		}
	}
	return nil
}

// begin begins a key that isn't a stream. It returns false if the server can't load the key.
func (w *writing) begin(
	d backupdir.Database, f *backupdir.File, key []byte, t event.Type, rec *backupfmt.Record,
) (ok bool, err error) {
	items, expire := uint64(len(rec.Elements)), rec.FieldsExpire()
	if !rec.Ends {
		if items, expire, err = count(d.Backup, f, rec); err != nil {
			return false, err
		}
	}
	switch {
	case expire && !w.server.Fields:
		w.left.Add(KeyName(uint64(d.Number), key), rdb.WhatFields)
		return false, nil
	case t == event.TypeJSON && !w.server.JSON:
		w.left.Add(KeyName(uint64(d.Number), key), rdb.WhatJSON)
		return false, nil
	case expire:
		w.out.KeyFields(key, rec.Facts.ExpireAt, items)
	default:
		w.out.Key(key, rec.Facts.ExpireAt, t, items)
	}
	return true, nil
}

// add writes the keys of a file.
func (w *writing) add(b backupdir.Database, f *backupdir.File) error {
	out, written := w.out, true
	in, err := b.Open(f)
	if err != nil {
		return err
	}
	defer in.Close()
	if f.Facts == "" && in.Header().Type != backupfmt.KV {
		return fmt.Errorf("%s has no facts file, so a collection may be in several places: restore it, and back it up again", f.Name)
	}
	var key []byte
	var stream *rdb.StreamWriter
	for {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if rec.Begins {
			key = in.Header().LogicalKey(key[:0], rec.Key)
		}
		switch {
		case in.Header().Type == backupfmt.Stream:
			if stream, err = addStream(out, stream, key, rec); err != nil {
				return fmt.Errorf("%s: key %.60q: %w", f.Name, key, err)
			}
		case rec.Begins:
			if written, err = w.begin(b, f, key, in.Header().Type.StoredWith(&rec.Facts), rec); err != nil {
				return err
			}
		}
		if written {
			value(out, in.Header().Type, rec)
		}
		if out.Len() >= flushBytes {
			if err := out.Flush(); err != nil {
				return err
			}
		}
	}
}

// addStream writes a record of a stream. to is nil for the first one, and the result for the others.
func addStream(out *rdb.File, to *rdb.StreamWriter, key []byte, rec *backupfmt.Record) (_ *rdb.StreamWriter, err error) {
	state, rows := rec.StreamRows()
	if rec.Begins {
		if to, err = out.Stream(key, rec.Facts.ExpireAt, state); err != nil {
			return nil, err
		}
	}
	for _, row := range rows {
		if err := to.Row(row.Name, row.Value); err != nil {
			return nil, err
		}
	}
	if rec.Ends {
		err = to.End()
	}
	return to, err
}

func value(out *rdb.File, t backupfmt.Type, rec *backupfmt.Record) {
	if t == backupfmt.KV {
		out.Value(t.StoredWith(&rec.Facts), rec.Value)
	}
	if t == backupfmt.Stream {
		return
	}
	for i := range rec.Elements {
		e := &rec.Elements[i]
		out.Item(t.Stored(), e.Name, e.Value, e.Score)
	}
}

// count returns the number of elements of a collection that has several records or pieces, and whether it has
// fields that expire. An RDB file has both before the elements, so they are read twice.
func count(b *backupdir.Backup, f *backupdir.File, first *backupfmt.Record) (n uint64, expire bool, err error) {
	in, err := b.Open(f)
	if err != nil {
		return 0, false, err
	}
	defer in.Close()
	if err := in.Continue(first.Offset, first.FactsOffset); err != nil {
		return 0, false, err
	}
	for {
		rec, err := in.Next()
		if err != nil {
			return 0, false, err
		}
		n, expire = n+uint64(len(rec.Elements)), expire || rec.FieldsExpire()
		if rec.Ends {
			return n, expire, nil
		}
	}
}
