package convert

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// FromOptions say what FromRDB takes from a file.
type FromOptions struct {
	// Namespace is the one that the keys belong to.
	Namespace string
	// Databases are the numbers of the wanted databases; nil means all.
	Databases []int
	// Skip leaves out what ZanKV can't store, and lists it. Otherwise that is an error.
	Skip bool
	// Say gets lines for the operator.
	Say func(line string)
}

// FromRDB turns an RDB file into a backup with its databases, in a folder that it creates anew. The
// same file always gives the same backup. Memory is needed for the largest key.
func FromRDB(path, dir string, o FromOptions) error {
	data, unmap, err := MapFile(path)
	if err != nil {
		return err
	}
	defer unmap()
	r := &reading{FromOptions: o, dir: dir, left: LeftOut{skip: o.Skip, say: o.Say}}
	home := r.maker(0).Manifest()
	err = rdb.Each(data, limits.MaxEvent, r.key, func(code []byte) {
		home.Libraries = append(home.Libraries, bytes.Clone(code))
	})
	if bad, ok := errors.AsType[*rdb.FileError](err); ok {
		err = failure.New(failure.Invalid, "", "%w", &backupfmt.Error{File: path, Offset: bad.Offset, Err: bad.Err})
	}
	if left := r.left.String(); err == nil && left != "" {
		err = failure.New(failure.Invalid, "nothing was written; --rdb-skip restores the rest and lists these",
			"%s has data that ZanKV can't store: %s", path, left)
	}
	if err == nil {
		err = r.finish()
	}
	for _, m := range r.makers {
		if m != nil {
			err = errors.Join(err, m.Abandon())
		}
	}
	return err
}

// MapFile makes a file's content readable as memory, which the system can take back at any time.
func MapFile(path string) (data []byte, unmap func(), err error) {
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
	FromOptions
	dir      string
	makers   [database.Count]*backupdir.Maker
	left     LeftOut
	elements []backupfmt.Element
}

// maker returns the Maker of a database.
func (r *reading) maker(number int) *backupdir.Maker {
	if r.makers[number] == nil {
		dir := r.dir
		if number > 0 {
			dir = filepath.Join(dir, backupdir.DatabasesFolder)
		}
		r.makers[number] = backupdir.NewMaker(dir, backupfmt.Manifest{
			Tool: "rdb", Namespace: database.Name(r.Namespace, number),
			Date: time.Unix(0, 0).UTC().Format(time.DateOnly),
		})
	}
	return r.makers[number]
}

// finish writes the manifests. That of database 0 names the others, so it comes last.
func (r *reading) finish() error {
	home := r.makers[0].Manifest()
	home.Databases = []backupfmt.Database{}
	for number, m := range r.makers {
		if m == nil || number == 0 {
			continue
		}
		manifest, err := m.Finish()
		if err != nil {
			return err
		}
		home.Databases = append(home.Databases, backupfmt.Database{Number: number, Manifest: filepath.Base(manifest)})
	}
	_, err := r.makers[0].Finish()
	return err
}

// key adds a key.
func (r *reading) key(k *rdb.Key) error {
	switch {
	case k.Keyless:
		r.left.Add("no key", k.Foreign)
		return nil
	case r.Databases != nil && !slices.Contains(r.Databases, int(k.Database)):
		return nil
	case k.Database >= database.Count:
		r.left.Add(KeyName(k.Database, k.Name), fmt.Sprintf("a database above %d", database.Count-1))
		return nil
	case k.Foreign != "":
		r.left.Add(KeyName(k.Database, k.Name), k.Foreign)
		return nil
	case k.Stream != nil && k.Stream.Producers > 0:
		r.Say(KeyName(k.Database, k.Name) + ": the stream's entries are kept, but not the message ids of XADD IDMP")
	}
	t, ok := backupfmt.TypeOf(k.Type)
	if !ok {
		return fmt.Errorf("key %.60q has type %s", k.Name, k.Type)
	}
	return r.add(r.maker(int(k.Database)), t, k)
}

func (r *reading) add(to *backupdir.Maker, t backupfmt.Type, k *rdb.Key) error {
	if err := to.Key("", t, k.Name, &backupfmt.Facts{ExpireAt: k.ExpireAt, JSON: k.Type == event.TypeJSON}); err != nil {
		return err
	}
	if k.Type.OneValue() {
		return to.String(k.String)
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
	return to.Elements(r.elements)
}
