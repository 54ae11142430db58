package pitr

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/archive"
)

// Moments is a range of moments that can be restored, from a backup and its archive. If To is before
// From, the archive has yet to reach the backup.
type Moments struct {
	From, To time.Time
	Archive  string // its URI, for people
}

// Restorable reads the archives of some backups and returns the moments that can be restored, in
// order. If an archive has a gap or is damaged, problem says so, and the moments are those on both
// sides.
func Restorable(ctx context.Context, backups []*backupfmt.Manifest) (all []Moments, problem error) {
	backups = slices.SortedFunc(slices.Values(backups), func(a, b *backupfmt.Manifest) int { return a.Started.Compare(b.Started) })
	var seen []source
	var problems []error
	for _, m := range backups {
		if m.Archive == nil || slices.Contains(seen, sourceOf(m)) {
			continue
		}
		seen = append(seen, sourceOf(m))
		var own []*backupfmt.Manifest
		for _, b := range backups {
			if b.Archive != nil && sourceOf(b) == sourceOf(m) {
				own = append(own, b)
			}
		}
		found, err := sourceOf(m).moments(ctx, own)
		all, problems = append(all, found...), append(problems, err)
	}
	return all, errors.Join(problems...)
}

// moments returns the moments that the archive adds to some backups, which are in order.
func (s source) moments(ctx context.Context, backups []*backupfmt.Manifest) (all []Moments, problem error) {
	reached := make([]time.Time, len(backups)) // by all partitions of the backup
	for n := range uint32(maxPartitions(backups)) {
		var cuts []*backupfmt.Cut
		var of []int
		for i, b := range backups {
			if at := slices.IndexFunc(b.Cuts, func(c backupfmt.Cut) bool { return c.Partition == n }); at >= 0 {
				cuts, of = append(cuts, &b.Cuts[at]), append(of, i)
			}
		}
		ends, err := s.ends(ctx, n, cuts)
		problem = cmp.Or(problem, err) // one is enough: the partitions mostly share it
		for i, end := range ends {
			if r := &reached[of[i]]; r.IsZero() || end.Before(*r) {
				*r = end
			}
		}
	}
	for i, b := range backups {
		next := Moments{From: begin(b), To: reached[i].Truncate(time.Second), Archive: shown(s.URI)}
		if last := len(all) - 1; last >= 0 && !next.From.After(all[last].To) {
			if next.To.After(all[last].To) {
				all[last].To = next.To
			}
		} else if !next.To.Before(next.From) || last < 0 && i == len(backups)-1 && problem == nil {
			all = append(all, next)
		}
	}
	return all, problem
}

func maxPartitions(backups []*backupfmt.Manifest) (n int) {
	for _, b := range backups {
		n = max(n, b.Partitions)
	}
	return n
}

// begin returns the first full second that a backup can be brought to.
func begin(m *backupfmt.Manifest) time.Time {
	var first int64
	for i := range m.Cuts {
		first = max(first, m.Cuts[i].Clock)
	}
	return time.Unix(0, first).Add(time.Second - 1).Truncate(time.Second)
}

// ends returns for each cut of a partition the time up to which the archive continues it. The cuts
// are in order, so that each event is read once.
func (s source) ends(ctx context.Context, partition uint32, cuts []*backupfmt.Cut) (all []time.Time, problem error) {
	r, err := Read(&s.Archive, s.cluster, s.namespace, partition)
	if err != nil {
		return make([]time.Time, len(cuts)), err
	}
	var problems []error
	for len(all) < len(cuts) {
		n, end, err := follow(ctx, r, cuts[len(all):])
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		problems = append(problems, err)
		all = append(all, slices.Repeat([]time.Time{end}, n)...)
	}
	return all, errors.Join(problems...)
}

// follow reads the archive behind the first cut, up to its end or a problem. It returns the number
// of cuts that it passed, and the time that it reached.
func follow(ctx context.Context, r *archive.Reader, cuts []*backupfmt.Cut) (passed int, end time.Time, err error) {
	stream, err := After(ctx, r, cuts[0])
	if err != nil {
		return 1, time.Time{}, err
	}
	defer stream.Close()
	at, chain := cuts[0].Position, cuts[0].Chain
	for {
		for passed < len(cuts) && cuts[passed].Position == at && cuts[passed].Chain == chain {
			passed++
		}
		item, err := stream.Next(ctx)
		if errors.Is(err, io.EOF) {
			end, _, err := r.End()
			return passed, end, err
		}
		if err != nil {
			return passed, end, err
		}
		if item.Event == nil {
			end = time.Unix(0, item.Time)
			continue
		}
		end, at, chain = time.Unix(0, item.Event.Time), item.Stamp.Position, item.Stamp.Chain
	}
}
