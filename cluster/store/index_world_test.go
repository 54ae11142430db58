package store

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store/index"
)

// define stores a definition, given as the arguments of FT.CREATE. A name alone removes the index.
func (w *world) define(t testing.TB, line string) {
	args := bytes.Fields([]byte(line))
	l := library.Library{Name: library.ForIndex(string(args[0])), Time: w.clock}
	if len(args) > 1 {
		d, err := index.ParseDefinition(args)
		must(t, err)
		l.Code = d.Code()
	}
	rows := LibraryRows(&l, true)
	w.ev.Own = append(w.ev.Own, rows[:]...)
}

func (w *world) document(key, text string, expireAt int64) {
	m, _ := w.mutation(event.OpSet, key)
	m.Type, m.Value, m.ExpireAt = event.TypeJSON, []byte(text), expireAt
	m.Floor, m.ExpiryVersion = m.Version, m.Version
	w.keep(m, event.Meta{
		Type: m.Type, Version: m.Version, Floor: m.Version, ExpireAt: expireAt, ExpiryVersion: m.Version, Value: m.Value,
	})
}

// field writes one field of a hash.
func (w *world) field(key, name, value string) {
	m, all := w.change(event.OpHSet, key, false)
	w.element(&m, all, event.Element{Sub: []byte(name), Value: []byte(value)})
	w.finish(m, all, len(all))
}

// indexed is a world with a store.
type indexed struct {
	*world
	t testing.TB
	s *Store
	a *Apply
}

// newIndexed has built indexes, and no keys.
func newIndexed(t testing.TB, e engine.Engine, definitions ...string) *indexed {
	x := &indexed{world: newWorld(), t: t, s: openStore(t, e, nil)}
	x.a, x.strings = x.s.NewApply(), true
	x.write(func() {
		for _, line := range definitions {
			x.define(t, line)
		}
	})
	buildAll(t, x.s)
	return x
}

func (x *indexed) write(changes func()) {
	x.begin()
	changes()
	gather(x.t, x.a, x.end())
	must(x.t, x.a.Commit())
}

func buildAll(t testing.TB, s *Store) {
	for s.BuildDue() {
		must(t, s.BuildIndexes(1000))
	}
}

// prepare returns the search for a command line. Its clock stands still. It is nil if there is no index.
func (x *indexed) prepare(line ...string) *Search {
	x.t.Helper()
	var args [][]byte
	for _, arg := range line {
		args = append(args, []byte(arg))
	}
	r, err := index.Parse(args)
	must(x.t, err)
	d := r.Choose(x.s.Indexes())
	if d == nil {
		return nil
	}
	q, err := r.Bind(d)
	must(x.t, err)
	return &Search{Query: q, Share: index.Share{Bytes: 64 << 20}, Now: x.wall, Elapsed: func() time.Duration { return 0 }}
}

func (x *indexed) search(s *Search) index.Answer {
	x.t.Helper()
	snap := x.s.Snapshot()
	defer snap.Close()
	a, err := snap.Search(s)
	must(x.t, err)
	return a
}

// entries returns all rows of all indexes.
func (x *indexed) entries() (rows []string) {
	must(x.t, scan(x.s.engine, []byte{famIndex}, []byte{famIndex + 1}, func(key, row []byte) (bool, error) {
		rows = append(rows, describeIndexRow(key, row))
		return true, nil
	}))
	return rows
}

func hitKeys(hits []index.Hit) string {
	var keys []string
	for _, h := range hits {
		keys = append(keys, string(h.Key))
	}
	return strings.Join(keys, " ")
}
