package pitr

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cluster/store"
)

// Changes visits the events in a backup's archive that follow the backup, with the partitioning of their time.
// Those of one key come in order. It returns the last event of each of the last partitions, by number. A partition
// that the archive has yet to begin ends where it starts, so the caller must continue all of them from the log.
func Changes(ctx context.Context, base *backupfmt.Manifest, visit func(store.Partitioning, *changefeed.Item) error,
) (ends []backupfmt.Cut, err error) {
	eras, err := erasOf(base, base.Archive)
	if err != nil {
		return nil, err
	}
	for n, e := range eras {
		ends = slices.Clone(e.Cuts)
		for i := 0; i < len(ends) && base.Archive != nil; i++ {
			c, last := &ends[i], n == len(eras)-1
			in, err := e.read(base.Archive, c.Partition)
			switch {
			case in != nil:
				err = e.visit(ctx, in, c, visit)
			case last && missing(err) && c.Position.IsZero():
				err = nil
			case !last && err == nil:
				err = e.absent(c.Partition)
			}
			if err == nil && !last {
				err = endsAtGrowth(ctx, in, c, eras[n+1])
			}
			if err != nil {
				return nil, err
			}
		}
	}
	slices.SortFunc(ends, func(a, b backupfmt.Cut) int { return cmp.Compare(a.Partition, b.Partition) })
	return ends, nil
}

// endsAtGrowth returns an error if a partition lacks the note of a growth. Only that proves where its events end.
func endsAtGrowth(ctx context.Context, in *archive.Reader, c *backupfmt.Cut, next era) error {
	notes, err := growthsAfter(ctx, in, c)
	if err == nil && (len(notes) == 0 || notes[0].Start != next.growth.Start) {
		return next.absent(c.Partition)
	}
	return err
}

// visit reads a partition's events from a cut to the era's end, and moves the cut there.
func (e era) visit(ctx context.Context, in *archive.Reader, c *backupfmt.Cut,
	visit func(store.Partitioning, *changefeed.Item) error,
) error {
	stream, err := After(ctx, in, new(*c))
	if err != nil {
		return err
	}
	defer stream.Close()
	for {
		item, err := stream.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && item.Event != nil {
			c.Position, c.Chain, c.History = item.Stamp.Position, item.Stamp.Chain, item.Stamp.History
			err = visit(partitioning(e.Manifest), item)
		}
		if err != nil {
			return err
		}
	}
}

// Rows checks a backup, and visits mutations that write the wanted keys. A large key has several.
func Rows(ctx context.Context, b *backupdir.Backup, wants func(key []byte) bool, visit func(*event.Mutation) error,
) error {
	err := b.CompareChecksums()
	for i := 0; i < len(b.Files) && err == nil; i++ {
		var in *backupdir.Input
		if in, err = b.Open(&b.Files[i]); err == nil {
			err = errors.Join(fileRows(ctx, in, wants, visit), in.Close())
		}
	}
	return err
}

func fileRows(ctx context.Context, in *backupdir.Input, wants func([]byte) bool, visit func(*event.Mutation) error,
) error {
	var key []byte
	rows := rowMaker{kind: in.Header().Type}
	for wanted := false; ctx.Err() == nil; {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && rec.Begins {
			key = in.Header().LogicalKey(key[:0], rec.Key)
			wanted = wants(key)
		}
		if err == nil && wanted {
			err = visit(rows.next(key, rec))
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}
