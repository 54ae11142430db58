// Package history prints the changes of one key. `zankv-cdc history` uses it.
//
// It reads the log of the key's partition, and before that an archive, if the log doesn't reach back
// far enough. The output says where it begins and what is missing in between. With a limit, it first
// searches the log from new to old, and stops when it has enough changes.
//
// Memory: one event, or one line of the archive, and the lines that wait while older ones may still
// be left out: at most twice 64 MiB.
package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"time"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/backward"
	"github.com/zankv/zankv/cli/internal/cdc/reading"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// Config says what to print.
type Config struct {
	// Feed names the nodes and the key's partition.
	Feed feed.Config
	Key  []byte
	// PartitionAmong returns the key's partition before a growth, when the namespace had so many.
	PartitionAmong func(partitions uint32) uint32
	// Archive is the URI of an archive of the namespace; "" for none. Cluster stands for {cluster} in it.
	Archive, Cluster string
	// Since leaves out earlier changes, and Until those from that time on. Zero leaves out none.
	Since, Until time.Time
	// Limit is the number of changes to print, the newest ones; 0 means all.
	Limit int
	// JSON prints lines as `zankv-cdc tail` does, and remarks to Remarks.
	JSON    bool
	Remarks io.Writer
	// Debezium and PlainKeys are tail's options for JSON.
	Debezium, PlainKeys bool
	// Database is the number of the namespace in Feed, if several databases are printed in turn.
	Database *int
	// Full shows values of any length in text.
	Full bool
	// Meter shows the progress. It may be nil.
	Meter *reading.Meter
}

// run is a history that is being printed.
type run struct {
	*Config
	out      *newest
	search   backward.Search
	progress *reading.Part
	// begun says that the output tells where it begins.
	begun bool
	// reached is the position up to which everything was read, and of is its history. next is the number
	// of the next line of the event or snapshot there.
	reached event.Position
	next    uint32
	of      event.History
	found   int
	damage  error   // of the archive
	growths growths // likewise
}

// ErrDamaged marks the error of a history that was printed, although its archive is damaged.
var ErrDamaged = errors.New("history: the archive may lack changes")

// Run prints the history to out. A closed out is no error.
func Run(ctx context.Context, out io.Writer, cfg Config) error {
	r := &run{Config: &cfg, out: newNewest(out, cfg.Limit)}
	if cfg.Database != nil {
		r.remark("Database %d (%s):", *cfg.Database, cfg.Feed.Namespace)
	}
	err := r.find(ctx)
	r.progress.End()
	if ctx.Err() != nil {
		return errors.New("history: it was stopped before the end of the log")
	}
	if err == nil && r.found == 0 {
		when := "older"
		if !cfg.Until.IsZero() {
			when = "older or later"
		}
		r.remark("No change of %s was found. If the key exists, its last change is %s.",
			event.AppendKeyText(nil, cfg.Key), when)
	}
	if closed := r.out.close(); err == nil {
		err = closed
	}
	if term.Closed(err) {
		return nil
	}
	if err == nil && r.damage != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, r.damage)
	}
	return err
}

// read reads the archive only if the log doesn't reach back to Since.
func (r *run) read(ctx context.Context) error {
	if !r.Since.IsZero() {
		r.begun = true // where the output begins was asked for
		err := r.log(ctx, feed.AtTime(r.Since))
		if !lost(err) {
			return err
		}
		r.begun = false
	}
	if r.Archive != "" {
		if err := r.archive(ctx); err != nil {
			return err
		}
	}
	if r.reached.IsZero() {
		return r.log(ctx, feed.Earliest())
	}
	err := r.log(ctx, feed.AfterPosition(r.reached).Of(r.of))
	if lost(err) {
		r.remark("What came after %s is missing: the archive ends there, and the log begins later.", r.reached)
		r.begun, r.reached = false, event.Position{}
		return r.log(ctx, feed.Earliest())
	}
	return err
}

// missing is the error of a log that can't be read from the wanted place, before anything was read.
type missing struct{ error }

func (m missing) Unwrap() error { return m.error }

func lost(err error) bool {
	_, ok := errors.AsType[missing](err)
	return ok
}

// log reads the log from a place to its end, or to the part that the search has covered.
func (r *run) log(ctx context.Context, from feed.From) error {
	r.Feed.From = from
	reader, err := feed.Open(ctx, r.Feed)
	if err != nil {
		return err
	}
	defer reader.Close()
	for first := true; ; first = false {
		item, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if problem, ok := errors.AsType[*feed.Error](err); ok && first && (problem.Kind == feed.Compacted || problem.Kind == feed.Mismatch) {
			return missing{err}
		}
		if err != nil {
			return failure.Unserved(err)
		}
		if item.Event == nil {
			continue
		}
		r.meter(item, reader.Extent(), reader.Extent().Start)
		r.begins("log", &event.Line{Stamp: *item.Stamp, Time: item.Event.Time})
		if r.late(item.Event.Time) || r.search.Covers(item.Stamp) {
			return nil
		}
		for text := range r.changesIn(item) {
			if err := r.change(text); err != nil {
				return err
			}
		}
	}
}

