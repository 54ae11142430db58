// Package commandtest evaluates commands against a state in memory, for tests. It has a
// command.View and command.Tx over a map, and an executor with its own clock. It applies the
// emitted mutations as a partition would. It also checks that each mutation describes the state
// before it correctly (invariants 4 and 5 of package command). Use it from one goroutine.
package commandtest

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sort"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// Store is a partition's state in memory.
type Store struct {
	rows  map[string]event.Meta
	tombs map[string]event.Meta
	// elements holds the live elements of each key, dead the tombstones of removed ones.
	elements map[string]map[string]command.Element
	dead     map[string]map[string]event.Version
	sorted   []string // the keys of rows
	clock    int64
	// Emitted are the mutations since the slice was last cleared.
	Emitted []event.Mutation
	// Touched has the touches in the same way.
	Touched []event.Mutation
	// Fail is called with each fault found in a mutation.
	Fail func(problem string)
	// ReadError, if set, is returned by all reads.
	ReadError error
}

// NewStore returns an empty store.
func NewStore(fail func(string)) *Store {
	return &Store{
		rows: map[string]event.Meta{}, tombs: map[string]event.Meta{},
		elements: map[string]map[string]command.Element{}, dead: map[string]map[string]event.Version{}, clock: 1000, Fail: fail,
	}
}

// Meta implements command.View. For a deleted key it returns the tombstone, as a Meta of TypeNone.
func (s *Store) Meta(key []byte) (event.Meta, bool, error) {
	if s.ReadError != nil {
		return event.Meta{}, false, s.ReadError
	}
	if m, ok := s.rows[string(key)]; ok {
		return m, true, nil
	}
	m, ok := s.tombs[string(key)]
	return m, ok, nil
}

// Keys implements command.View.
func (s *Store) Keys(in command.Range, visit func(key []byte, m *event.Meta) bool) error {
	if s.ReadError != nil {
		return s.ReadError
	}
	keys := s.sorted[sort.SearchStrings(s.sorted, string(in.From)):]
	if in.To != nil {
		keys = keys[:sort.SearchStrings(keys, string(in.To))]
	}
	order := slices.All(keys)
	if in.Reverse {
		order = slices.Backward(keys)
	}
	for _, key := range order {
		if m := s.rows[key]; !visit([]byte(key), &m) {
			break
		}
	}
	return nil
}

// Len implements command.View.
func (s *Store) Len() int64 { return int64(len(s.rows)) }

// Put writes a row directly, for states that no command creates.
func (s *Store) Put(key string, m event.Meta) {
	if _, ok := s.rows[key]; !ok {
		i := sort.SearchStrings(s.sorted, key)
		s.sorted = slices.Insert(s.sorted, i, key)
	}
	delete(s.tombs, key)
	s.rows[key] = m
}

func (s *Store) drop(key string) {
	if _, ok := s.rows[key]; ok {
		i := sort.SearchStrings(s.sorted, key)
		s.sorted = slices.Delete(s.sorted, i, i+1)
		delete(s.rows, key)
		delete(s.elements, key)
	}
}

// Rows returns a copy of the rows.
func (s *Store) Rows() map[string]event.Meta { return maps.Clone(s.rows) }

// Emit implements command.Tx.
func (s *Store) Emit(borrowed *event.Mutation) {
	m := *borrowed
	m.Key, m.Value, m.Before.Value = bytes.Clone(m.Key), bytes.Clone(m.Value), bytes.Clone(m.Before.Value)
	m.Elements = slices.Clone(m.Elements)
	for i := range m.Elements {
		e := &m.Elements[i]
		e.Sub, e.Value = bytes.Clone(e.Sub), bytes.Clone(e.Value)
	}
	s.check(&m)
	s.clock++
	command.Stamp(&m, event.Version{Time: s.clock, Cluster: 1})
	s.Emitted = append(s.Emitted, m)
	s.fold(&m)
}

// Touch implements command.Toucher.
func (s *Store) Touch(borrowed *event.Mutation) {
	m := *borrowed
	m.Key = bytes.Clone(m.Key)
	s.Touched = append(s.Touched, m)
}

// fold applies a stamped mutation to the rows, as the store's projection would.
func (s *Store) fold(m *event.Mutation) {
	key := string(m.Key)
	row := s.rows[key]
	switch {
	case m.Op.WritesString():
		delete(s.elements, key)
		s.Put(key, event.Meta{Type: m.Type, Version: m.Version, Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion, Value: m.Value})
	case m.Op == event.OpDel, m.Op == event.OpExpire:
		s.drop(key)
		if m.Tombstone {
			s.tombs[key] = event.Meta{Version: m.Version, Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion}
		}
	case m.Op.ChangesExpiry():
		row.ExpireAt, row.ExpiryVersion = m.ExpireAt, m.ExpiryVersion
		s.Put(key, row)
	case m.Op == event.OpRange:
		for _, k := range slices.Clone(s.sorted) {
			if k >= key && (len(m.Value) == 0 || k < string(m.Value)) {
				s.drop(k)
			}
		}
	case m.Op.OnElements():
		s.foldElements(m)
	default:
		s.Fail(fmt.Sprintf("mutation of %q: unknown op %d", m.Key, m.Op))
	}
}

func (s *Store) expiring() (n uint64) {
	for _, m := range s.rows {
		if m.ExpireAt != 0 {
			n++
		}
	}
	return n
}

// check compares an emitted mutation with the state that it will change.
func (s *Store) check(m *event.Mutation) {
	fail := func(what string, got, want any) {
		s.Fail(fmt.Sprintf("op %d of %q: %s is %+v, want %+v", m.Op, m.Key, what, got, want))
	}
	if m.Op == event.OpRange {
		if m.Count != uint64(len(s.rows)) {
			fail("count", m.Count, len(s.rows))
		}
		if expiring := s.expiring(); m.Before.Expiring != expiring {
			fail("expiring", m.Before.Expiring, expiring)
		}
		return
	}
	row, stored := s.rows[string(m.Key)]
	known := row
	if !stored {
		known = s.tombs[string(m.Key)]
	}
	prev := known.Version
	if m.Op.OnElements() {
		s.checkElements(m)
	}
	before := event.Before{Exists: stored, Type: row.Type, ExpireAt: row.ExpireAt, Generation: row.Generation}
	if m.Op.ChangesExpiry() {
		if prev = known.ExpiryVersion; prev.Cluster == 0 {
			prev = event.Version{}
		}
		before.Version, before.Value = row.Version, row.Value
	}
	if m.Prev != prev {
		fail("prev", m.Prev, prev)
	}
	if !reflect.DeepEqual(m.Before, before) {
		fail("before", m.Before, before)
	}
	floor := known.Floor
	if m.WritesWhole() {
		floor = command.Assigned
	}
	if m.Floor != floor {
		fail("floor", m.Floor, floor)
	}
	creates := m.Op.WritesString() || m.Op.OnElements() && !m.Op.Removes()
	if !creates && !stored {
		fail("row", "absent", "present")
	}
}
