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
	"github.com/zankv/zankv/cdc/event"
)

// Moments is a range of moments that can be restored, from a backup and its archive. If To is before
// From, the archive has yet to reach the backup.
type Moments struct {
	From, To time.Time
	Archive  string // its URI, for people
	Warning  string // the one that restore gives for some of these moments, or ""
}

// Restorable reads the archives of some backups and returns the moments that can be restored in all
// their databases, in order. If an archive has a gap or is damaged, problem says so, and the moments
// are those on both sides. They leave out full syncs too.
func Restorable(ctx context.Context, sets []Set) (all []Moments, problem error) {
	sets = slices.DeleteFunc(withLater(sets), func(s Set) bool { return s[0].Archive == nil })
	slices.SortFunc(sets, func(a, b Set) int { return a[0].Started.Compare(b[0].Started) })
	reached := map[*backupfmt.Manifest]time.Time{}
	warnings := map[string]string{} // by Moments.Archive
	torn := map[string]tears{}      // the same
	var problems []error
	archived := slices.DeleteFunc(slices.Concat(sets...), func(m *backupfmt.Manifest) bool { return m.Archive == nil })
	for _, own := range groups(archived, sourceOf) {
		s := &survey{source: sourceOf(own[0])}
		problem, uri := s.reach(ctx, own, reached), shown(s.URI)
		for _, m := range own {
			warning, err := reachLibraries(ctx, m, reached)
			s.tears.endAt(m)
			problem, warnings[uri] = cmp.Or(problem, err), cmp.Or(warnings[uri], warning)
		}
		problems, torn[uri] = append(problems, cmp.Or(problem, s.tears.problem())), append(torn[uri], s.tears...)
	}
	problem = errors.Join(problems...)
	for _, own := range groups(sets, func(s Set) source { return sourceOf(s[0]) }) {
		all = append(all, torn[shown(own[0][0].Archive.URI)].cut(moments(own, reached, problem == nil))...)
	}
	for i := range all {
		all[i].Warning = warnings[all[i].Archive]
	}
	return all, problem
}

// groups splits a list by a key, and keeps the order.
func groups[T any](list []T, key func(T) source) (all [][]T) {
	for _, item := range list {
		i := slices.IndexFunc(all, func(group []T) bool { return key(group[0]) == key(item) })
		if i < 0 {
			i, all = len(all), append(all, nil)
		}
		all[i] = append(all[i], item)
	}
	return all
}

// survey reads the archive of one database.
type survey struct {
	source
	tears tears
}

// reach notes the time up to which the archive continues all partitions of each backup. The backups
// are in order.
func (s *survey) reach(
	ctx context.Context, backups []*backupfmt.Manifest, reached map[*backupfmt.Manifest]time.Time,
) (problem error) {
	var starts []*backupfmt.Manifest
	eras, grown := make([][]era, len(backups)), map[event.Position]*backupfmt.Manifest{}
	for i, b := range backups {
		var err error
		eras[i], err = erasOf(b, &s.Archive)
		problem, starts = cmp.Or(problem, err), append(starts, eras[i][0].Manifest)
		for _, e := range eras[i][1:] {
			if grown[e.growth.Start] == nil {
				grown[e.growth.Start], starts = e.Manifest, append(starts, e.Manifest)
			}
		}
	}
	slices.SortStableFunc(starts, func(a, b *backupfmt.Manifest) int { return cmp.Compare(a.Partitions, b.Partitions) })
	problem = cmp.Or(problem, s.reachInEra(ctx, starts, reached))
	for i, b := range backups {
		reached[b] = reached[eras[i][0].Manifest]
		for _, e := range eras[i][1:] {
			if after := reached[grown[e.growth.Start]]; reached[b].UnixNano() == e.growth.Time && after.After(reached[b]) {
				reached[b] = after
			}
		}
	}
	return problem
}

// reachInEra is reach up to the next growth.
func (s *survey) reachInEra(
	ctx context.Context, backups []*backupfmt.Manifest, reached map[*backupfmt.Manifest]time.Time,
) (problem error) {
	for n := range uint32(maxPartitions(backups)) {
		var cuts []*backupfmt.Cut
		var of []*backupfmt.Manifest
		for _, b := range backups {
			if at := slices.IndexFunc(b.Cuts, func(c backupfmt.Cut) bool { return c.Partition == n }); at >= 0 {
				cuts, of = append(cuts, &b.Cuts[at]), append(of, b)
			}
		}
		ends, err := s.ends(ctx, n, cuts)
		problem = cmp.Or(problem, err) // one is enough: the partitions mostly share it
		for i, end := range ends {
			if least, ok := reached[of[i]]; !ok || end.Before(least) {
				reached[of[i]] = end
			}
		}
	}
	return problem
}

// moments returns the moments that an archive adds to its backups, which are in order.
func moments(sets []Set, reached map[*backupfmt.Manifest]time.Time, healthy bool) (all []Moments) {
	for i, s := range sets {
		next := Moments{To: reached[s[0]], Archive: shown(s[0].Archive.URI)}
		for _, m := range s {
			if from := begin(m); from.After(next.From) {
				next.From = from
			}
			to := reached[m]
			if until := unusedUntil(sets, m.Namespace); until.After(to) {
				to = until
			}
			if to.Before(next.To) {
				next.To = to
			}
		}
		next.To = next.To.Truncate(time.Second)
		if last := len(all) - 1; last >= 0 && !next.From.After(all[last].To) {
			if next.To.After(all[last].To) {
				all[last].To = next.To
			}
		} else if !next.To.Before(next.From) || last < 0 && i == len(sets)-1 && healthy {
			all = append(all, next)
		}
	}
	return all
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
	return nextSecond(time.Unix(0, first))
}

func nextSecond(t time.Time) time.Time { return t.Add(time.Second - 1).Truncate(time.Second) }

// ends returns for each cut of a partition the time up to which the archive continues it. The cuts
// are in order, so that each event is read once.
func (s *survey) ends(ctx context.Context, partition uint32, cuts []*backupfmt.Cut) (all []time.Time, problem error) {
	r, err := Read(&s.Archive, s.cluster, s.namespace, partition)
	if err != nil {
		return make([]time.Time, len(cuts)), err
	}
	var problems []error
	for len(all) < len(cuts) {
		n, end, err := s.follow(ctx, r, cuts[len(all):])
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
func (s *survey) follow(ctx context.Context, r *archive.Reader, cuts []*backupfmt.Cut,
) (passed int, end time.Time, err error) {
	stream, err := After(ctx, r, cuts[0])
	if err != nil {
		return 1, time.Time{}, err
	}
	defer stream.Close()
	var syncing tear
	defer s.tears.leave(&syncing)
	at, chain := cuts[0].Position, cuts[0].Chain
	for {
		for passed < len(cuts) && cuts[passed].Position == at && cuts[passed].Chain == chain {
			passed++
			s.tears.leave(&syncing)
		}
		item, err := stream.Next(ctx)
		if errors.Is(err, io.EOF) && stream.growth != nil {
			return passed, time.Unix(0, stream.growth.Time), nil
		}
		if errors.Is(err, io.EOF) {
			end, _, err := r.End()
			return passed, end, cmp.Or(err, r.Damage())
		}
		if err != nil {
			return passed, end, err
		}
		if item.Event == nil {
			end = time.Unix(0, item.Time)
			continue
		}
		s.tears.add(&syncing, item)
		end, at, chain = time.Unix(0, item.Event.Time), item.Stamp.Position, item.Stamp.Chain
	}
}
