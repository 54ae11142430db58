package backupdir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Backup is a set of ZANKV files that belong together.
type Backup struct {
	Dir string
	// Manifest is nil if the files have none.
	Manifest *backupfmt.Manifest
	Files    []File
	single   bool // only one file of the manifest was named
}

// File is a ZANKV file of a backup.
type File struct {
	Name string
	// Entry is the file's entry in the manifest, or nil.
	Entry *backupfmt.File
	// Facts is the name of its facts file, or "".
	Facts string
}

// Open finds the backup that a path names: a folder with one backup, a manifest, or a single ZANKV
// file. It reads no ZANKV file.
func Open(path string) (*Backup, error) {
	isFolder, err := IsFolder(path)
	if err != nil {
		return nil, err
	}
	if isFolder {
		return openFolder(path)
	}
	dir, name := Split(path)
	if strings.HasSuffix(name, manifestEnd) {
		return openManifest(dir, name)
	}
	return openFile(dir, name)
}

// IsFolder reports whether a path or s3:// URI names a folder, and not a file. It returns an error
// if there is neither.
func IsFolder(path string) (bool, error) {
	if s3.Is(path) {
		_, name := Split(path)
		return !strings.HasSuffix(name, manifestEnd) && !strings.HasSuffix(name, dataEnd), nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return false, failure.New(failure.NotFound, "", "%w", err)
	}
	return info.IsDir(), nil
}

const (
	manifestEnd = ".json"
	dataEnd     = ".db"
	workEnd     = ".partial"
)

// names returns the names in a folder with an ending. Manifests and work folders also have the
// four parts of a ZANKV file's name.
func names(dir, end string) (found []string, err error) {
	all, err := list(dir)
	for _, name := range all {
		if strings.HasSuffix(name, end) && (end == dataEnd || strings.Count(name, ":") == 3) {
			found = append(found, name)
		}
	}
	return found, err
}

// openFolder opens the only backup in a folder.
func openFolder(dir string) (*Backup, error) {
	if _, name := Split(dir); strings.HasSuffix(name, workEnd) {
		return nil, incomplete(dir)
	}
	manifests, err := names(dir, manifestEnd)
	if err != nil {
		return nil, err
	}
	switch len(manifests) {
	case 1:
		return openManifest(dir, manifests[0])
	case 0:
		return withoutManifest(dir)
	}
	return nil, failure.New(failure.Invalid, "name the manifest of one of them, or a file", "%s has %d backups: %s", dir, len(manifests), some(manifests))
}

func incomplete(path string) error {
	return failure.New(failure.Invalid, "repeat the backup command: it continues", "the backup in %s isn't complete", path)
}

// some returns the last names of a sorted list.
func some(names []string) string {
	const most = 5
	if n := len(names); n > most {
		return "…, " + strings.Join(names[n-most:], ", ")
	}
	return strings.Join(names, ", ")
}

// withoutManifest opens all ZANKV files in a folder. They must be of one day.
func withoutManifest(dir string) (*Backup, error) {
	data, err := names(dir, dataEnd)
	if err != nil {
		return nil, err
	}
	if len(data) == 0 {
		if partial, err := names(dir, workEnd); err == nil && len(partial) > 0 {
			return nil, incomplete(s3.Join(dir, partial[0]))
		}
		return nil, failure.New(failure.Invalid, "", "%s isn't a backup: it has neither a manifest (.json) nor ZANKV files (.db)", dir)
	}
	b := &Backup{Dir: dir}
	var dates []string
	for _, name := range data {
		if n, ok := backupfmt.ParseName(name); ok && !slices.Contains(dates, n.Date) {
			dates = append(dates, n.Date)
		}
		b.Files = append(b.Files, b.alone(name))
	}
	if len(dates) > 1 {
		slices.Sort(dates)
		return nil, failure.New(failure.Invalid, "name one file, or put those of one day into a directory of their "+
			"own", "%s has files of several days: %s", dir, some(dates))
	}
	return b, nil
}

// Lacks tells the operator what is missing from files without a manifest.
func (b *Backup) Lacks() string {
	text := "there is no manifest (.json), so checksums aren't compared, " +
		"and other files, databases, indexes and function libraries may be missing"
	var bare []string
	for _, f := range b.Files {
		if f.Facts == "" {
			bare = append(bare, backupfmt.FactsName(f.Name))
		}
	}
	if len(bare) > 0 {
		text += "; without " + some(bare) + ", keys and fields get no expiry, and JSON documents become strings"
	}
	return text
}

// alone describes a file that is in no manifest.
func (b *Backup) alone(name string) File {
	f := File{Name: name}
	if facts := backupfmt.FactsName(name); b.has(facts) {
		f.Facts = facts
	}
	return f
}

func (b *Backup) has(name string) bool {
	f, err := openSource(b.Dir, name)
	if err == nil {
		f.Close()
	}
	return !errors.Is(err, fs.ErrNotExist) // reading it reports other errors
}

