package convert

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// FromRDB turns an RDB file into a backup in a folder, which it creates anew. The keys belong to a
// namespace. The same file always gives the same backup. Memory is needed for the largest key.
func FromRDB(path, dir, namespace string) error {
	data, unmap, err := mapFile(path)
	if err != nil {
		return err
	}
	defer unmap()
	r := &reading{maker: backupdir.NewMaker(dir, backupfmt.Manifest{Tool: "rdb", Namespace: namespace, Date: time.Unix(0, 0).UTC().Format(time.DateOnly)})}
	err = rdb.Each(data, limits.MaxEvent, r.key, func(code []byte) {
		m := r.maker.Manifest()
		m.Libraries = append(m.Libraries, bytes.Clone(code))
	})
	if bad, ok := errors.AsType[*rdb.FileError](err); ok {
		err = failure.New(failure.Invalid, "", "%w", &backupfmt.Error{File: path, Offset: bad.Offset, Err: bad.Err})
	}
	if err != nil {
		return errors.Join(err, r.maker.Abandon())
	}
	_, err = r.maker.Finish()
	return err
}

// mapFile makes a file's content readable as memory, which the system can take back at any time.
func mapFile(path string) (data []byte, unmap func(), err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return nil, func() {}, err
	}
	if data, err = unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, func() { _ = unix.Munmap(data) }, nil
}

type reading struct {
	maker    *backupdir.Maker
	elements []backupfmt.Element
}

// key adds a key.
func (r *reading) key(k *rdb.Key) error {
	if k.Database != 0 {
		return failure.New(failure.Invalid, "move its keys to database 0 first", "the RDB file has keys in database %d, and a namespace is only one", k.Database)
	}
	t, ok := backupfmt.TypeOf(k.Type)
	if !ok {
		return fmt.Errorf("key %.60q has type %s", k.Name, k.Type)
	}
	return r.add(t, k)
}

func (r *reading) add(t backupfmt.Type, k *rdb.Key) error {
	if err := r.maker.Key("", t, k.Name, &backupfmt.Facts{ExpireAt: k.ExpireAt, JSON: k.Type == event.TypeJSON}); err != nil {
		return err
	}
	if k.Type.OneValue() {
		return r.maker.String(k.String)
	}
	r.elements = r.elements[:0]
	if k.Type == event.TypeStream {
		state, rows, ok := k.Stream.Rows()
		if !ok {
			return fmt.Errorf("stream %.60q has two groups or consumers of one name", k.Name)
		}
		r.elements = append(r.elements, backupfmt.Element{Value: state})
		for _, row := range rows {
			r.elements = append(r.elements, backupfmt.Element{Name: row.Sub, Value: row.Value})
		}
	}
	for i := range k.Items {
		r.elements = append(r.elements, backupfmt.Element{Name: k.Items[i].Name, Value: k.Items[i].Value, Score: k.Items[i].Score})
	}
	return r.maker.Elements(r.elements)
}
