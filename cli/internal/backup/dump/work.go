package dump

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
)

const (
	workEnd   = ".partial"
	stateName = "state.json"
	// maxTables is the number of tables that get files of their own. The keys of further ones go
	// to the files without a table. Some applications have a table for each user.
	maxTables = 1000
)

// state is what a work folder knows about itself.
type state struct {
	backupfmt.Manifest
	Saved time.Time `json:"saved"`
	// TablesFull is set once a table got no files of its own.
	TablesFull bool `json:"tables_full"`
	// Moving is set when all partitions are complete and the files may be leaving the work folder.
	Moving bool `json:"moving"`
	// Further are the files and manifests of the further databases.
	Further []string `json:"further,omitempty"`
}

// work is a run's work folder.
type work struct {
	target string // the folder of the finished backup
	dir    string
	name   string // of the manifest
	home   *work  // as in Options

	mu struct {
		sync.Mutex
		tables   map[string]bool // those with files of their own
		full     bool
		clusters []string
	}
	// state, files and broken belong to the partition whose turn it is.
	turn  *turn
	state state
	files map[backupfmt.Header]*file
	// broken is set when the files have more than the state says. Nothing may be saved after that.
	broken error
}

// open returns the work folder of an interrupted run that can be continued, or a new one.
func open(o *Options, top *replaypb.TopologyResponse) (*work, error) {
	now := o.Now()
	old, err := find(o, now)
	if err != nil {
		return nil, err
	}
	date := o.today(now)
	if old != nil {
		date = old.Date
	}
	w := newWork(o, date)
	if old != nil && old.Moving {
		w.state = *old
		return w, nil
	}
	if err := vacant(o, date); err != nil {
		return nil, err
	}
	if old == nil {
		return w, w.begin(o, top, now)
	}
	switch err := w.resume(old, top); {
	case err == nil:
		o.Say(fmt.Sprintf("continuing the backup that began at %s: %d of %d partitions are complete", old.Started.Format(time.RFC3339), len(old.Cuts), old.Partitions))
		return w, nil
	case errors.Is(err, errStale):
		o.Say(fmt.Sprintf("the interrupted backup can't be resumed, so it starts over: %v", err))
		today := o.today(now)
		if err := errors.Join(durable.Remove(w.dir), vacant(o, today)); err != nil {
			return nil, err
		}
		w = newWork(o, today)
		return w, w.begin(o, top, now)
	default:
		return nil, err
	}
}

func newWork(o *Options, date string) *work {
	first := firstWord(o.Types)
	w := &work{
		target: o.Dir, files: map[backupfmt.Header]*file{}, turn: newTurn(), home: o.home,
		name: backupfmt.FileName(first, date, o.Namespace, o.Table, ".json"),
		dir:  filepath.Join(o.Dir, backupfmt.FileName(first, date, o.Namespace, o.Table, workEnd)),
	}
	w.mu.tables = map[string]bool{}
	return w
}

// find looks for interrupted runs with the same options. It returns the state of one that can be
// continued, and removes the others.
func find(o *Options, now time.Time) (found *state, err error) {
	entries, err := os.ReadDir(o.Dir)
	if err != nil {
		return nil, err
	}
	today, _ := backupfmt.SplitDate(o.today(now))
	for _, e := range entries {
		first, rest, _ := strings.Cut(e.Name(), ":")
		date, _, _ := strings.Cut(rest, ":")
		day, _ := backupfmt.SplitDate(date)
		if day == "" {
			continue
		}
		if day > today {
			return nil, failure.New(failure.Refused, "set the clock, or use another directory",
				"this machine's clock says %s, but %s already has %s", today, o.Dir, e.Name())
		}
		if first != firstWord(o.Types) || e.Name() != backupfmt.FileName(first, date, o.Namespace, o.Table, workEnd) {
			continue
		}
		s, err := interrupted(o, filepath.Join(o.Dir, e.Name()), now)
		if err != nil {
			return nil, err
		}
		if s != nil {
			found = s // names are sorted, so this is the latest
		}
	}
	return found, nil
}

