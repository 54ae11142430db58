package pitr

import (
	"context"
	"slices"

	"github.com/zankv/zankv/backupfmt"
)

// libraries gives the new manifest the libraries of functions and the indexes of the moment. A backup
// of some tables, types or keys has none.
func (r *run) libraries(ctx context.Context, next *backupfmt.Manifest) error {
	if r.Archive == nil || r.Only.some() || !HasLibraries(next) {
		return nil
	}
	for _, c := range r.Base.Manifest.Cuts {
		if c.Partition != 0 {
			continue
		}
		in, err := Read(r.Archive, next.Cluster, next.Namespace, 0)
		if err != nil {
			return err
		}
		var time int64
		if !r.To.Time.IsZero() {
			time = r.To.Time.UnixNano()
		}
		codes := slices.Concat(next.Libraries, next.Indexes)
		at, err := in.LibrariesAt(ctx, codes, c.Clock, time, r.To.Positions[0])
		r.result.LibrariesUsed = at.Used || len(codes) > 0 && r.Base.Manifest.Databases != nil
		next.Libraries, next.Indexes, r.result.LibrariesUnknown = at.Codes, at.Indexes, at.Unknown
		return err
	}
	return nil
}

// HasLibraries reports whether a backup has all libraries of functions that its namespace had.
func HasLibraries(m *backupfmt.Manifest) bool {
	return m != nil && (len(m.Libraries)+len(m.Indexes) > 0 || m.Table == nil && len(m.Types) == len(backupfmt.Types))
}
