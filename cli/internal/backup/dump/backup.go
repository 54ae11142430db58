// Package dump writes the keys of a namespace to ZANKV files.
//
// Model. Each partition's state is read at one position, through the feed, from any replica. Some
// partitions are read in parallel. One of them has its turn: its records go to the backup's files.
// Those of the others go to parts meanwhile, one file for each type. When a partition gets its turn,
// its parts are appended to the backup's files. At its end it is noted in the work folder's state.
//
//	data/                                            the folder of -data_dir
//	  all:2026-12-23:default:users.partial/          the work folder of a run
//	    state.json                                   the partitions that are complete, and the files' sizes
//	    part-3-hash, part-3-hash.facts               what partition 3 has delivered before its turn
//	    hash:2026-12-23:default:users.db, ….facts    the other partitions' keys
//	    databases/                                   the backups of further databases, made first
//	  hash:2026-12-22:default:users.db, ….facts      an earlier backup
//	  all:2026-12-22:default:users.json              its manifest
//	  databases/all:2026-12-22:default_db1:users.json   that of its database 1, beside its files
//
// Crash safety. What follows the sizes in state.json doesn't count. A new run cuts it off and
// checks the rest, so it continues after the last complete partition. The system begins early to
// write the files to the disk. At the end they are synced, then state.json says that they are
// moved, then they are moved, and then the manifest is written: that is the commit point.
//
// Memory. A run holds one batch of rows for each partition that it reads (about 256 KiB, or a
// larger row), 4 MiB that are on their way, and an entry for each file.
package dump

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Options say what to back up.
type Options struct {
	// Nodes are gRPC addresses of data nodes.
	Nodes     []string
	Namespace string
	// Table is the only table to back up. If it is empty, the backup has all keys.
	Table string
	Types []backupfmt.Type
	// Dir is a folder, or a location in a bucket as an s3:// URI.
	Dir string
	// KeysPerSecond and BytesPerSecond bound the speed; 0 means no limit.
	KeysPerSecond, BytesPerSecond int64
	// AtLeast are positions by partition number: the backup has everything up to them. Without
	// them, a replica that lags may serve an old state. See Applied.
	AtLeast []event.Position
	// Parallel is the number of partitions that are read at the same time; 0 leaves it to Run.
	Parallel int
	// Archive is the archive that continues the backup; nil if there is none.
	Archive *backupfmt.Archive
	// Databases are the namespace's further databases, by number. The manifest tells an empty list
	// from nil, which means that the caller didn't look for them.
	Databases []Database
	// Again makes a further backup if the day has one.
	Again bool
	// Settings go into the manifest; they may be nil.
	Settings *backupfmt.Settings
	Version  string
	Now      func() time.Time
	// Say gets lines for the operator.
	Say func(line string)

	edition int   // see chooseEdition; 0 until then
	home    *work // of database 0, if this is the backup of a further database
}

// Applied returns for each partition the position that its leader has applied. So it is at or
// behind every write that was acknowledged before the call.
func Applied(ctx context.Context, nodes []string, namespace string) ([]event.Position, error) {
	cluster := client.Dial(nodes)
	defer cluster.Close()
	places, err := cluster.Places(ctx, namespace)
	if err != nil {
		return nil, err
	}
	all := make([]event.Position, len(places))
	for i, p := range places {
		all[i] = event.Position{Term: p.Applied.GetTerm(), Index: p.Applied.GetIndex()}
	}
	return all, nil
}

// resumable is how long after its last step a run can be continued. It is less than a day, so that
// a nightly run doesn't continue the one of the night before.
const resumable = 20 * time.Hour

// keysForOne is the number of keys per second that one partition alone can deliver. Below that, more
// partitions at the same time would only keep more snapshots open, and each begins with some
// megabytes at full speed.
const keysForOne = 100_000

