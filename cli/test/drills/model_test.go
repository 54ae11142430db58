package drills

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// name identifies a key. Its table says what the application uses it for.
type name struct {
	db  int
	key string
}

func (n name) table() string { return n.key[:strings.IndexByte(n.key, ':')] }

// ordered reports whether two clusters' changes of the key can't be merged.
func (n name) ordered() bool { return n.table() == "queue" || n.table() == "orders" }

// String returns the name as diff prints it.
func (n name) String() string {
	if n.db == 0 {
		return fmt.Sprintf("%q", n.key)
	}
	return fmt.Sprintf("%q db=%d", n.key, n.db)
}

// field is a value with the number of the write that set it.
type field struct {
	value string
	write int
}

// state is a key as the application has written it. Writes are numbered in the order of time.
type state struct {
	fields   map[string]field // a string has the field ""
	items    []string         // of a queue; the entries of a stream
	read     int              // entries that the stream's group has got,
	acked    int              // and those that it has acknowledged
	expireAt int64            // ms

	written, replaced, prolonged int // the last write: of any kind, of the whole key, of the expiry
}

func (s state) exists() bool {
	return len(s.fields)+len(s.items) > 0 && (s.expireAt == 0 || s.expireAt > time.Now().UnixMilli())
}

// String returns all that a client can see.
func (s state) String() string {
	if !s.exists() {
		return "absent"
	}
	values := map[string]string{}
	for name, f := range s.fields {
		values[name] = f.value
	}
	return fmt.Sprintf("%v %v read %d acked %d expires %d", values, s.items, s.read, s.acked, s.expireAt)
}

func (s *state) set(name, value string) {
	fields := map[string]field{} // copies of a state share the old map
	maps.Copy(fields, s.fields)
	fields[name] = field{value, s.written}
	s.fields = fields
}

func (s *state) push(item string) { s.items = append(slices.Clip(s.items), item) }
func (s *state) expire(at int64)  { s.expireAt, s.prolonged = at, s.written }
func (s *state) remove()          { *s = state{written: s.written, replaced: s.written, prolonged: s.written} }

// rewritten returns the state after a tool has written all of it again.
func (s state) rewritten(write int) state {
	s.written, s.replaced, s.prolonged = write, write, write
	for name, f := range s.fields {
		s.set(name, f.value)
	}
	return s
}

// merge returns the latest write of each field and of the expiry.
func merge(earlier, later state) state {
	all := later
	all.fields, all.replaced = map[string]field{}, max(earlier.replaced, later.replaced)
	if earlier.prolonged > later.prolonged {
		all.expireAt, all.prolonged = earlier.expireAt, earlier.prolonged
	}
	for _, s := range []state{earlier, later} {
		for name, f := range s.fields {
			if f.write >= max(all.replaced, all.fields[name].write) {
				all.fields[name] = f
			}
		}
	}
	return all
}

// model is what the clusters should hold.
type model struct {
	writes int
	keys   map[name]state // in the primary
	// After a failover, unsent has the old primary's state of each key with writes that it never sent, and
	// shared the states that both clusters had before.
	unsent, shared map[name]state
	// trail has the old primary's state after each of a key's unsent writes.
	trail map[name][]state
	// strayed has a key's first unsent write, if the old primary took it after the failover.
	strayed map[name]int
}

func (m *model) next() int {
	m.writes++
	return m.writes
}

// cut is called when the standby has all writes so far, and gets no more.
func (m *model) cut() { m.shared, m.trail = maps.Clone(m.keys), map[name][]state{} }

func (m *model) failOver() {
	m.unsent, m.keys, m.strayed = m.keys, maps.Clone(m.shared), map[name]int{}
	maps.DeleteFunc(m.unsent, func(n name, s state) bool { return s.written == m.shared[n].written })
}

// contested reports whether the new primary has written the key since the failover.
func (m *model) contested(n name) bool { return m.keys[n].written != m.shared[n].written }

// doubtShared is called when the primary has forgotten which writes both clusters had. A tool may then also ask
// about keys that only the primary has changed.
func (m *model) doubtShared() {
	for n, s := range m.shared {
		if _, unsent := m.unsent[n]; !unsent && n.ordered() && m.contested(n) {
			m.unsent[n] = s
		}
	}
}

// deliver merges the unsent writes. Those that need the operator's choice stay in unsent.
func (m *model) deliver() {
	for n, old := range m.unsent {
		switch now := m.keys[n]; {
		case !m.contested(n):
			m.keys[n] = old
		case !n.ordered():
			m.keys[n] = merge(old, now)
		case now.replaced <= old.written:
			continue
		}
		delete(m.unsent, n)
	}
}

// needsChoice reports whether the new primary's content lacks something that the old one added, or has
// something that it removed.
func (m *model) needsChoice(n name) bool {
	old, now, shared := m.unsent[n], m.keys[n], m.shared[n]
	added := func(item string) bool { return !slices.Contains(shared.items, item) }
	removed := func(item string) bool { return !added(item) && !slices.Contains(old.items, item) }
	return slices.ContainsFunc(old.items, added) || slices.ContainsFunc(now.items, removed) ||
		old.read > now.read || old.acked > now.acked
}
