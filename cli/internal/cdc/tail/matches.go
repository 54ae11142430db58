package tail

import (
	"sync/atomic"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// Matches records which tables and key patterns of a filter have selected a mutation, so that a typing
// error doesn't look like an idle table. The formats of all partitions share it.
type Matches struct{ selectors []*selector }

type selector struct {
	name    string
	matcher *message.Matcher
	matched atomic.Bool
}

// watch adds the selectors of a valid filter.
func (m *Matches) watch(f changefeed.Filter, content ContentFilter) {
	add := func(name string, part changefeed.Filter) {
		matcher, _ := message.Compile(part, "") // only ops and origins can be invalid
		m.selectors = append(m.selectors, &selector{name: name, matcher: matcher})
	}
	for _, table := range f.Tables {
		add("--table "+table, changefeed.Filter{Tables: []string{table}})
	}
	for _, pattern := range f.Keys {
		add("--key "+pattern, changefeed.Filter{Keys: []string{pattern}})
	}
	if len(m.selectors) == 0 && !f.IsZero() {
		add("--op or --origin", changefeed.Filter{})
	}
	if !content.IsZero() {
		add("--field or --value", changefeed.Filter{})
	}
}

// note records a mutation that has passed the whole filter.
func (m *Matches) note(mutation *event.Mutation, names event.Names) {
	for _, s := range m.selectors {
		if !s.matched.Load() && s.matcher.Match(mutation, names) {
			s.matched.Store(true)
		}
	}
}

// Missing returns the options for which no mutation has passed the filter.
func (m *Matches) Missing() (names []string) {
	for _, s := range m.selectors {
		if !s.matched.Load() {
			names = append(names, s.name)
		}
	}
	return names
}
