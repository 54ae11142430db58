package convert

import (
	"context"
	"errors"
	"hash/maphash"
	"io"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
)

// IsOriginal reports whether a backup has files of the original tool with collections.
func IsOriginal(b *backupdir.Backup) (bool, error) {
	for i := range b.Files {
		if b.Files[i].Facts != "" {
			continue
		}
		in, err := b.Open(&b.Files[i])
		if err != nil {
			return false, err
		}
		kind := in.Header().Type
		if err := in.Close(); err != nil || kind != backupfmt.KV {
			return true, err
		}
	}
	return false, nil
}

// FromOriginal makes the new backup in a folder. The same files always give the same backup.
func FromOriginal(ctx context.Context, b *backupdir.Backup, dir string, say func(string)) (*backupdir.Backup, error) {
	m := backupfmt.Manifest{Tool: "original", Date: time.Unix(0, 0).UTC().Format(time.DateOnly)}
	for i := range b.Files {
		if name, ok := backupfmt.ParseName(b.Files[i].Name); ok {
			m.Date = name.Date
		}
	}
	maker := backupdir.NewMaker(dir, m)
	for i := range b.Files {
		if err := convertFile(ctx, b, &b.Files[i], maker, say); err != nil {
			return nil, errors.Join(err, maker.Abandon())
		}
	}
	manifest, err := maker.Finish()
	if err != nil {
		return nil, err
	}
	return backupdir.Open(manifest)
}

// file is a file that is being converted.
type file struct {
	*backupdir.Input
	maker *backupdir.Maker
	seed  maphash.Seed
	// scattered has the offsets of the records that aren't in the new backup yet, by the hash of
	// their key. It has only keys that are in several places.
	scattered map[uint64][]int64
}

func convertFile(ctx context.Context, b *backupdir.Backup, of *backupdir.File, maker *backupdir.Maker, say func(string)) error {
	in, err := b.Open(of)
	if err != nil {
		return err
	}
	defer in.Close()
	if in.Remark() != "" {
		say(in.Remark())
	}
	again, err := b.Open(of) // for the other places of a key
	if err != nil {
		return err
	}
	defer again.Close()
	maker.Manifest().Namespace = in.Header().Namespace
	f := &file{Input: again, maker: maker, seed: maphash.MakeSeed()}
	first := in.Offset()
	if in.Header().Type != backupfmt.KV && of.Facts == "" {
		if err := f.find(ctx, first); err != nil {
			return err
		}
	}
	return each(ctx, in, func(rec *backupfmt.Record) error {
		if at := f.scattered[maphash.Bytes(f.seed, rec.Key)]; at != nil {
			if !slices.Contains(at, rec.Offset) {
				return nil // it came with the key's first record
			}
			return f.gather(rec)
		}
		if rec.Begins {
			if err := maker.Key(in.Header().Table, in.Header().Type, rec.Key, &rec.Facts); err != nil {
				return err
			}
		}
		return f.add(rec)
	})
}

// each calls visit for all further records and pieces of records.
func each(ctx context.Context, in *backupdir.Input, visit func(*backupfmt.Record) error) error {
	for {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = errors.Join(visit(rec), ctx.Err())
		}
		if err != nil {
			return err
		}
	}
}

// find fills in scattered. It reads the file twice, so that it needs no offsets for the other keys.
func (f *file) find(ctx context.Context, first int64) error {
	seen := map[uint64]struct{}{}
	f.scattered = map[uint64][]int64{}
	err := each(ctx, f.Input, func(rec *backupfmt.Record) error {
		if !rec.Begins {
			return nil
		}
		h := maphash.Bytes(f.seed, rec.Key)
		if _, ok := seen[h]; ok {
			f.scattered[h] = []int64{}
		}
		seen[h] = struct{}{}
		return nil
	})
	if err != nil || len(f.scattered) == 0 {
		return err
	}
	if err := f.Continue(first, 0); err != nil {
		return err
	}
	return each(ctx, f.Input, func(rec *backupfmt.Record) error {
		h := maphash.Bytes(f.seed, rec.Key)
		if at, ok := f.scattered[h]; ok && (len(at) == 0 || at[len(at)-1] != rec.Offset) {
			f.scattered[h] = append(at, rec.Offset)
		}
		return nil
	})
}

// gather writes a key with the records from all its places.
func (f *file) gather(first *backupfmt.Record) error {
	h := maphash.Bytes(f.seed, first.Key)
	if err := f.maker.Key(f.Header().Table, f.Header().Type, first.Key, &first.Facts); err != nil {
		return err
	}
	others := []int64{} // records of another key with the same hash
	for _, offset := range f.scattered[h] {
		if err := f.Continue(offset, 0); err != nil {
			return err
		}
		for {
			rec, err := f.Next()
			if errors.Is(err, io.EOF) || err == nil && rec.Offset != offset {
				break
			}
			if err != nil {
				return err
			}
			if string(rec.Key) != string(first.Key) {
				others = append(others, offset)
				break
			}
			if err := f.add(rec); err != nil {
				return err
			}
		}
	}
	f.scattered[h] = others
	return nil
}

func (f *file) add(rec *backupfmt.Record) error {
	if f.Header().Type == backupfmt.KV {
		return f.maker.String(rec.Value)
	}
	return f.maker.Elements(rec.Elements)
}