// Run makes a backup and returns the path of its manifest. If it was interrupted, a new run with
// the same namespace, table, types and folder continues it. top describes the namespace.
func Run(ctx context.Context, o Options, top *replaypb.TopologyResponse, progress *Progress) (manifest string, m *backupfmt.Manifest, err error) {
	if s3.Is(o.Dir) {
		return toBucket(ctx, o, top, progress)
	}
	if err := private.MkdirAll(o.Dir); err != nil {
		return "", nil, err
	}
	unlock, err := backupdir.Lock(o.Dir)
	if err != nil {
		return "", nil, err
	}
	defer unlock()
	if err := o.chooseEdition(ctx, top.Cluster); err != nil {
		return "", nil, err
	}
	w, err := open(&o, top)
	if err != nil {
		return "", nil, err
	}
	w.state.Archive = o.Archive
	if !w.state.Moving {
		if err := readDatabases(ctx, &o, w, progress); err != nil {
			return "", nil, full(err)
		}
		if err := readAll(ctx, &o, top, w, progress); err != nil {
			return "", nil, full(err)
		}
	}
	w.state.Settings = o.Settings
	manifest, err = w.commit(o.Now())
	return manifest, &w.state.Manifest, full(err)
}

// readAll reads the partitions that aren't complete.
func readAll(ctx context.Context, o *Options, top *replaypb.TopologyResponse, w *work, progress *Progress) error {
	parallel := o.Parallel
	if parallel == 0 {
		parallel = 4
		if o.KeysPerSecond > 0 {
			parallel = int(min(4, 1+o.KeysPerSecond/keysForOne))
		}
	}
	r := &reading{Options: o, work: w, progress: progress}
	r.keys.PerSecond, r.bytes.PerSecond = o.KeysPerSecond, o.BytesPerSecond
	progress.begin(o, len(top.Partitions), w.state.Cuts)
	complete := map[uint32]bool{}
	for _, c := range w.state.Cuts {
		complete[c.Partition] = true
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for _, p := range top.Partitions {
		if complete[p.Number] {
			continue
		}
		group.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return r.partition(ctx, p.Number)
		})
	}
	return group.Wait()
}

// attempts is how often a partition is read from the beginning before the run gives up.
const attempts = 5

// partition reads a partition and appends it to the backup's files. If its snapshot breaks off, it
// starts again with a new one.
func (r *reading) partition(ctx context.Context, number uint32) error {
	for attempt := 1; ; attempt++ {
		err := r.attempt(ctx, number)
		if !errors.Is(err, feed.ErrSnapshotLost) || attempt == attempts {
			return err
		}
		r.Say(fmt.Sprintf("partition %d is read again from its beginning: %v", number, err))
	}
}

func (r *reading) attempt(ctx context.Context, number uint32) (err error) {
	p := &parts{work: r.work, partition: number, kinds: make([]*part, len(backupfmt.Types))}
	defer func() { err = errors.Join(err, p.close()) }()
	defer func() { r.progress.ended(number, err == nil) }()
	cut, err := r.read(ctx, number, p)
	if err != nil {
		return err
	}
	return p.complete(cut, r.Now())
}

// full explains what to do about a full disk.
func full(err error) error {
	if errors.Is(err, unix.ENOSPC) {
		return failure.New(failure.Error, "free some space and repeat the command: it continues with the partitions that are missing", "%w", err)
	}
	return err
}

func typeNames(types []backupfmt.Type) []string {
	names := make([]string, len(types))
	for i, t := range types {
		names[i] = t.String()
	}
	return names
}

// whole reports whether the backup has everything in the namespace.
func (o *Options) whole() bool { return o.Table == "" && len(o.Types) == len(backupfmt.Types) }

// firstWord is the first word of the names of a run's work folder and manifest, as in all, kv+hash or
// all-stream.
func firstWord(types []backupfmt.Type) string {
	if len(types) == len(backupfmt.Types) {
		return "all"
	}
	word := strings.Join(typeNames(types), "+")
	if len(word) <= longestWord {
		return word
	}
	word = "all"
	for _, t := range backupfmt.Types {
		if !slices.Contains(types, t) {
			word += "-" + t.String()
		}
	}
	return word
}

// longestWord is the most that backupfmt.FileName takes.
const longestWord = 17
