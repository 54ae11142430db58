package restore

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
)

// place is a place between two keys of a backup.
type place struct {
	File        int   `json:"file"` // number of the file in the backup
	Offset      int64 `json:"offset"`
	FactsOffset int64 `json:"facts_offset"`
}

func (p place) before(q place) bool {
	return p.File < q.File || p.File == q.File && p.Offset < q.Offset
}

// input reads a file of the backup.
type input struct {
	*backupdir.Input
	file   *backupdir.File
	header backupfmt.Header // with the table that the keys go to
	// Of the current key:
	at  place
	key []byte // as in the target
}

// open opens a file at a place, and connects to the target.
func (r *run) open(at place) (*input, error) {
	if err := r.connect(); err != nil {
		return nil, err
	}
	f := &r.Backup.Files[at.File]
	opened, err := r.Backup.Open(f)
	if err != nil {
		return nil, err
	}
	// The empty key must not be nil, which means a command without a key.
	in := &input{Input: opened, file: f, header: *opened.Header(), at: at, key: []byte{}}
	in.header.Table = cmp.Or(r.Table, in.header.Table)
	if at.Offset > 0 {
		if err := in.Continue(at.Offset, at.FactsOffset); err != nil {
			return nil, errors.Join(err, in.Close())
		}
	}
	return in, nil
}

// next returns a record, and the place before its key. With io.EOF, that is the beginning of the next file.
func (in *input) next() (*backupfmt.Record, place, error) {
	rec, err := in.Next()
	if entry := in.file.Entry; errors.Is(err, io.EOF) && entry != nil && in.Offset() != entry.Bytes {
		err = fmt.Errorf("%s has changed since it was checked: it ends after %d bytes, not %d",
			entry.Name, in.Offset(), entry.Bytes)
	}
	if err != nil {
		return nil, place{File: in.at.File + 1}, err
	}
	if rec.Begins {
		in.at.Offset, in.at.FactsOffset, in.key = rec.Offset, rec.FactsOffset, in.header.LogicalKey(in.key[:0], rec.Key)
	}
	return rec, in.at, nil
}
