package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
)

// Changes of libraries of functions aren't events of the feed, so segments don't have them. The first
// partition's folder has them in a folder of its own, in files of one JSON object each:
//
//	.libraries/000000000007-000003.json    the owner's epoch, and the number of the file in the folder
//
// An owner writes a file when it begins, and before each batch that follows a change. So the files have
// every change up to the stream's end, unless the newest one is blind or of an earlier owner. Readers
// of earlier releases ignore the folder. Retention leaves it alone. Each backup restarts the owner, so
// the files from before a backup aren't needed to continue it.
//
// Definitions of indexes are among the libraries. A file whose changes or sum include one has
// indexesFormat. An earlier release refuses that, where it would restore them as functions.
const (
	librariesFolder = ".libraries"
	librariesFormat = 1
	indexesFormat   = 2
)

// libraryRecord is the content of such a file. Times are on the partition's hybrid clock, in ns.
type libraryRecord struct {
	Format int `json:"format"`
	// Blind says that the partition's leader didn't name its libraries. The other fields are empty then.
	Blind bool `json:"blind,omitempty"`
	// Changes are all changes after From, up to Until. Sum is library.Set.Sum at Until.
	From    int64           `json:"from,string"`
	Until   int64           `json:"until,string"`
	Changes []libraryChange `json:"changes,omitempty"`
	Sum     []byte          `json:"sum,omitempty"`
}

// libraryChange is a library.Change.
type libraryChange struct {
	Name  string `json:"name"`
	Time  int64  `json:"time,string"`
	After uint64 `json:"after"`
	Code  []byte `json:"code,omitempty"`
}

// libraryFiles is the folder with the records.
type libraryFiles struct{ folder }

func librariesIn(ctx context.Context, partition string) (libraryFiles, error) {
	d, err := folderAt(ctx, s3.Join(partition, librariesFolder))
	return libraryFiles{d}, err
}

func libraryFileName(epoch uint64, number int) string {
	return fmt.Sprintf("%012d-%06d.json", epoch, number)
}

// list returns the keys of the records, oldest first.
func (d *libraryFiles) list() ([]key, error) {
	entries, err := d.fs.List(d.path)
	if err != nil && !notExist(err) {
		return nil, err
	}
	var all []key
	for _, e := range entries {
		var k key
		if _, err := fmt.Sscanf(e.name, "%d-%d.json", &k.epoch, &k.number); err == nil && strings.HasSuffix(e.name, ".json") {
			all = append(all, k)
		}
	}
	slices.SortFunc(all, key.compare)
	return all, nil
}

var errNewerRecord = errors.New("needs a newer release")

func (d *libraryFiles) read(k key) (r libraryRecord, err error) {
	name := libraryFileName(k.epoch, int(k.number))
	if err := d.readJSON(name, &r); err != nil {
		return r, err
	}
	if r.Format != librariesFormat && r.Format != indexesFormat {
		return r, fmt.Errorf("%s has format %d, which %w", d.file(name), r.Format, errNewerRecord)
	}
	return r, nil
}

// Libraries are the libraries of functions and the definitions of indexes at one moment.
type Libraries struct {
	// Codes are in the order of the libraries' names.
	Codes [][]byte
	// Indexes are the definitions, as in feed.SnapshotBase.
	Indexes [][]byte
	// Unknown says why changes before the moment may be missing, or is "".
	Unknown string
	// Used says that the backup or the archive shows a library at some time. It is false if earlier
	// releases wrote the whole archive.
	Used bool
	// KnownUntil is the time (ns) up to which the records prove all changes. It is set with an error, too.
	KnownUntil int64
}