func readManifest(dir, name string) (*backupfmt.Manifest, error) {
	f, err := openSource(dir, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, failure.New(failure.NotFound, "", "%w", err)
	}
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	if data, err = textfile.Clean(data); err != nil {
		return nil, failure.New(failure.Invalid, "", "%s: %w", s3.Join(dir, name), err)
	}
	m, err := backupfmt.ParseManifest(data, s3.Join(dir, name))
	if err != nil {
		return nil, failure.New(failure.Invalid, "", "%w", err)
	}
	for i := range m.Files {
		f := &m.Files[i]
		for _, file := range []string{f.Name, f.Facts.Name} {
			if file != "" && filepath.Base(file) != file {
				return nil, failure.New(failure.Invalid, "",
					"%s names a file in another directory: %q", s3.Join(dir, name), file)
			}
		}
	}
	if err := checkCounts(m); err != nil {
		return nil, failure.New(failure.Invalid, "", "%s is damaged: %w", s3.Join(dir, name), err)
	}
	if err := checkDatabases(m, s3.Join(dir, name)); err != nil {
		return nil, err
	}
	return m, nil
}

func openManifest(dir, name string) (*Backup, error) {
	m, err := readManifest(dir, name)
	if err != nil {
		return nil, err
	}
	return Of(dir, m), nil
}

// Of returns the backup that a manifest in a folder describes.
func Of(dir string, m *backupfmt.Manifest) *Backup {
	b := &Backup{Dir: dir, Manifest: m}
	for i := range m.Files {
		b.Files = append(b.Files, File{Name: m.Files[i].Name, Entry: &m.Files[i], Facts: m.Files[i].Facts.Name})
	}
	return b
}

// openFile opens a single ZANKV file, with its entry if a manifest beside it has one.
func openFile(dir, name string) (*Backup, error) {
	manifests, err := names(dir, manifestEnd)
	if err != nil {
		return nil, err
	}
	for _, manifest := range manifests {
		m, err := readManifest(dir, manifest)
		if err != nil {
			continue // another file, or that of another backup
		}
		for i := range m.Files {
			if m.Files[i].Name == name {
				file := File{Name: name, Entry: &m.Files[i], Facts: m.Files[i].Facts.Name}
				return &Backup{Dir: dir, Manifest: m, Files: []File{file}, single: true}, nil
			}
		}
	}
	b := &Backup{Dir: dir}
	b.Files = []File{b.alone(name)}
	return b, nil
}

// Input is an open ZANKV file.
type Input struct {
	*backupfmt.Reader
	data, facts source
}

// Open opens a file of the backup for reading.
func (b *Backup) Open(f *File) (_ *Input, err error) {
	in := &Input{}
	defer func() {
		if err != nil {
			in.Close()
		}
	}()
	if in.data, err = b.open(f.Name); err != nil {
		return nil, err
	}
	if in.Reader, err = backupfmt.NewReader(in.data, f.Name); err != nil || f.Facts == "" {
		return in, err
	}
	if in.facts, err = b.open(f.Facts); err != nil {
		return nil, err
	}
	return in, in.AddFacts(in.facts, f.Facts)
}

func (b *Backup) open(name string) (source, error) {
	f, err := openSource(b.Dir, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, failure.New(failure.Invalid, "", "%s is missing, but the manifest has it", s3.Join(b.Dir, name))
	}
	return f, err
}

// OpenFile opens a single ZANKV file, with its facts file if it has one.
func OpenFile(path string) (*Input, error) {
	dir, name := Split(path)
	f, err := openSource(dir, name)
	if err != nil {
		return nil, err
	}
	if err := f.Close(); err != nil {
		return nil, err
	}
	b := &Backup{Dir: dir}
	file := b.alone(name)
	return b.Open(&file)
}

// Close closes the files.
func (in *Input) Close() error {
	var errs []error
	for _, f := range []source{in.data, in.facts} {
		if f != nil {
			errs = append(errs, f.Close())
		}
	}
	return errors.Join(errs...)
}

// Content is what a file holds.
type Content struct {
	Header backupfmt.Header
	Remark string
	Keys   int64 // of files without facts: the number of times that a record has another key than the one before
	Bytes  int64

	Largest   Sizes
	Lifetimes Lifetimes
}

// Check reads a file of the backup to its end. It returns an error if the file is damaged. read
// gets the number of bytes read, now and then.
func (b *Backup) Check(f *File, read func(bytes int64)) (Content, error) {
	// One file's SHA-256 can use only one core, and takes longer than all else.
	compared := make(chan error)
	go func() { compared <- b.checksums(f) }()
	c, err := b.checkRecords(f, read)
	// A wrong checksum explains whatever the records lack.
	return c, cmp.Or(<-compared, err)
}

func (b *Backup) checkRecords(f *File, read func(bytes int64)) (c Content, err error) {
	in, err := b.Open(f)
	if err != nil {
		return c, err
	}
	defer in.Close()
	c.Header, c.Remark = *in.Header(), in.Remark()
	for {
		rec, err := in.Next()
		if err != nil {
			read(in.Offset() - c.Bytes)
			c.Bytes = in.Offset()
			if !errors.Is(err, io.EOF) {
				return c, err
			}
			break
		}
		c.Largest.Add(c.Header.Type, rec)
		c.Lifetimes.Add(c.Header.Type, rec)
		if rec.Begins {
			c.Keys++
		}
		if done := in.Offset(); done-c.Bytes > 1<<20 {
			read(done - c.Bytes)
			c.Bytes = done
		}
	}
	if f.Entry != nil && c.Keys != f.Entry.Keys {
		return c, fmt.Errorf("%s: it has %d keys, but %d according to the manifest", f.Name, c.Keys, f.Entry.Keys)
	}
	return c, nil
}
