package convert

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// flushBytes is how much is collected before it is written.
const flushBytes = 256 << 10

// ToRDB writes a backup to a new file. The file appears when it is complete. Keys have no
// namespace.
func ToRDB(b *backupdir.Backup, path string) error {
	part := path + ".part"
	f, err := os.Create(part)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(f, flushBytes)
	out := rdb.NewFile(buffered)
	if b.Manifest != nil {
		for _, code := range b.Manifest.Libraries {
			out.Function(code)
		}
	}
	for i := range b.Files {
		if err == nil {
			err = add(out, b, &b.Files[i])
		}
	}
	if err == nil {
		err = out.Close()
	}
	if err == nil {
		err = errors.Join(buffered.Flush(), f.Sync())
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(part, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(part))
	}
	return nil
}

// add writes the keys of a file.
func add(out *rdb.File, b *backupdir.Backup, f *backupdir.File) error {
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
			items, expire := uint64(len(rec.Elements)), rec.FieldsExpire()
			if !rec.Ends {
				if items, expire, err = count(b, f, rec); err != nil {
					return err
				}
			}
			if expire {
				out.KeyFields(key, rec.Facts.ExpireAt, items)
			} else {
				out.Key(key, rec.Facts.ExpireAt, in.Header().Type.StoredWith(&rec.Facts), items)
			}
		}
		value(out, in.Header().Type, rec)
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