// LibrariesAt adds the archived changes of libraries to the codes that a backup has, those of its
// indexes included. r must read a namespace's first partition, and clock is the hybrid clock of its
// backup (ns). The result is of the given time (ns) or position. If both are zero, it is of the archive's end.
func (r *Reader) LibrariesAt(ctx context.Context, codes [][]byte, clock, time int64, position event.Position,
) (Libraries, error) {
	const unreadable = "the archive's function libraries can't be read"
	d, err := librariesIn(ctx, r.folder.at())
	var records []loadedRecord
	if err == nil {
		records, err = d.since(clock)
	}
	if err != nil {
		return Libraries{KnownUntil: clock}, unread(err, unreadable)
	}
	f := libraryFold{codes: map[string][]byte{}, known: clock, proved: clock, time: time, position: position}
	f.used = len(codes) > 0 && len(records) > 0
	for _, code := range codes {
		f.codes[library.NameOf(code)] = code
	}
	tail := "an earlier release wrote the archive" + orLost
	for _, rec := range records {
		if rec.err != nil {
			return Libraries{KnownUntil: f.proved}, unread(rec.err, unreadable)
		}
		if f.add(&rec.libraryRecord) {
			return f.result(""), nil
		}
		switch tail = ""; {
		case rec.epoch < r.parts[len(r.parts)-1].epoch:
			tail = "an earlier release wrote the archive's end" + orLost
		case rec.Blind:
			tail = "the first partition had no leader of this release when the archive's end was written"
		}
	}
	return f.result(tail), nil
}

// orLost ends the reasons that look the same as lost records.
const orLost = ", or files in its " + librariesFolder + " are missing"

// at returns the folder as folderAt takes it.
func (d *folder) at() string {
	if o, ok := d.fs.(objects); ok {
		return o.bucket.Location().String()
	}
	return d.path
}

// libraryFold applies records to the libraries of a backup.
type libraryFold struct {
	time     int64
	position event.Position
	// codes are the libraries at the time known. Changes after the moment are applied too, because only
	// the end of a record can be checked. moment has the codes before the first such change.
	codes   map[string][]byte
	known   int64
	moment  [][]byte
	passed  bool
	used    bool
	unknown string
	proved  int64 // known, until there is a reason in unknown
}

// add applies a record. It reports whether later records are after the moment.
func (f *libraryFold) add(r *libraryRecord) (done bool) {
	if r.Blind || r.Until <= f.known {
		return false
	}
	if r.From > f.known {
		f.unknown = "the cluster had dropped some of their changes before they were archived" + orLost
	}
	for _, c := range r.Changes {
		f.used = true
		after := f.time != 0 && c.Time > f.time || !f.position.IsZero() && c.After >= f.position.Index
		if c.Time <= f.known {
			continue
		}
		if after && !f.passed {
			f.moment, f.passed = f.sorted(), true
		}
		if f.codes[c.Name] = c.Code; len(c.Code) == 0 {
			delete(f.codes, c.Name)
		}
	}
	f.known = r.Until
	if sum := library.SetOf(f.sorted()).Sum(); !bytes.Equal(sum[:], r.Sum) && f.unknown == "" {
		f.unknown = "an earlier release changed them, or left the indexes out of the backup"
	}
	if f.unknown == "" {
		f.proved = f.known
	}
	return f.passed || f.time != 0 && f.known >= f.time
}

func (f *libraryFold) sorted() (codes [][]byte) {
	for _, name := range slices.Sorted(maps.Keys(f.codes)) {
		codes = append(codes, f.codes[name])
	}
	return codes
}

// result returns the libraries at the moment. tail says why the last record may lack changes.
func (f *libraryFold) result(tail string) Libraries {
	if !f.passed {
		f.moment = f.sorted()
	}
	all := Libraries{Unknown: cmp.Or(f.unknown, tail), Used: f.used || f.unknown != "", KnownUntil: f.proved}
	for _, code := range f.moment {
		if library.IsIndex(library.NameOf(code)) {
			all.Indexes = append(all.Indexes, code)
		} else {
			all.Codes = append(all.Codes, code)
		}
	}
	return all
}
