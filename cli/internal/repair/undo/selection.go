package undo

import (
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
)

// selection tells bad changes from good ones in a database.
type selection struct {
	*window
	filter, keyFilter *message.Matcher
	commands          []string

	// damaged has the keys of the bad changes, and a few others.
	damaged pitr.Touched
	// last has the index of each partition's last bad change. An open window ends there, although the log grows.
	last map[uint32]uint64
}

func newSelection(o *Options, w *window) (s *selection, err error) {
	s = &selection{window: w, commands: o.Commands, last: map[uint32]uint64{}}
	if s.filter, err = message.Compile(o.Filter, o.Live.Cluster()); err != nil {
		return nil, failure.Misuse(err)
	}
	s.keyFilter, err = message.Compile(changefeed.Filter{Tables: o.Filter.Tables, Keys: o.Filter.Keys}, "")
	return s, err
}

// mark notes a change of the first reading.
func (s *selection) mark(partition uint32, m *event.Mutation, in *changefeed.Item) error {
	if !s.passes(partition, m, in) {
		return nil
	}
	if s.last[partition] = in.Stamp.Position.Index; m.Op == event.OpRange {
		s.damaged.AddRange(partition, m.Key, m.Value)
	} else {
		s.damaged.Add(m.Key)
	}
	return nil
}

func (s *selection) empty() bool { return len(s.last) == 0 }

// has reports whether mark has found a change to be bad. A range is bad only for the keys that hasKey accepts.
func (s *selection) has(partition uint32, m *event.Mutation, in *changefeed.Item) bool {
	return in.Stamp.Position.Index <= s.last[partition] && s.passes(partition, m, in)
}

func (s *selection) hasKey(key []byte) bool {
	return s.keyFilter.Match(&event.Mutation{Op: event.OpDel, Key: key}, nil)
}

// passes leaves out the removal of expired data, because that is no write. It follows from the expiry.
func (s *selection) passes(partition uint32, m *event.Mutation, in *changefeed.Item) bool {
	span, ok := s.spans[partition]
	name, _, _ := strings.Cut(m.Command, "|")
	return ok && span.has(in.Stamp.Position, in.Event.Time) && !m.Expires() && s.filter.Match(m, in.Names) &&
		(s.commands == nil || slices.Contains(s.commands, name) || slices.Contains(s.commands, m.Command))
}
