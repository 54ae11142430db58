package undo

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cluster/store"
)

// feedPatience is how long a partition may be without a replica that answers.
const feedPatience = 30 * time.Second

// past reads the changes of a database up to the present: those since a backup, or all that the log retains.
type past struct {
	live     *contents.Live
	database int
	window   *window
	base     *backupdir.Backup // nil for none
	// truncated has the partitions whose content before the first change that was read is unknown.
	truncated map[uint32]bool
	// ends has, for each partition, the position up to which its log was read.
	ends []*plan.End
}

// visitor gets an event once for each present partition that may have its keys. owns selects that one's mutations.
type visitor func(partition uint32, in *changefeed.Item, owns func(*event.Mutation) bool) error

func (p *past) String() string {
	if p.base == nil {
		return "the log"
	}
	return "the backup of " + p.base.Manifest.Started.UTC().Format(time.RFC3339) + ", and the changes since"
}

// changes visits the changes of each key in order. nil promises that none is missing from the window's start on.
func (p *past) changes(ctx context.Context, visit visitor) error {
	starts, err := p.readArchive(ctx, visit)
	if err != nil {
		return err
	}
	p.truncated, p.ends = map[uint32]bool{}, make([]*plan.End, len(starts))
	for _, n := range slices.Sorted(maps.Keys(p.window.spans)) {
		err := p.readLog(ctx, n, starts[n], visit)
		if e, ok := errors.AsType[*feed.Error](err); ok && p.base != nil && e.Kind == feed.Compacted {
			return failure.New(failure.Compacted, "name a complete archive with --archive, or leave out --backup",
				"partition %d has a gap: the log begins after %s, and the backup and its archive end earlier",
				n, e.Oldest)
		}
		if err != nil {
			return err
		}
	}
	return p.live.SamePartitions(ctx)
}

// readArchive returns the places at which the partitions' logs continue the archive.
func (p *past) readArchive(ctx context.Context, visit visitor) ([]feed.From, error) {
	starts := make([]feed.From, p.window.cut.Partitions)
	if p.base == nil {
		return starts, nil
	}
	ends, err := pitr.Changes(ctx, p.base.Manifest, func(cut store.Partitioning, item *changefeed.Item) error {
		return p.split(cut, item, visit)
	})
	if err != nil {
		return nil, err
	}
	// A database that was first used after a growth has more partitions than its empty backup.
	empty := !slices.ContainsFunc(ends, func(c backupfmt.Cut) bool { return !c.Position.IsZero() || c.History != 0 })
	if len(ends) != len(starts) && !empty {
		return nil, failure.New(failure.Refused, "wait for the archive's changefeed, or leave out --backup",
			"the backup and its archive end with %d partitions, but the namespace has %d", len(ends), len(starts))
	}
	for n := range starts {
		if starts[n] = feed.AfterPosition(event.Position{}); !empty {
			starts[n] = feed.After(ends[n].Position, ends[n].Chain).Of(ends[n].History)
		}
	}
	return starts, nil
}

func (p *past) readLog(ctx context.Context, n uint32, from feed.From, visit visitor) error {
	r, err := feed.Open(ctx, feed.Config{
		Nodes: p.live.Peer.Nodes(), Namespace: p.live.Namespace, Partition: n, From: from, GiveUp: feedPatience,
	})
	if err != nil {
		return err
	}
	defer r.Close()
	end := &plan.End{}
	p.ends[n] = end
	for checked := p.base != nil; ; {
		item, err := r.Next()
		if end.Position, _ = r.Position(); err == nil && item.Event != nil {
			end.History = item.Stamp.History
		}
		switch {
		case errors.Is(err, io.EOF) && checked:
			return nil
		case errors.Is(err, io.EOF):
			return p.checkStart(n, end.Position, time.Now().UnixNano())
		case err != nil:
			return failure.Unserved(err)
		case item.Event == nil:
			continue
		case !checked:
			checked, err = true, p.checkStart(n, item.Stamp.Prev, item.Event.Time)
		}
		if err == nil {
			err = p.split(p.window.cut, &changefeed.Item{Event: item.Event, Stamp: item.Stamp, Names: item.Names}, visit)
		}
		if err != nil {
			return err
		}
	}
}

// checkStart returns an error if a log may have dropped a part of the window. dropped is the last event that it
// lacks, which is older than a time.
func (p *past) checkStart(n uint32, dropped event.Position, before int64) error {
	for _, g := range p.window.growths {
		if g.Start.GetIndex() == dropped.Index {
			before = g.Time
		}
	}
	from := p.window.spans[n].from
	if p.truncated[n] = !dropped.IsZero(); dropped.IsZero() || from == (bound{}) || from.follows(dropped, before-1) {
		return nil
	}
	return failure.New(failure.Compacted, "add --backup, or start with the oldest change in the log: --from earliest",
		"the log of partition %d may lack a part of the window: it begins after %s, at %s",
		n, dropped, Instant(before))
}

// split visits an event, which was made when the namespace had some partitioning.
func (p *past) split(cut store.Partitioning, item *changefeed.Item, visit visitor) error {
	for i := range item.Event.Mutations {
		if op := item.Event.Mutations[i].Op; !op.Known() {
			return failure.New(failure.NotSupported, "use a newer zankv-repair", "a change has the unknown %s", op)
		}
	}
	heirs := cut.Sharing(item.Stamp.Partition, p.window.cut)
	for heir := range heirs.All() {
		s, ok := p.window.spans[heir]
		if !ok {
			continue
		}
		owns := func(m *event.Mutation) bool {
			return heirs.Count == 1 || m.Op == event.OpRange || p.window.cut.PartitionOf(m.Key) == heir
		}
		err := cmp.Or(s.from.check(cut, item.Stamp), s.until.check(cut, item.Stamp), visit(heir, item, owns))
		if err != nil {
			return err
		}
	}
	return nil
}
