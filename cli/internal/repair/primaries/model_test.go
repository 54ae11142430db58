package primaries

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// The model check walks all interleavings of tools, records, partitions, a late database, a link and a client.
//
// Tools keep nothing, so the model needs no operators. At any time, a call may arrive that Next has derived from
// any earlier record of each cluster, or from its silence, and for any intent. That covers any number of
// operators, kills and cuts, and calls that are lost, delayed or repeated. Likewise each order may reach a
// partition at any later time. The bounds limit how many switches begin.
type bounds struct {
	name                  string
	begins, takes, closes uint8 // planned switches, failovers, and closings by hand
	database, write, feed bool
}

// allBounds are checked up to the number that ZANKV_EFFORT selects. The last ones take minutes.
var allBounds = []bounds{
	{name: "two switches and a late database", begins: 2, database: true, write: true},
	{name: "two switches and a closing by hand", begins: 2, closes: 1, write: true},
	{name: "three switches with a changefeed", begins: 3, feed: true},
	{name: "a switch, a failover and a late database", begins: 1, takes: 1, database: true},
	{name: "three switches", begins: 3, write: true},
	{name: "a switch and two failovers", begins: 1, takes: 2},
	{name: "two switches and a failover", begins: 2, takes: 1},
}

//zankv:test system norace
func TestModel(t *testing.T) {
	for _, b := range allBounds[:min(testkit.Rounds(t, 4), len(allBounds))] {
		t.Run(b.name, func(t *testing.T) {
			m := newModel(b)
			if story := m.check(); story != "" {
				t.Fatal(story)
			}
			if t.Logf("%d states", len(m.seen)); m.finished == 0 {
				t.Error("no switch was ever finished")
			}
		})
	}
}

// The check finds the faults of a switch that only a tool guards, when their guards are taken out.
//
//zankv:test norace
func TestModelFindsFaults(t *testing.T) {
	for name, c := range map[string]struct {
		without func(*model)
		want    string
	}{
		"a late undo reopens the old primary": {func(m *model) {
			m.tamper = func(h *primacy.Holder, c *primacy.Call) {
				if c.Kind == primacy.Abort && h.Record.State != primacy.Leaving { // as enable=false would
					*c = *primacy.ByHand(false, 0)
				}
			}
		}, "invariant 1: two clusters are open"},
		"an earlier run's state says that all is done": {func(m *model) { m.trustsPast = true }, "invariant 5"},
		"a standby hands over": {func(m *model) {
			m.mislead = func(in *Intent) { in.Others = nil }
		}, "invariant 1"},
		"the new primary opens without the last writes": {func(m *model) { m.ignoresEnds = true },
			"invariant 1: dc-b is open without"},
		"a late run resumes a changefeed": {func(m *model) { m.resumesLate = true }, "invariant 6"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newModel(bounds{begins: 2, write: true, feed: strings.Contains(name, "changefeed")})
			c.without(m)
			story := m.check()
			if t.Log(story); !strings.HasPrefix(story, c.want) {
				t.Errorf("want a violation of %q", c.want)
			}
		})
	}
}

// move is a step that Next has derived for a switch between two clusters.
type move struct {
	action   Action
	from, to int
	call     int32
	// record is from's, as the tool has read it. other is to's, for TakeOver.
	record, other int32
}

func (v move) target() int {
	if v.action == Accept {
		return v.to
	}
	return v.from
}

type model struct {
	clusters
	bounds
	// These take guards out.
	mislead                              func(*Intent)
	trustsPast, ignoresEnds, resumesLate bool

	seen     map[world]int32 // the index of its predecessor in queue
	queue    []world
	moves    map[[3]int32][]move
	derived  map[[5]int32][]move
	healed   map[world]string
	yields   map[primacy.Rank]int32
	done     map[[2]int32]bool
	fault    string
	finished int
}

func newModel(b bounds) *model {
	return &model{
		bounds: b, seen: map[world]int32{}, moves: map[[3]int32][]move{}, derived: map[[5]int32][]move{},
		healed: map[world]string{}, yields: map[primacy.Rank]int32{}, done: map[[2]int32]bool{},
		clusters: clusters{served: map[serving]int32{}, sides: map[int32]*primacy.Side{}},
	}
}

// check returns a violated invariant with the shortest way there, or "".
func (m *model) check() string {
	first := world{nodes: [3]int32{m.start(0, true), m.start(1, false), m.start(2, false)}}
	if m.feed {
		first.feeds[0] = feedRunning
	}
	m.seen[first], m.queue = -1, []world{first}
	for i := 0; i < len(m.queue); i++ {
		w := m.queue[i]
		m.holds(w)
		m.successors(w, func(next world) {
			if _, ok := m.seen[next]; !ok {
				m.seen[next], m.queue = int32(i), append(m.queue, next)
			}
		})
		if m.fault == "" {
			continue
		}
		var story []string
		for at := int32(i); at >= 0; at = m.seen[m.queue[at]] {
			story = append(story, m.describe(m.queue[at]))
		}
		slices.Reverse(story)
		return m.fault + "\n" + strings.Join(story, "\n")
	}
	return ""
}