// interrupted returns the state of an interrupted run if it can be continued. Otherwise it removes
// the work folder. If only the last step was missing, it does that step.
func interrupted(o *Options, dir string, now time.Time) (*state, error) {
	data, err := durable.ReadSealed(filepath.Join(dir, stateName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, durable.ErrDamaged) {
		return nil, err
	}
	var s state
	switch damaged := err != nil || json.Unmarshal(data, &s) != nil; {
	case damaged:
	case s.Moving && s.Date != o.today(now):
		w := newWork(o, s.Date)
		w.state = s
		o.Say("completing the backup of " + s.Date + ", whose files only had to be moved")
		_, err := w.commit(now)
		return nil, err
	case s.Moving || now.Sub(s.Saved) < resumable:
		return &s, nil
	}
	return nil, durable.Remove(dir)
}

// vacant returns an error if the folder has a file that the backup might write.
func vacant(o *Options, date string) error {
	for i := range o.Databases {
		own := o.of(&o.Databases[i], o.Dir)
		if err := vacant(&own, date); err != nil {
			return err
		}
	}
	for _, t := range o.Types {
		pattern := backupfmt.FileName(t.String(), date, o.Namespace, o.Table, ".db")
		if o.Table == "" {
			pattern = backupfmt.FileName(t.String(), date, o.Namespace, "", "*.db")
		}
		there, err := filepath.Glob(filepath.Join(escapeGlob(o.Dir), pattern))
		if err != nil {
			return err
		}
		if len(there) > 0 {
			return failure.New(failure.Exists, "--again takes a further one",
				"there is a backup of %s already: %s", date, there[0])
		}
	}
	return nil
}

func escapeGlob(s string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(s)
}

func (w *work) begin(o *Options, top *replaypb.TopologyResponse, now time.Time) error {
	if err := durable.Remove(w.dir); err != nil {
		return err
	}
	if err := private.Mkdir(w.dir); err != nil {
		return err
	}
	w.state = state{Manifest: backupfmt.Manifest{
		Tool: o.Version, Cluster: top.Cluster, Namespace: o.Namespace, Hash: top.Hash, Partitions: len(top.Partitions),
		Types: typeNames(o.Types), Date: o.today(now), Started: now.UTC(), Clusters: []string{}, Cuts: []backupfmt.Cut{}, Files: []backupfmt.File{},
	}}
	if o.Table != "" {
		table := backupfmt.Escape(o.Table)
		w.state.Table = &table
	}
	return w.save(now)
}

func (w *work) save(now time.Time) error {
	if w.home != nil { // a run that makes progress in any database can be continued
		if err := w.home.save(now); err != nil {
			return err
		}
	}
	w.state.Saved = now.UTC()
	data, err := json.MarshalIndent(&w.state, "", "  ")
	if err != nil {
		return err
	}
	return backupdir.Write(filepath.Join(w.dir, stateName), durable.Seal(data))
}

// errStale means that an interrupted run can't be continued.
var errStale = errors.New("")

func stale(format string, args ...any) error {
	return fmt.Errorf("%s%w", fmt.Sprintf(format, args...), errStale)
}

// resume continues an interrupted run. It checks the files, because a power failure may have taken
// what wasn't synced yet.
func (w *work) resume(old *state, top *replaypb.TopologyResponse) error {
	if old.Cluster != top.Cluster || old.Hash != top.Hash || old.Partitions != len(top.Partitions) {
		return stale("the namespace was recreated")
	}
	w.state = *old
	w.mu.clusters, w.mu.full = slices.Clone(old.Clusters), old.TablesFull
	for _, info := range old.Files {
		f := &file{info: info, data: newSum(), facts: newSum()}
		if err := w.check(info.Name, info.Bytes, info.SHA256, &f.data); err != nil {
			return err
		}
		if err := w.check(info.Facts.Name, info.Facts.Bytes, info.Facts.SHA256, &f.facts); err != nil {
			return err
		}
		if err := w.readHeader(f); err != nil {
			return err
		}
		w.files[f.header] = f
		if f.header.Table != "" {
			w.mu.tables[f.header.Table] = true
		}
	}
	return nil
}

// check compares the beginning of a file with its checksum, and cuts off what follows.
func (w *work) check(name string, size int64, want string, into *sum) error {
	f, err := os.OpenFile(filepath.Join(w.dir, name), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return stale("%s is missing", name)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.CopyN(into, f, size); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if into.size != size || into.text() != want {
		return stale("%s is damaged", name)
	}
	return f.Truncate(size)
}

func (w *work) readHeader(f *file) error {
	in, err := os.Open(filepath.Join(w.dir, f.info.Name))
	if err != nil {
		return err
	}
	defer in.Close()
	r, err := backupfmt.NewReader(in, f.info.Name)
	if err == nil {
		f.header = *r.Header()
	}
	return err
}

// own reports whether a table has files of its own. The answer for a table never changes during a
// backup.
func (w *work) own(table string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.tables[table] {
		return true
	}
	if w.mu.full || len(w.mu.tables) >= maxTables {
		w.mu.full = true
		return false
	}
	w.mu.tables[table] = true
	return true
}

// cluster returns the number of a cluster's id in the manifest.
func (w *work) cluster(id string) uint16 {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.mu.clusters, id)
	if i < 0 {
		i = len(w.mu.clusters)
		w.mu.clusters = append(w.mu.clusters, id)
	}
	return uint16(i + 1)
}

// note brings the state up to date after a partition was appended.
func (w *work) note(cut backupfmt.Cut) {
	w.mu.Lock()
	w.state.Clusters, w.state.TablesFull = slices.Clone(w.mu.clusters), w.mu.full
	w.mu.Unlock()
	w.state.Cuts = append(w.state.Cuts, cut)
	slices.SortFunc(w.state.Cuts, func(a, b backupfmt.Cut) int { return cmp.Compare(a.Partition, b.Partition) })
	w.state.Files = w.state.Files[:0]
	for _, f := range w.files {
		f.info.Bytes, f.info.SHA256 = f.data.size, f.data.text()
		f.info.Facts.Bytes, f.info.Facts.SHA256 = f.facts.size, f.facts.text()
		w.state.Files = append(w.state.Files, f.info)
	}
	slices.SortFunc(w.state.Files, func(a, b backupfmt.File) int { return cmp.Compare(a.Name, b.Name) })
}

// commit moves the files out of the work folder and writes the manifest, whose path it returns. It
// may be repeated after a crash at any point.
func (w *work) commit(now time.Time) (manifest string, err error) {
	var names []string
	for _, f := range w.state.Files {
		names = append(names, f.Name, f.Facts.Name)
	}
	if !w.state.Moving {
		for _, name := range names {
			if err := backupdir.Sync(filepath.Join(w.dir, name)); err != nil {
				return "", err
			}
		}
		w.state.Finished, w.state.Moving = now.UTC(), true
		if err := w.save(now); err != nil {
			return "", err
		}
	}
	if err := w.moveDatabases(); err != nil {
		return "", err
	}
	if err := move(w.dir, w.target, names); err != nil {
		return "", err
	}
	data, err := w.state.Encode()
	if err != nil {
		return "", err
	}
	manifest = filepath.Join(w.target, w.name)
	if err := backupdir.Write(manifest, data); err != nil {
		return "", err
	}
	return manifest, durable.Remove(w.dir)
}

// move moves files to another folder, durably. It may be repeated after a crash.
func move(from, to string, names []string) error {
	for _, name := range names {
		err := os.Rename(filepath.Join(from, name), filepath.Join(to, name))
		if errors.Is(err, fs.ErrNotExist) { // moved before a crash
			_, err = os.Stat(filepath.Join(to, name))
		}
		if err != nil {
			return err
		}
	}
	return backupdir.Sync(to)
}
