package pitr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/sorted"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// partBytes is the memory for the keys that are folded at the same time.
	partBytes = 64 << 20
	// keyBytes and elementBytes are what a folded key and element take besides their content.
	keyBytes, elementBytes = 250, 100
)

// Options say what to make.
type Options struct {
	// Base is the backup to begin with. It must have a manifest.
	Base *backupdir.Backup
	// Archive has the changes. Its URI may also be the path of a folder. Without an archive, the new
	// backup has the base's own moment.
	Archive *backupfmt.Archive
	To      Moment
	Only    Only
	// Dir is the folder for the new backup.
	Dir string
	// PartBytes replaces partBytes if it isn't 0.
	PartBytes int64
}

// Result says which moment was reached.
type Result struct {
	Manifest string
	Changes  int64 // mutations since the base
	// Last is the time of the last event.
	Last time.Time
	// Flushed is when the last FLUSHDB or deletion by prefix among the changes began. It is zero if there is none, or if
	// all their keys were written again.
	Flushed time.Time
	// Reached gives the same backup again, however far the archive has grown.
	Reached Moment
	// Selected has the entries of Only that have matched a key.
	Selected map[Selector]bool
	// Streams is the number of streams at that moment, if the base was made without streams.
	Streams int
	// LibrariesUnknown says why changes of libraries of functions may be missing, or is "".
	LibrariesUnknown string
	// LibrariesUsed says that the base or the archive shows a library at some time. It is false if both
	// are of an earlier release, which promised only the base's libraries.
	LibrariesUsed bool
	// Damage has an error for each partition whose archive ends in damage before the moment.
	Damage []error
	// Torn is the oldest full sync that isn't known to have ended at the moment, or nil.
	Torn *Syncing
}

type run struct {
	*Options
	eras    []era
	cut     store.Partitioning // of the last era
	maker   *backupdir.Maker
	types   []string
	tables  map[string]bool // those with files of their own
	result  Result
	cuts    []backupfmt.Cut
	keys    []int64 // by partition
	touched Touched
	spill   spill
	flushes flushes
	syncing []Syncing // by partition
}

// Make makes the backup.
func Make(ctx context.Context, o Options) (Result, error) {
	m := o.Base.Manifest
	if m == nil {
		return Result{}, failure.New(failure.Invalid, "", "%s has no manifest, so its positions are unknown",
			o.Base.Dir)
	}
	if o.Archive != nil && len(o.Base.Files) != len(m.Files) {
		return Result{}, failure.New(failure.Invalid, "name the manifest (.json), and choose a table with --only", "the changes belong to the whole backup, and not to one of its files")
	}
	if err := o.To.Reaches(m, o.Archive); err != nil {
		return Result{}, err
	}
	eras, err := o.To.eras(m, o.Archive)
	if err != nil {
		return Result{}, err
	}
	next := *eras[len(eras)-1].Manifest
	r := &run{
		Options: &o, eras: eras, cut: partitioning(&next), types: m.Types, cuts: slices.Clone(next.Cuts),
		tables: map[string]bool{}, flushes: flushes{},
		result: Result{Selected: map[Selector]bool{}},
	}
	next.Cuts, next.Databases = r.cuts, nil
	next.Clusters = slices.Clone(m.Clusters)
	if o.Only.some() {
		next.Libraries, next.Indexes = nil, nil
	}
	if err := r.libraries(ctx, &next); err != nil {
		return Result{}, err
	}
	r.maker = backupdir.NewMaker(o.Dir, next)
	r.keys, r.syncing = make([]int64, r.cut.Partitions), make([]Syncing, r.cut.Partitions)
	r.spill.lines = sorted.NewWriter(o.Dir)
	err = r.all(ctx)
	if err = errors.Join(err, r.spill.lines.Remove()); err != nil {
		return Result{}, errors.Join(err, r.maker.Abandon())
	}
	r.result.Reached.Positions = map[uint32]event.Position{}
	for i := range r.cuts {
		r.result.Reached.Positions[r.cuts[i].Partition] = r.cuts[i].Position
		r.cuts[i].Keys = r.keys[r.cuts[i].Partition]
		if s := &r.syncing[i]; s.Open() && (r.result.Torn == nil || s.Began < r.result.Torn.Began) {
			r.result.Torn = s
		}
	}
	if r.To.Positions != nil { // a change of libraries may lie between the last event and that position
		r.result.Reached = r.To
	}
	r.result.Manifest, err = r.maker.Finish()
	return r.result, err
}

func partitioning(m *backupfmt.Manifest) store.Partitioning {
	return store.Partitioning{Hash: m.Hash, Partitions: uint32(max(1, m.Partitions))}
}