func (m *model) fail(format string, args ...any) {
	if m.fault == "" {
		m.fault = fmt.Sprintf(format, args...)
	}
}

func (m *model) successors(w world, visit func(world)) {
	for _, v := range m.movesOf(w) {
		m.carryOut(w, v, visit)
	}
	for c, id := range w.nodes {
		n, record := m.nodes.values[id], m.current(id)
		for _, past := range m.history(n.book) {
			if visit(m.follow(w, c, 1, past)); n.db == dbServing {
				visit(m.follow(w, c, dbPart, past))
			}
			m.spread(w, c, &m.records.values[past], visit)
		}
		if m.database && (c == 0 || n.db != dbAbsent) {
			m.useDatabase(w, c, visit)
		}
		for p, open := range m.open(id) {
			if next := w; open && m.write && w.written == 0 {
				next.written, next.has[c] = uint8(p+1), true
				visit(next)
			}
		}
		// A write that arrives earlier only makes a switch wait less.
		if s := record.Switch; s != nil {
			m.deliver(w, c, slices.Index(ids[:], s.To.Cluster), visit)
		}
		if w.takes < m.takes {
			_, take := Take(m.side(id), 0)
			next := m.decided(w, c, m.call(take))
			next.takes++
			visit(next)
		}
		if w.closes < m.closes {
			next := m.decided(w, c, m.call(primacy.ByHand(true, 0)))
			next.closes++
			visit(next)
		}
	}
}

// deliver lets a link carry the write. It creates the database for that.
func (m *model) deliver(w world, from, to int, visit func(world)) {
	switch {
	case w.wrote(from, dbPart) && m.nodes.values[w.nodes[to]].db != dbServing:
		m.useDatabase(w, to, visit)
	case w.has[from]:
		w.has[to], w.got[to][from] = true, true
		visit(w)
	}
}

// spread brings the news of a sole primary, which may be old, to the other clusters.
func (m *model) spread(w world, from int, r *primacy.Record, visit func(world)) {
	if !r.Sole || !r.State.Open() {
		return
	}
	news := m.yield(from, r.Generation)
	for to := range ids {
		if to != from {
			visit(m.decided(w, to, news))
		}
	}
}

func (m *model) yield(to int, generation int64) int32 {
	rank := primacy.Rank{Generation: generation, Cluster: ids[to], Sole: true}
	return remember(m.yields, rank, func() int32 { return m.call(&primacy.Call{Kind: primacy.Yield, Rank: rank}) })
}

// useDatabase lets a cluster create the database, which asks either partition for its role.
func (m *model) useDatabase(w world, c int, visit func(world)) {
	n := m.nodes.values[w.nodes[c]]
	switch {
	case n.db == dbAbsent:
		for _, home := range n.parts[:dbPart] {
			first := primacy.Partition{}.Follow(home.AsOrder(), event.Position{})
			first.Switched, first.Closed = true, home.Closed
			n.parts[dbPart], n.db = first, dbTold
			w.nodes[c] = m.node(n)
			visit(w)
		}
	case n.db == dbTold:
		n.db = dbServing
		w.nodes[c] = m.node(n)
		visit(w)
	}
}

// movesOf returns what tools may be about to do. It checks that the calls for an earlier revision change nothing.
func (m *model) movesOf(w world) []move {
	var books [3]int32
	for c, id := range w.nodes {
		books[c] = m.nodes.values[id].book
	}
	return remember(m.moves, books, func() (all []move) {
		known := map[move]bool{}
		for from := range ids {
			for _, to := range []int{(from + 1) % 3, (from + 2) % 3} {
				for _, a := range m.history(books[from]) {
					for _, b := range append(m.history(books[to]), silent) {
						for _, c := range append(m.history(books[3-from-to]), silent) {
							for _, v := range m.derive(from, to, a, b, c) {
								if !known[v] && m.mayMatter(w, v) {
									all = append(all, v)
								}
								known[v] = true
							}
						}
					}
				}
			}
		}
		return all
	})
}

func (m *model) mayMatter(w world, v move) bool {
	if *m.calls.values[v.call].Revision == m.current(w.nodes[v.target()]).Revision || m.tamper != nil || m.resumesLate {
		return true
	}
	if m.decide(w, v.target(), v.call) != w {
		m.fail("invariant 3: a stale call has changed %s", ids[v.target()])
	}
	return false
}

// derive returns the steps of a run that carries out its own switch, of another run, and of their aborts.
func (m *model) derive(from, to int, a, b, c int32) []move {
	return remember(m.derived, [5]int32{int32(from), int32(to), a, b, c}, func() (all []move) {
		for _, in := range []Intent{{Switch: "own"}, {Switch: "own", Abort: true}, {}, {Abort: true}} {
			s := Next(m.view(from, a), m.view(to, b), m.complete(in, m.view(3-from-to, c)))
			if s.Call != nil && (s.Action != Begin || in.Switch != "") {
				all = append(all, m.moveOf(s, from, to, a, b))
			}
		}
		return all
	})
}

