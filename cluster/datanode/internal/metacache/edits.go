package metacache

import (
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/meta"
)

// recordEdits writes the edits that v has and known lacks to the audit log. It runs before v is saved, so
// a crash may repeat a line, but loses none.
func recordEdits(log *audit.Log, known, v *meta.View) {
	for name, ns := range v.Namespaces {
		var seen []meta.Edit
		if was := known.Namespaces[name]; was != nil {
			seen = was.Edits
		}
		for _, e := range ns.Edits {
			if slices.ContainsFunc(seen, func(old meta.Edit) bool { return old.Time.Equal(e.Time) }) {
				continue
			}
			details := map[string]string{"namespace": name, "made": e.Time.Format(time.RFC3339)}
			maps.Copy(details, e.Settings)
			log.Record(audit.Entry{Who: e.User, From: e.Host, What: e.Command, Details: details})
		}
	}
}
