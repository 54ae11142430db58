package message

import (
	"context"

	"github.com/zankv/zankv/cdc/event"
)

// oldValues makes records of state with the old value, from the event alone. A key's first mutation in
// an event tells what the key held (event.Before.Content), and the mutations lead from there to its
// new content. So each command gives each of its keys one record, whose old value is the new one of
// the record before.
//
// If the event doesn't tell, the key is read later, as without old values.
type oldValues struct {
	keys event.Fold
	// known has the keys whose content is in keys. Its values say whether the key is in changed.
	known   map[string]bool
	changed []event.StateRow // by the current command
}

func (o *oldValues) reset() {
	if o.known != nil {
		*o = oldValues{}
	}
}

// fold applies a mutation to the content of its key. It returns false if that content isn't known.
func (s *stateWriter) fold(m *event.Mutation) bool {
	o := &s.old
	listed, known := o.known[string(m.Key)]
	// A damaged old value is as good as none. A large value isn't copied, since no record could hold it.
	large := contentBytes(m) > s.out.maxBytes || m.Type == event.TypeBitmap && m.Count > uint64(s.out.maxBytes)
	if large || !known && (len(m.Before.Content) == 0 || o.keys.Rewind(m) != nil) {
		return false
	}
	if !listed {
		if o.known == nil {
			o.known = map[string]bool{}
		}
		old := s.shown(m.Key)
		o.known[string(m.Key)] = true
		o.changed = append(o.changed, event.StateRow{Key: m.Key, Old: old, Existed: old != nil})
	}
	o.keys.Apply(m)
	return true
}

// shown returns the folded content of a key as records show it, or nil if they show none.
func (s *stateWriter) shown(key []byte) []byte {
	whole, ok := s.old.keys.Whole(key)
	if !ok {
		return nil
	}
	var hidden event.Fold
	hidden.Apply(s.masks.hide(&whole))
	content, _ := hidden.AppendState(nil, key, s.format.Schemas)
	return content
}

// writeFolded appends the records of the keys that the current command has changed.
func (s *stateWriter) writeFolded(ctx context.Context, st *event.Stamp, time int64) error {
	for i := range s.old.changed {
		r := &s.old.changed[i]
		s.old.known[string(r.Key)] = false
		if _, unknown := s.changed[string(r.Key)]; unknown {
			continue
		}
		r.At, r.Time, r.Content = st, time, s.shown(r.Key)
		limit, err := s.limitOf(ctx, r.Key)
		if err != nil {
			return s.out.sender.failUnless(ctx, err)
		}
		switch {
		case r.Content == nil && !r.Existed:
		case s.fixed+len(r.Key)+len(r.Content) > limit: // reading it applies the rule for large values
			s.changed[string(r.Key)] = r.Existed
			s.bytes += len(r.Key)
		default:
			if err := s.record(ctx, r); err != nil {
				return s.out.sender.failUnless(ctx, err)
			}
		}
	}
	s.old.changed = s.old.changed[:0]
	return nil
}
