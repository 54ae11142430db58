package store

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// paged is a world with a leader's store, and the entries so far.
type paged struct {
	*world
	t      *testing.T
	leader *Store
	apply  *Apply
	log    []entry
}

// newPaged has the keys a to e, which expired in this order, and f, which hasn't.
func newPaged(t *testing.T) *paged {
	p := &paged{world: newWorld(), t: t, leader: openStore(t, memEngine(t), nil)}
	p.apply = p.leader.NewApply()
	p.write(func() {
		for i, key := range []string{"a", "b", "c", "d", "e"} {
			p.set(key, "v", int64(100+i))
		}
		p.set("f", "v", p.wall+1)
	})
	return p
}

func (p *paged) write(changes func()) {
	p.begin()
	changes()
	p.log = append(p.log, p.end())
	gather(p.t, p.apply, p.log[len(p.log)-1])
	must(p.t, p.apply.Commit())
}

// pick returns a page, which must have these keys.
func (p *paged) pick(want Pick, keys string, busy ...string) func() {
	p.t.Helper()
	want.Until, want.Busy = p.wall, func(key []byte) bool { return slices.Contains(busy, string(key)) }
	got, change, _, err := p.leader.PickExpired(want)
	if must(p.t, err); fmt.Sprintf("%s", got) != keys {
		p.t.Fatalf("the page has %s, want %s", got, keys)
	}
	return func() { p.ev.Own = append(p.ev.Own, change) }
}

// follower applies the log to a new store, and never cleans up.
func (p *paged) follower(logOnly bool) *Store {
	s := openStore(p.t, memEngine(p.t), nil)
	a := s.NewApply()
	a.LogOnly = logOnly
	for _, en := range p.log {
		gather(p.t, a, en)
		must(p.t, a.Commit())
	}
	return s
}

// expect checks the keys of the leader and of a follower.
func (p *paged) expect(want string) {
	p.t.Helper()
	for name, s := range map[string]*Store{"leader": p.leader, "follower": p.follower(false)} {
		var keys []string
		expiring := int64(0)
		must(p.t, s.Keys(nil, func(key []byte, m *event.Meta) bool {
			keys, expiring = append(keys, string(key)), expiring+min(m.ExpireAt, 1)
			return true
		}))
		if st := s.State(); fmt.Sprint(keys) != want || st.Keys != int64(len(keys)) || st.Expiring != expiring {
			p.t.Errorf("the %s has %s and counts %d, %d with an expiry; want %s", name, keys, st.Keys, st.Expiring, want)
		}
	}
}

// Entries between the pick and the page remove a key from the page's stretch of the index, and add one.
func TestPageLeavesBusyKeys(t *testing.T) {
	p := newPaged(t)
	page := p.pick(Pick{Keys: 3, Arriving: [][]byte{[]byte("new")}}, "[a c d]", "b")
	p.write(func() {
		p.set("b", "again", 101)
		p.set("new", "v", 50)
	})
	before := p.leader.State()
	p.write(page)
	p.expect("[b e f new]")
	if after := p.leader.State(); after.Chain != before.Chain || after.LastEvent != before.LastEvent {
		t.Error("the page is an event of the feed")
	}
	p.write(p.pick(Pick{Keys: 9}, "[new b e]"))
	p.expect("[f]")
	if st := p.follower(true).State(); st.Keys != 0 || st.Applied != p.pos {
		t.Errorf("a replica without keys counts %d at %s", st.Keys, st.Applied)
	}
}

// The leader has cleaned up after a range delete, and the follower still has the index rows.
func TestPageAfterRangeDelete(t *testing.T) {
	p := newPaged(t)
	p.write(func() { p.rangeDelete("a", "d") })
	p.write(func() { p.set("b", "again", 0) })
	_, err := p.leader.Clean(1000)
	must(t, err)
	p.write(p.pick(Pick{Keys: 1}, "[d]"))
	p.write(func() { p.set("a", "again", 100) })
	p.write(p.pick(Pick{Keys: 1}, "[a]"))
	p.expect("[b e f]")
}

func TestPageAwaitsWatermark(t *testing.T) {
	p := newPaged(t)
	watermark := p.clock
	p.write(func() { p.set("b", "again", 101) })
	p.write(p.pick(Pick{Keys: 3, Watermark: watermark}, "[a c d]"))
	p.write(p.pick(Pick{Keys: 1}, "[b]"))
	p.expect("[e f]")
}

// A replica stops rather than remove other keys than the leader.
func TestPageIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(p *paged)
		want  error
	}{
		"a key is missing": {func(p *paged) { p.write(func() { p.del("a") }) }, ErrCorrupt},
		"another key":      {func(p *paged) { p.write(func() { p.set("0", "v", 1) }) }, ErrCorrupt},
		"too early":        {func(p *paged) { p.wall-- }, ErrEvent},
		"unwritten rows":   {func(p *paged) { gather(t, p.apply, p.skip()) }, ErrEvent},
	} {
		p := newPaged(t)
		page := p.pick(Pick{Keys: 5}, "[a b c d e]")
		c.spoil(p)
		p.begin()
		page()
		if en := p.end(); !errors.Is(p.apply.Event(en.pos, en.ev), c.want) || p.apply.Commit() == nil {
			t.Errorf("%s: %v, want %v", name, p.apply.err, c.want)
		}
	}
}