// meter counts an event of a log that is read from the event after an index on.
func (r *run) meter(item *feed.Item, log feed.Extent, after uint64) {
	if r.progress == nil {
		r.progress = r.Meter.Add(log, after)
	}
	r.progress.Read(item)
}

// changesIn yields the lines for an event's changes of the key.
func (r *run) changesIn(item *feed.Item) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := range item.Event.Mutations {
			m := &item.Event.Mutations[i]
			if !m.Concerns(r.Key) {
				continue
			}
			l := event.Line{Stamp: *item.Stamp, Of: uint32(len(item.Event.Mutations)), Time: item.Event.Time}
			if l.Seq, l.Mutation = uint32(i), *m; !yield(r.text(&l, item.Names, m.RemovesKey())) {
				return
			}
		}
	}
}

// archive reads the archive to its end.
func (r *run) archive(ctx context.Context) (err error) {
	if r.growths, err = readGrowths(ctx, r.Config); err != nil {
		return err
	}
	for _, e := range r.growths.eras(r.Config) {
		if err := r.readEra(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) readEra(ctx context.Context, e era) error {
	in, err := archive.Open(r.Archive, r.Feed.Namespace, e.partition, archive.ReadOptions{Cluster: r.Cluster})
	if errors.Is(err, fs.ErrNotExist) {
		r.remark("The archive has nothing of partition %d.", e.partition)
		return nil
	}
	if err != nil {
		return err
	}
	lines := in.Lines()
	defer lines.Close()
	check := chainCheck{since: r.since(), hole: in.Hole()}
	var parser event.Parser
	var l event.Line
	for n := 0; ; n++ {
		if n%1024 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		text, where, err := lines.Next()
		if errors.Is(err, io.EOF) {
			r.reached, r.damage = in.Newest(), cmp.Or(r.damage, check.result(), in.Damage())
			return nil
		}
		if err != nil {
			return err
		}
		if err := parser.Parse(text, &l); err != nil {
			return fmt.Errorf("archive: %s: %w", where, err)
		}
		if index := l.Stamp.Position.Index; index >= e.until {
			r.damage = cmp.Or(r.damage, check.result())
			return nil
		} else if index < e.from {
			continue
		}
		e.from = 0 // a partition that is recreated later has low indexes again
		check.add(&l, parser.Names, where)
		if err := r.archived(&l, parser.Names); err != nil {
			return err
		}
	}
}

// archived handles a line of the archive. An archive may repeat events, and go on with a snapshot
// where it lost its place in the log.
func (r *run) archived(l *event.Line, names event.Names) error {
	missingAfter := l.Stamp.Prev
	if g := r.growths.between(r.reached, l.Stamp.Position); g != nil && l.Stamp.History.Differs(r.of) {
		r.remark("The namespace grew from %d to %d partitions at %s.", g.From, g.To, moment(g.Time))
		missingAfter = g.Start
	} else if l.Stamp.History.Differs(r.of) {
		r.remark("The partition was recreated at %s, so its positions start over.", moment(l.Time))
		r.reached, r.next = event.Position{}, 0
	}
	r.of = cmp.Or(l.Stamp.History, r.of)
	if c := l.Stamp.Position.Compare(r.reached); c < 0 || c == 0 && l.Seq < r.next {
		return nil
	}
	r.reached, r.next = l.Stamp.Position, l.Seq+1
	if l.Kind == event.LineSnapshotBegin {
		r.next = 0
	}
	if r.begins("archive", l); l.Time < r.since() || r.late(l.Time) {
		return nil
	}
	if l.Kind == event.LineSnapshotBegin && !missingAfter.IsZero() && !r.growths.startAt(l.Stamp.Position) {
		r.remark("Changes between %s and %s are missing in the archive, which has the state after them.",
			missingAfter, l.Stamp.Position)
	}
	if (l.Kind == event.LineChange || l.Kind == event.LineSnapshotRow) && l.Mutation.Concerns(r.Key) {
		// Lines don't tell how many elements are left, so only some removals are known as such.
		return r.change(r.text(l, names, !l.Mutation.Op.OnElements() && l.Mutation.RemovesKey()))
	}
	return nil
}

func (r *run) since() int64 {
	if r.Since.IsZero() {
		return 0
	}
	return r.Since.UnixNano()
}

// late reports whether a time is at or after Until.
func (r *run) late(ns int64) bool { return !r.Until.IsZero() && !time.Unix(0, ns).Before(r.Until) }
