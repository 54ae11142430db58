package undo

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/conflict"
)

// verdict says what a mutation has to do with the damage.
type verdict uint8

const (
	good verdict = iota
	// suspect is a good mutation whose command may have read another key's damage.
	suspect
	bad
	// The others are bad too, but the plan leaves their keys. A mutation is torn if the filters select only some keys
	// of its transaction, and copied if a full sync has brought a write of the window.
	torn
	copied
)

func (v verdict) damages() bool { return v >= bad }

// selection tells bad changes from good ones in a database.
type selection struct {
	*window
	filter, keyFilter *message.Matcher
	content           tail.ContentFilter
	commands          []string
	seen              *Seen
	guards            map[uint32]*syncGuard // by partition; empty unless full syncs are selected

	// marked has the keys of the bad changes, and suspected those of the others that aren't good. Both have a few more.
	marked, suspected pitr.Touched
	damage            map[uint32]*damage // by partition
	verdicts          []verdict          // of the last event
}

// damage describes the bad changes of a partition.
type damage struct {
	// first and last are indexes. An open window ends at the last, although the log grows.
	first, last uint64
	kinds       kinds
}

func newSelection(o *Options, w *window, seen *Seen) (s *selection, err error) {
	s = &selection{window: w, content: o.Content, commands: o.Commands, seen: seen, damage: map[uint32]*damage{}}
	if slices.Contains(o.Commands, conflict.TakeoverCommand) {
		s.guards = map[uint32]*syncGuard{}
		for n := range w.spans {
			s.guards[n] = &syncGuard{based: o.Backup != ""}
		}
	}
	if s.filter, err = message.Compile(o.Filter, o.Live.Cluster()); err != nil {
		return nil, failure.Misuse(err)
	}
	s.keyFilter, err = message.Compile(changefeed.Filter{Tables: o.Filter.Tables, Keys: o.Filter.Keys}, "")
	return s, err
}

func (s *selection) empty() bool { return len(s.damage) == 0 }

func (s *selection) hasKey(key []byte) bool {
	return s.keyFilter.Match(&event.Mutation{Op: event.OpDel, Key: key}, nil)
}

// concerns reports whether a key may have a change that isn't good. A range is bad only for the keys that
// hasKey accepts.
func (s *selection) concerns(partition uint32, key []byte) bool {
	return s.marked.Has(partition, key) && s.hasKey(key) || s.suspected.Has(partition, key)
}

// mark notes an event of the first reading.
func (s *selection) mark(partition uint32, in *changefeed.Item, _ func(*event.Mutation) bool) error {
	if g := s.guards[partition]; g != nil {
		if err := g.check(s.spans[partition], in); err != nil {
			return err
		}
	}
	index := in.Stamp.Position.Index
	for group, verdicts := range s.groups(partition, in, s.seen) {
		joined := sync.OnceValue(func() bool {
			return slices.ContainsFunc(group, func(m event.Mutation) bool { return s.concerns(partition, m.Key) })
		})
		for i, v := range verdicts {
			m, d := &group[i], s.damage[partition]
			if d == nil && v.damages() {
				d = &damage{first: index}
				s.damage[partition] = d
			}
			switch {
			case d == nil:
				continue
			case v.damages() && m.Op == event.OpRange:
				s.marked.AddRange(partition, m.Key, m.Value)
			case v == bad:
				s.marked.Add(m.Key)
			case v.damages(), borrowedKinds(m)&d.kinds != 0, has(m, joint) && joined():
				s.suspected.Add(m.Key)
			default:
				continue
			}
			if d.kinds |= kindsOf(m); v.damages() {
				d.last = index
			}
		}
	}
	return nil
}

// judge yields the mutations of an event in the second reading.
func (s *selection) judge(partition uint32, in *changefeed.Item) iter.Seq2[*event.Mutation, verdict] {
	d, index := cmp.Or(s.damage[partition], &damage{first: math.MaxUint64}), in.Stamp.Position.Index
	return func(yield func(*event.Mutation, verdict) bool) {
		for group, verdicts := range s.groups(partition, in, nil) {
			for i, v := range verdicts {
				m := &group[i]
				if index > d.last {
					v = good
				}
				if v == good && index >= d.first && s.suspected.Has(partition, m.Key) &&
					(borrowing()[m.Command] || has(m, joint)) {
					v = suspect
				}
				if !yield(m, v) {
					return
				}
			}
		}
	}
}

