package pitr

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
)

// era is the part of an archive in which the namespace has one number of partitions. The first era of a backup begins
// at its cuts, and each growth begins another one.
type era struct {
	*backupfmt.Manifest
	growth *event.Growth // nil in the first era
}

// erasOf returns the eras of a backup in an archive, which may be nil.
func erasOf(base *backupfmt.Manifest, at *backupfmt.Archive) ([]era, error) {
	all := []era{{Manifest: base}}
	if at == nil || len(base.Cuts) == 0 {
		return all, nil
	}
	first := &base.Cuts[0]
	r, err := Read(at, base.Cluster, base.Namespace, first.Partition)
	if err != nil {
		return all, nil // reading the archive reports that
	}
	notes, err := growthsAfter(context.Background(), r, first)
	if err != nil {
		return all, err
	}
	if first.Position.IsZero() && first.History == 0 { // see Empty: the database may have begun after a growth
		n := len(base.Cuts)
		for len(notes) == 0 && isArchived(base, at, uint32(n)) {
			n++
		}
		if len(notes) > 0 {
			n = int(notes[0].From)
		}
		all[0].Manifest = withCuts(base, n, *first)
	}
	for _, note := range notes {
		start := backupfmt.Cut{Position: note.Start, Clock: note.Time, Time: time.Unix(0, note.Time).UTC()}
		all = append(all, era{withCuts(base, int(note.To), start), &note.Growth})
	}
	return all, nil
}

// withCuts returns a manifest whose partitions all have the same cut.
func withCuts(base *backupfmt.Manifest, partitions int, c backupfmt.Cut) *backupfmt.Manifest {
	m := *base
	m.Partitions, m.Cuts = partitions, nil
	for c.Partition = range uint32(partitions) {
		m.Cuts = append(m.Cuts, c)
	}
	return &m
}

// isArchived reports whether an archive has something of a partition from after a backup.
func isArchived(m *backupfmt.Manifest, at *backupfmt.Archive, partition uint32) bool {
	until, err := endOf(m, at, partition)
	return err == nil && until.After(m.Started)
}

// growthsAfter returns the growths that continue a cut's history.
func growthsAfter(ctx context.Context, r *archive.Reader, c *backupfmt.Cut) ([]archive.Growth, error) {
	notes, err := r.GrowthsAfter(ctx, c.Position)
	if len(notes) > 0 && notes[0].Ended.Differs(c.History) {
		return nil, err
	}
	return notes, err
}

// read opens a partition's archive. It returns nil if that has yet to continue after the era's growth.
func (e era) read(at *backupfmt.Archive, partition uint32) (*archive.Reader, error) {
	r, err := Read(at, e.Cluster, e.Namespace, partition)
	if e.growth != nil && (missing(err) || err == nil && r.Newest().Compare(e.growth.Start) < 0) {
		return nil, nil
	}
	return r, err
}

// absent returns the error for a partition that read doesn't find. Lost files look the same as a changefeed
// that has stopped at the growth.
func (e era) absent(partition uint32) error {
	return fmt.Errorf("the archive has nothing of partition %d since %s", partition, e.growth)
}

// eras returns the eras from a backup up to the one that has the moment.
func (m *Moment) eras(base *backupfmt.Manifest, at *backupfmt.Archive) ([]era, error) {
	all, err := erasOf(base, at)
	for i := 1; i < len(all) && err == nil; i++ {
		g := all[i].growth
		switch {
		case m.Positions != nil && len(m.Positions) < int(g.To):
			for n, p := range m.Positions {
				if p.Compare(g.Start) >= 0 {
					return nil, failure.Misuse(fmt.Errorf("%d=%s is from after %s: name a position for each partition", n, p, g))
				}
			}
			return all[:i], nil
		case !m.Time.IsZero() && m.Time.UnixNano() < g.Time:
			return all[:i], nil
		}
	}
	return all, err
}
