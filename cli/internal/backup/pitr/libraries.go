package pitr

import (
	"context"

	"github.com/zankv/zankv/backupfmt"
)

// libraries gives the new manifest the libraries of functions of the moment. A backup of some tables,
// types or keys has none.
func (r *run) libraries(ctx context.Context, next *backupfmt.Manifest) error {
	if r.Archive == nil || r.Only.some || !HasLibraries(next) {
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
		at, err := in.LibrariesAt(ctx, next.Libraries, c.Clock, time, r.To.Positions[0])
		r.result.LibrariesUsed = at.Used || len(next.Libraries) > 0 && r.Base.Manifest.Databases != nil
		next.Libraries, r.result.LibrariesUnknown = at.Codes, at.Unknown
		return err
	}
	return nil
}

// HasLibraries reports whether a backup has all libraries of functions that its namespace had.
func HasLibraries(m *backupfmt.Manifest) bool {
	return m != nil && (len(m.Libraries) > 0 || m.Table == nil && len(m.Types) == len(backupfmt.Types))
}
