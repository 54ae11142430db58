// Package offline reads the data folder of a node that doesn't run. It changes no file in it.
//
// The log and the stores are opened by the code that the node uses, so every format that a node can
// open can be read. That code repairs what a crash left, and writes. Here the log's writes stay in
// memory (overlay), and a store is opened as a mirror in a temporary folder (mirror). So what is shown
// is what the node would start with.
//
// A Folder is for one goroutine. It holds the node's lock, shared with other readers, so the node can't
// start meanwhile.
package offline

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/wal"
)

// Folder is a stopped node's data folder.
type Folder struct {
	Dir     string
	Node    string // its id
	Cluster string
	// Namespaces is the placement that the node saved last, by namespace.
	Namespaces map[string]Namespace

	lock   *os.File
	temp   string // holds the mirrors
	shared *rocks.Shared
	log    *wal.Log
	lost   error // see Log
}

// Namespace is a namespace as the node saved it.
type Namespace struct {
	Settings   meta.Namespace   `json:"namespace"`
	Placements []meta.Placement `json:"placements"`
}

// Partition is a partition that has a folder.
type Partition struct {
	meta.PartitionID
	Replica uint64 // the replica's raft id
	Group   uint64 // its raft group. Both are 0 if they aren't known
}

// Open locks a node's data folder. It fails if the node runs.
func Open(dir string) (*Folder, error) {
	id, err := textfile.Read(filepath.Join(dir, "myid"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s isn't a node's data directory: it has no file myid%s", dir, suggest(dir))
	}
	if err != nil {
		return nil, err
	}
	f := &Folder{Dir: dir}
	f.Node, f.Cluster, _ = strings.Cut(strings.TrimSpace(string(id)), " ")
	if f.lock, err = os.Open(filepath.Join(dir, "lock")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if f.lock != nil {
		if err := filelock.Share(f.lock); err != nil {
			return nil, errors.Join(fmt.Errorf("the node of %s runs: stop it first, or ask it (GET /raft/stats)", dir), f.lock.Close())
		}
	}
	if f.temp, err = os.MkdirTemp("", "zankv-inspect-"); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if err := f.readPlacement(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// suggest names the nodes' folders below the folder of a local cluster.
func suggest(dir string) string {
	nodes, err := filepath.Glob(filepath.Join(dir, "node*", "myid"))
	if err != nil || len(nodes) == 0 {
		return ""
	}
	return "; did you mean " + filepath.Dir(nodes[0]) + "?"
}

func (f *Folder) readPlacement() error {
	path := filepath.Join(f.Dir, "placement.json")
	data, err := durable.ReadSealed(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var saved struct {
		Namespaces map[string]Namespace `json:"namespaces"`
	}
	if err := json.Unmarshal(data, &saved); err != nil {
		return fmt.Errorf("%s is damaged: %w", path, err)
	}
	f.Namespaces = saved.Namespaces
	return nil
}

// Close releases the folder.
func (f *Folder) Close() error {
	var errs []error
	if f.log != nil {
		errs = append(errs, f.log.Close())
	}
	if f.shared != nil {
		errs = append(errs, f.shared.Close())
	}
	if f.temp != "" {
		errs = append(errs, os.RemoveAll(f.temp))
	}
	if f.lock != nil {
		errs = append(errs, f.lock.Close())
	}
	return errors.Join(errs...)
}

// Partitions returns the partitions that have a folder, in order.
func (f *Folder) Partitions() (all []Partition, err error) {
	entries, err := os.ReadDir(f.Dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		id, err := meta.ParsePartitionID(e.Name())
		if err != nil || !e.IsDir() {
			continue
		}
		p := Partition{PartitionID: id}
		if ns, ok := f.Namespaces[id.Namespace]; ok {
			p.Group = ns.Settings.GroupID(id.Number)
		}
		text, err := durable.ReadSealed(filepath.Join(f.Dir, e.Name(), "replica"))
		if err == nil {
			_, err = fmt.Sscanf(string(text), "%d %d", &p.Replica, &p.Group)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // older releases have no such file
			return nil, fmt.Errorf("%s is damaged: %w: it holds the replica's raft id and its raft group", filepath.Join(f.Dir, e.Name(), "replica"), err)
		}
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b Partition) int { return a.Compare(b.PartitionID) })
	for i := range all {
		if all[i].Group == 0 {
			all[i].Group = f.groupByNumber(&all[i])
		}
	}
	return all, nil
}

// groupByNumber finds a partition's raft group by the partition's number. Folders of the first releases
// don't name the group. It returns 0 if the log has several such groups, or can't be read.
func (f *Folder) groupByNumber(p *Partition) (found uint64) {
	log, _, err := f.Log()
	if err != nil {
		return 0
	}
	for _, g := range log.Groups() {
		if id := g.ID(); id < PseudoGroups && id%meta.GroupStride == uint64(p.Number) {
			if found != 0 {
				return 0
			}
			found = id
		}
	}
	return found
}

// PseudoGroups is the lowest id of the log's groups that belong to no partition. They hold what the
// node remembers of other nodes' logs.
const PseudoGroups = 1 << 63

// Log returns the node's log. lost is an error if the log has lost acknowledged writes. What is left can
// still be read.
func (f *Folder) Log() (log *wal.Log, lost, err error) {
	if f.log != nil {
		return f.log, f.lost, nil
	}
	options := wal.Options{
		Dir: filepath.Join(f.Dir, "wal"), Bound: filepath.Join(f.Dir, "wal.bound"), Existing: true, NoPrezero: true, RecycleSegments: -1,
		Logger: slog.New(slog.DiscardHandler), FS: newOverlay(),
	}
	if log, err = wal.Open(options); errors.Is(err, wal.ErrLost) {
		f.lost, options.Bound, options.FS = err, "", newOverlay()
		log, err = wal.Open(options)
	}
	if err != nil {
		return nil, nil, err
	}
	f.log = log
	return f.log, f.lost, nil
}
