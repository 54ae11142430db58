package diff

import (
	"context"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// A key that is written all the time never has a moment without changes on their way. A string, a
// list or a stream is one register: if a side has a later write than the one that the other had before, it
// follows. Of other collections, the elements are compared twice: a difference that was there before
// and still is, although all writes of that time have arrived, is real.

// pair is the digest of an element on both sides; 0 if it is absent.
type pair [2]uint64

// inElements reports whether a key has a type whose elements have versions of their own.
func inElements(now *[2]contents.State) bool {
	t := now[0].Type
	return t == now[1].Type && t != event.TypeNone && !t.OneValue() && !t.Undivided()
}

// differing returns the elements of a collection that differ at the moment, by the hash of their
// names.
func (r *run) differing(ctx context.Context, key []byte) (map[uint64]pair, error) {
	all := map[uint64]pair{}
	for i, l := range r.ways.live {
		if l == nil {
			continue
		}
		err := l.Elements(ctx, key, func(name, digest uint64) {
			p := all[name]
			p[i] = digest
			if p[0] == p[1] {
				delete(all, name)
			} else {
				all[name] = p
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// compareElements is the next step with a busy collection. It returns open until the second
// comparison.
func (r *run) compareElements(ctx context.Context, s *suspect) (verdict, error) {
	s.ask = false
	now, err := r.differing(ctx, s.key)
	if err != nil {
		return open, err
	}
	if s.elements == nil {
		s.elements = now
		return open, nil
	}
	for name, p := range now {
		if before, ok := s.elements[name]; ok && before == p {
			return differs, nil
		}
	}
	return busy, nil
}