// groups yields the mutations of each command or transaction, with verdicts that don't tell suspect from good.
func (s *selection) groups(partition uint32, in *changefeed.Item, seen *Seen) iter.Seq2[[]event.Mutation, []verdict] {
	span := s.spans[partition]
	return func(yield func([]event.Mutation, []verdict) bool) {
		for rest := in.Event.Mutations; len(rest) > 0; rest = rest[len(s.verdicts):] {
			s.verdicts = s.verdicts[:0]
			for i := 0; i < len(rest) && rest[i].Group == rest[0].Group; i++ {
				s.verdicts = append(s.verdicts, s.verdict(&span, &rest[i], in, seen))
			}
			group := rest[:len(s.verdicts)]
			if tear(group, s.verdicts); !yield(group, s.verdicts) {
				return
			}
		}
	}
}

// verdict judges a mutation by itself.
func (s *selection) verdict(span *span, m *event.Mutation, in *changefeed.Item, seen *Seen) verdict {
	at, written := in.Stamp.Position, in.Event.Time
	switch fullSync := m.Command == conflict.TakeoverCommand; {
	case m.Expires(): // that is no write: it follows from the expiry
		return good
	case span.sync != nil:
		if !span.sync.has(m, in) || !s.filter.Match(m, in.Names) || !s.content.Match(m) {
			return good
		}
		seen.note(m, written, true, true, false)
		return bad
	case fullSync && !slices.Contains(s.commands, m.Command):
		if span.from.follows(at, written) || !span.has(at, span.from.time) {
			return good
		}
		seen.noteFullSync(written)
		if span.from.time != 0 && span.has(at, m.Version.Time) && s.hasKey(m.Key) && s.content.Match(m) {
			return copied
		}
		return good
	case m.Origin != nil && !fullSync:
		written = m.Version.Time
	}
	name, _, _ := strings.Cut(m.Command, "|")
	passes := s.filter.Match(m, in.Names) && s.content.Match(m) &&
		(s.commands == nil || slices.Contains(s.commands, name) || slices.Contains(s.commands, m.Command))
	inside := span.has(at, written)
	if seen.note(m, written, passes, inside, span.from.follows(at, written)); passes && inside {
		return bad
	}
	return good
}

// tear changes the verdicts of a transaction if only some of its keys have a bad mutation.
func tear(group []event.Mutation, verdicts []verdict) {
	if !slices.Contains(verdicts, bad) || !slices.Contains(verdicts, good) {
		return
	}
	selected, parted := map[string]bool{}, false
	for i, v := range verdicts {
		if v == bad {
			selected[string(group[i].Key)] = true
		}
	}
	for i := range group {
		m := &group[i]
		named := !m.Expires() && m.Op != event.OpRange && m.Command != conflict.TakeoverCommand
		if named && !has(m, command.Flushes) && !selected[string(m.Key)] {
			verdicts[i], parted = bad, true
		}
	}
	for i, v := range verdicts {
		if v == bad && parted {
			verdicts[i] = torn
		}
	}
}

// split divides a bad mutation into the elements that the filters select, and the others. rest may be nil.
func (s *selection) split(m *event.Mutation) (selected, rest *event.Mutation) {
	if s.content.IsZero() || !divided(m.Type) || (&change{Mutation: m}).replaces() {
		return m, nil
	}
	selected, rest = new(*m), new(*m)
	selected.Elements, rest.Elements = nil, nil
	for _, e := range m.Elements {
		if s.content.MatchElement(m, &e) {
			selected.Elements = append(selected.Elements, e)
		} else {
			rest.Elements = append(rest.Elements, e)
		}
	}
	if selected.Elements == nil || rest.Elements == nil {
		return m, nil
	}
	selected.Count, rest.Whole = math.MaxInt64, false // nobody knows the count in between
	return selected, rest
}
