package pitr

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// source is an archive of a namespace.
type source struct {
	backupfmt.Archive
	cluster, namespace string
}

func sourceOf(m *backupfmt.Manifest) source { return source{*m.Archive, m.Cluster, m.Namespace} }

// Trim removes the beginnings of archives that no moment since a time needs. sets are the backups
// that remain. It returns a line for each archive from which something is removed. With dry,
// nothing is.
func Trim(sets []Set, since time.Time, dry bool) (done []string, err error) {
	left := slices.Concat(withLater(sets)...)
	var seen []source
	for _, m := range left {
		if m.Archive == nil || slices.Contains(seen, sourceOf(m)) {
			continue
		}
		seen = append(seen, sourceOf(m))
		line, err := sourceOf(m).trim(basesOf(m, left, since), dry)
		if err != nil {
			return done, err
		}
		if line != "" {
			done = append(done, line)
		}
	}
	return done, nil
}

// basesOf returns the backups of the same namespace as m from which moments since a time are
// restored. The latest complete one before that time replaces all earlier ones, such as that of a
// single table.
func basesOf(m *backupfmt.Manifest, left []*backupfmt.Manifest, since time.Time) (bases []*backupfmt.Manifest) {
	var first time.Time
	for _, b := range left {
		if b.Cluster == m.Cluster && b.Namespace == m.Namespace {
			bases = append(bases, b)
			if b.Whole() && b.Finished.Before(since) && b.Finished.After(first) {
				first = b.Finished
			}
		}
	}
	return slices.DeleteFunc(bases, func(b *backupfmt.Manifest) bool { return b.Finished.Before(first) })
}

func (s source) trim(bases []*backupfmt.Manifest, dry bool) (string, error) {
	needed := map[uint32][]event.Position{}
	oldest := slices.MinFunc(bases, func(a, b *backupfmt.Manifest) int { return a.Started.Compare(b.Started) })
	for _, b := range bases {
		for _, c := range b.Cuts {
			needed[c.Partition] = append(needed[c.Partition], c.Position)
		}
	}
	segments, size := 0, int64(0)
	for partition, after := range needed {
		if len(after) < len(bases) { // a backup from before a growth needs all of a new partition
			continue
		}
		r, err := Read(&s.Archive, s.cluster, s.namespace, partition)
		if f, ok := errors.AsType[*failure.Failure](err); ok && f.Code == failure.NotFound {
			continue
		}
		if err != nil {
			return "", err
		}
		n, bytes := r.Unneeded(after...)
		segments, size = segments+n, size+bytes
		if !dry {
			if err := r.RemoveOldest(n); err != nil {
				return "", err
			}
		}
	}
	if segments == 0 {
		return "", nil
	}
	return fmt.Sprintf("%s (%s) from before %s in %s", term.Count(segments, "segment"), bytesize.Text(size), oldest.Started.UTC().Format(time.RFC3339), shown(s.URI)), nil
}
