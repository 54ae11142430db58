package feeds

import (
	"net/url"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
)

// NamesKeys reports whether a changefeed of a namespace needs each removed key by name. A reader that the
// node doesn't know of yet meets a range, and takes the whole state again.
func (sv *Service) NamesKeys(namespace string) bool {
	if registry := sv.o.Registry; registry != nil {
		for _, f := range registry.View().Feeds {
			if f.Spec.Namespace == namespace && needsNames(&f.Spec) {
				return true
			}
		}
	}
	return false
}

// needsNames reports whether a changefeed's readers expect a record for each key that is removed.
// Either they keep a table by key, or a filter by op may hide ranges from them. Changes in a
// compacted topic always have such a filter.
func needsNames(s *changefeed.Spec) bool {
	_, options, _ := strings.Cut(s.SinkURI, "?")
	query, _ := url.ParseQuery(options) // the sink has checked them
	return s.Records == changefeed.States || s.Format == changefeed.Debezium || len(s.Filter.Ops) > 0 ||
		s.Keyed() && query.Has("tombstones")
}