func (m *model) moveOf(s Step, from, to int, a, b int32) move {
	if s.Action != TakeOver {
		b = silent
	}
	return move{s.Action, from, to, m.call(s.Call), a, b}
}

func (m *model) complete(in Intent, third *primacy.Side) Intent {
	if in.Others = []primacy.Peer{third.Peer()}; m.feed {
		in.Feeds = []primacy.Feed{{ID: "f"}}
	}
	if m.mislead != nil {
		m.mislead(&in)
	}
	return in
}

// carryOut does a step's work on the changefeed, or sends its call once that work is done. That work is
// conditional, so it takes effect only at the revisions that the tool has read.
func (m *model) carryOut(w world, v move, visit func(world)) {
	current := v.record == m.newest(w, v.from)
	feed := func(cluster int, state uint8) {
		next := w
		next.feeds[cluster] = state
		visit(next)
	}
	switch f := w.feeds[v.from]; {
	case v.action == Begin && (w.begins == m.begins || m.feed && f != feedRunning):
	case v.action == Begin && w.begins+w.takes+w.closes == 0 && v.to == 2: // the standbys are alike
	case v.action == Commit && m.resumesLate && f == feedDrained && !current:
		feed(v.from, feedRunning)
	case v.action != Accept && !current && m.tamper == nil:
	case v.action == Commit && f == feedRunning:
		feed(v.from, feedBehind)
		feed(v.from, feedDrained)
	case v.action == Commit && f == feedBehind, v.action == Resume && f > feedRunning:
		feed(v.from, feedRunning)
	case v.action == TakeOver && f != feedAbsent && v.other != m.newest(w, v.to):
	case v.action == TakeOver && f != feedAbsent && w.feeds[v.to] != feedRunning:
		feed(v.to, feedRunning)
	case v.action == TakeOver && f != feedAbsent:
		feed(v.from, feedAbsent)
	default:
		sent := w
		if m.ignoresEnds {
			sent.got = [3][3]bool{{true, true, true}, {true, true, true}, {true, true, true}}
		}
		next := m.decided(sent, v.target(), v.call)
		if next.got = w.got; v.action == Begin && next != w {
			next.begins++
		}
		visit(next)
	}
}

// decided is decide with the invariants about a record's change.
func (m *model) decided(w world, c int, call int32) world {
	next := m.decide(w, c, call)
	if next == w {
		return w
	}
	before, after := m.current(w.nodes[c]), m.current(next.nodes[c])
	if after.Generation < before.Generation || after.Heard.Generation < before.Heard.Generation {
		m.fail("invariant 3: a generation of %s has fallen", ids[c])
	}
	if sent := m.calls.values[call]; sent.Kind == primacy.Commit {
		known := max(before.Generation, sent.To.Generation, sent.To.Heard.Generation)
		if after.Switch.Grant.To.Generation/100 > known/100 {
			m.fail("invariant 2: a grant of %s outranks a failover that it hasn't heard of", ids[c])
		}
	}
	return next
}

// holds checks a state.
func (m *model) holds(w world) {
	var open, running []string
	for c, id := range w.nodes {
		parts := m.open(id)
		if parts != [3]bool{} {
			open = append(open, ids[c])
		}
		if w.takes == 0 && w.written > 0 && parts != [3]bool{} && !w.has[c] {
			m.fail("invariant 1: %s is open without an acknowledged write", ids[c])
		}
		if w.feeds[c] == feedRunning {
			running = append(running, ids[c])
		}
		for _, to := range []int{(c + 1) % 3, (c + 2) % 3} {
			m.checkDone(w, c, to)
		}
	}
	if w.takes == 0 && len(open) > 1 {
		m.fault = fmt.Sprintf("invariant 1: two clusters are open: %v", open)
	}
	if len(running) > 1 {
		m.fail("invariant 6: the changefeed runs in %v", running)
	}
	if m.fault == "" && m.tamper == nil && m.mislead == nil && !m.resumesLate {
		m.fault = m.heal(w)
	}
}

func (m *model) checkDone(w world, from, to int) {
	done := remember(m.done, [2]int32{w.nodes[from], w.nodes[to]}, func() bool {
		a, b := m.side(w.nodes[from]), m.side(w.nodes[to])
		if m.trustsPast {
			b = m.view(to, m.newest(w, to))
		}
		return Next(a, b, Intent{}).Action == Done
	})
	if !done {
		return
	}
	m.finished++
	n := m.nodes.values[w.nodes[to]]
	if m.open(w.nodes[to]) != [3]bool{true, true, n.db != dbAbsent} || m.open(w.nodes[from]) != [3]bool{} {
		m.fail("invariant 5: the switch from %s to %s counts as done", ids[from], ids[to])
	}
}