func (r *run) all(ctx context.Context) error {
	for n := 0; n < len(r.eras) && r.Archive != nil; n++ {
		cuts, to := slices.Clone(r.eras[n].Cuts), &Moment{}
		if n == len(r.eras)-1 {
			cuts, to = r.cuts, &r.To
		}
		for i := range cuts {
			if err := r.events(ctx, r.eras[n], &cuts[i], to); err != nil {
				return err
			}
		}
	}
	for i := range r.Base.Files {
		if err := r.file(ctx, &r.Base.Files[i]); err != nil {
			return err
		}
	}
	limit := cmp.Or(r.PartBytes, partBytes)
	for i, size := range r.spill.size {
		parts := uint64(1 + size/limit)
		for part := range parts {
			if err := errors.Join(r.fold(i, part, parts), ctx.Err()); err != nil {
				return err
			}
		}
	}
	return nil
}

// wants reports whether a key belongs to the new backup.
func (r *run) wants(key []byte) bool {
	if only := r.Base.Manifest.Table; only != nil {
		if table, ok := event.Table(key); !ok || backupfmt.Escape(string(table)) != *only {
			return false
		}
	}
	return r.Only.has(key)
}

// events puts the mutations of a partition into the buckets, from a cut up to a moment or the era's end.
// The cut moves to the last event.
func (r *run) events(ctx context.Context, e era, c *backupfmt.Cut, to *Moment) error {
	in, err := e.read(r.Archive, c.Partition)
	if in == nil && err == nil {
		r.result.Damage = append(r.result.Damage, e.absent(c.Partition))
	}
	if in == nil {
		return err
	}
	heirs := partitioning(e.Manifest).Sharing(c.Partition, r.cut)
	stream, err := After(ctx, in, &backupfmt.Cut{Partition: c.Partition, Position: c.Position, Chain: c.Chain, History: c.History})
	if err != nil {
		return err
	}
	defer stream.Close()
	for !to.isAt(c) {
		item, err := stream.Next(ctx)
		if errors.Is(err, io.EOF) {
			if to == &r.To && to.Latest() && in.Damage() != nil { // Reaches has found other moments before the damage
				r.result.Damage = append(r.result.Damage, in.Damage())
			}
			return nil
		}
		if err != nil {
			return err
		}
		if to.before(c.Partition, item) {
			return r.syncing[c.Partition].refuseWithin(ctx, item, stream)
		}
		if item.Event == nil {
			continue
		}
		for partition := range heirs.All() {
			r.syncing[partition].Add(item)
		}
		for i := range item.Event.Mutations {
			if item.Event.Mutations[i].Op == event.OpRange {
				r.flushes[c.Partition] = item.Event.Time
			}
			if err := r.change(heirs, &item.Event.Mutations[i], item.Names); err != nil {
				return err
			}
		}
		c.Position, c.Chain, c.Clock = item.Stamp.Position, item.Stamp.Chain, item.Event.Time+int64(len(item.Event.Mutations))
		if c.Time = time.Unix(0, item.Event.Time).UTC(); e.growth != nil {
			c.History = item.Stamp.History
		}
		if c.Time.After(r.result.Last) {
			r.result.Last = c.Time
		}
	}
	return nil
}

// change puts a mutation into its bucket. A range belongs to all. heirs are the partitions of the
// new backup that have the keys of the mutation's partition.
func (r *run) change(heirs store.Numbers, m *event.Mutation, names event.Names) error {
	r.result.Changes++
	if m.Op == event.OpRange {
		for partition := range heirs.All() {
			r.touched.AddRange(partition, m.Key, m.Value)
			for i := range buckets {
				if err := r.spill.add(i, ofArchive, partition, m, names); err != nil {
					return err
				}
			}
		}
		return nil
	}
	if !r.wants(m.Key) {
		return nil
	}
	h, partition := hash(m.Key), heirs.First
	if heirs.Count > 1 {
		partition = r.cut.PartitionOf(m.Key)
	}
	r.touched.Add(m.Key)
	return r.spill.add(int(h%buckets), ofArchive, partition, m, names)
}

// memory returns what a mutation takes when it is folded.
func memory(m *event.Mutation) int64 {
	size := keyBytes + len(m.Key) + len(m.Value)
	for i := range m.Elements {
		size += elementBytes + len(m.Elements[i].Sub) + len(m.Elements[i].Value)
	}
	return int64(size)
}

// fold writes the keys of a part of a bucket.
func (r *run) fold(bucket int, part, parts uint64) error {
	folds := make([]event.Fold, r.cut.Partitions)
	var parser event.Parser
	flushed := flushedKeys{}
	err := r.spill.each(bucket, &parser, func(partition uint32, m *event.Mutation) error {
		if m.Op == event.OpRange || hash(m.Key)/buckets%parts == part {
			flushed.note(&folds[partition], m)
			folds[partition].Apply(m)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(flushed) > 0 {
		r.result.Flushed = r.flushes.last()
	}
	for i := range folds {
		if err := folds[i].Err(); err != nil {
			return fmt.Errorf("the backup and the archive of partition %d contradict each other: %w", i, err)
		}
		if err := r.emit(uint32(i), &folds[i], parser.Names); err != nil {
			return err
		}
	}
	return nil
}
