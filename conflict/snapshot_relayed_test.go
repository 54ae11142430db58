package conflict

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// relays is a history in which a cluster reads the whole log of another one, with all that came
// there from others.
type relays struct {
	*history
	draw *rand.Rand
	// read is the number of cluster j's mutations that cluster i has. have is the time up to which
	// cluster i has each cluster's changes.
	read [][]int
	have []map[string]int64
}

func newRelays(policy Policy, draw *rand.Rand, traced bool) *relays {
	h := &relays{history: newHistory(3, policy, []int64{5}, []int64{0}, nil), draw: draw}
	h.traced = traced
	for i, w := range h.worlds {
		h.read, h.have = append(h.read, make([]int, 3)), append(h.have, map[string]int64{})
		w.coded, w.came = true, func(v event.Version) bool {
			return v.Cluster == w.self || v.Time <= h.have[i][w.names.ID(v.Cluster)]
		}
	}
	return h
}

func (h *relays) horizons(i int) map[string]int64 {
	all, w := maps.Clone(h.have[i]), h.worlds[i]
	all[w.names.ID(w.self)] = w.clock
	return all
}

// learn notes that cluster i has all that cluster j has.
func (h *relays) learn(i, j int) {
	for id, time := range h.horizons(j) {
		h.have[i][id] = max(h.have[i][id], time)
	}
}

// relay lets cluster i decide the next mutation in cluster j's log, if there is one.
func (h *relays) relay(i, j int) bool {
	w, from := h.worlds[i], h.worlds[j]
	if h.read[i][j] == len(from.all) {
		h.learn(i, j)
		return false
	}
	m := &from.all[h.read[i][j]]
	if m.Type == event.TypeList && m.Op.OnElements() && !copied(m) && w.exists &&
		from.show(m.Prev) == w.show(w.meta.Version) && (&decider{m: m, st: Stored{Meta: w.meta}}).lacksParts() {
		return true // a partition lets it wait for the other parts of the list
	}
	if h.read[i][j]++; m.Origin != nil && from.names.ID(m.Origin.Cluster) == w.names.ID(w.self) {
		return true
	}
	first := len(w.all)
	action := w.receive(m, from)
	if from.grouped[h.read[i][j]] { // a partition decides a group at once, and its results are one, too
		defer func() {
			h.relay(i, j)
			w.group(first)
		}()
	}
	if id := from.names.ID(m.Version.Cluster); !copied(m) && m.Origin == nil {
		h.have[i][id] = max(h.have[i][id], m.Version.Time)
	}
	if h.traced {
		h.trace = append(h.trace,
			fmt.Sprintf("%d<-%d %s %s: %s, %s", i, j, m.Command, from.describe(m), action, w.content()))
	}
	return true
}

// sync lets cluster i take over cluster j's state.
func (h *relays) sync(i, j int) {
	s := h.snapshot(j, 1+h.draw.IntN(3))
	s.horizons, s.known, s.told = h.horizons(j), h.horizons(i), true
	h.worlds[i].sync(s, h.draw)
	h.read[i][j] = len(h.worlds[j].all)
	h.learn(i, j)
	if h.traced {
		h.trace = append(h.trace, fmt.Sprintf("%d takes %d over: %s", i, j, h.worlds[i].content()))
	}
}

// forget drops a cluster's tombstones, as a watermark does that waits for nobody.
func (h *relays) forget(i int) {
	w := h.worlds[i]
	w.forgot = w.clock
	if clear(w.tombs); !w.exists {
		w.meta = event.Meta{}
	}
}

// play runs commands in some clusters, while links relay and take over. A link's first element is
// the target.
func (h *relays) play(links [][2]int, writers int, commands []string, forgets bool) {
	for range 4 + h.draw.IntN(30) {
		link := links[h.draw.IntN(len(links))]
		switch n := h.draw.IntN(12); {
		case n < 5:
			h.write(h.draw.IntN(writers), commands[h.draw.IntN(len(commands))])
		case n < 10:
			h.relay(link[0], link[1])
		default:
			h.takeOver(link, forgets)
		}
	}
	for rounds, more := 0, true; more; rounds++ {
		more = false
		for _, link := range links {
			more = h.relay(link[0], link[1]) || more
		}
		if rounds > 1000 {
			h.worlds[0].breaks("the mutations go round for ever")
			return
		}
	}
}

func (h *relays) takeOver(link [2]int, forgets bool) {
	if forgets && link[1] == 0 && h.draw.IntN(2) == 0 {
		h.forget(0)
	}
	h.sync(link[0], link[1])
}

var (
	chain = [][2]int{{1, 0}, {2, 1}}
	ring  = [][2]int{{1, 0}, {2, 1}, {0, 2}}
	line  = [][2]int{{1, 0}, {2, 1}, {1, 2}, {0, 1}}
	// In twoWays the last cluster takes the first one's changes directly and through the relay.
	twoWays = [][2]int{{1, 0}, {2, 1}, {2, 0}}

	allCommands = commandsOf("set setkeep incr del del expire persist,sadd x,sadd y,srem x,sstore y,hset f,hset g," +
		"hdel f,hdel g,hstore g,zadd x,zadd y,zrem x,rpush rpush rpush lpop,bits 0,bits 1,long 1,bstore 1")
)

// TestCopiesOfOneWriter: whoever takes a full sync, and whenever, all clusters end with the content
// of the only writer. Nothing changes there, and there is no record.
func TestCopiesOfOneWriter(t *testing.T) {
	for seed := range testkit.Seeds(t, 2000) {
		try(t, func(traced bool) (*history, string) {
			h := newRelays(Policy(1+seed%2), rand.New(rand.NewPCG(seed, 14)), traced)
			// The writer forgets tombstones only in the chain. Elsewhere its watermark would wait.
			h.play([][][2]int{chain, chain, ring, twoWays}[seed/2%4], 1, h.someOf(allCommands), seed/2%4 == 0)
			for i, w := range h.worlds {
				got, want := w.visible(), h.worlds[0].visible()
				if seed/2%4 > 0 {
					got, want = w.withoutGraves(true), h.worlds[0].withoutGraves(true)
				}
				if w.broken != "" || len(w.logged) > 0 || got != want {
					return h.history, fmt.Sprintf("seed %d: cluster %d has %s, want %s; records %v; %s",
						seed, i, got, want, w.logged, w.broken)
				}
			}
			if w := h.worlds[0]; len(w.all) != len(w.own) {
				return h.history, fmt.Sprintf("seed %d: something came back to the writer", seed)
			}
			return h.history, ""
		})
	}
}

// someOf returns a few commands, so that they meet more often.
func (h *relays) someOf(commands []string) []string {
	from := h.draw.IntN(len(commands))
	if h.draw.IntN(3) == 0 {
		return commands
	}
	return append(slices.Clone(commands[from:min(from+6, len(commands))]), "del", "expire")
}

// TestCopiesConverge: all clusters write, relay and take full syncs. Under the timestamp rule they
// end with the same content. Otherwise they differ only if one of them has a record.
func TestCopiesConverge(t *testing.T) {
	for seed := range testkit.Seeds(t, 1000) {
		try(t, func(traced bool) (*history, string) {
			h := newRelays(PolicyDefault, rand.New(rand.NewPCG(seed, 15)), traced)
			commands, strict := timestampCommands, seed/2%2 == 1
			if strict {
				commands = h.someOf(allCommands)
			}
			h.play([][][2]int{ring, line}[seed%2], 3, commands, false)
			var all []string
			records := 0
			for _, w := range h.worlds {
				if w.broken != "" {
					return h.history, fmt.Sprintf("seed %d: %s", seed, w.broken)
				}
				all, records = append(all, w.visible()), records+len(w.logged)
			}
			if len(slices.Compact(slices.Clone(all))) > 1 && (!strict || records == 0) {
				return h.history, fmt.Sprintf("seed %d: %s", seed, strings.Join(all, "\n"))
			}
			return h.history, ""
		})
	}
}

// A relay has brought a later expiry than the one in its writer's own snapshot.
func TestSnapshotBehindItsOwnCluster(t *testing.T) {
	h := newRelays(PolicyDefault, rand.New(rand.NewPCG(1, 1)), false)
	h.write(0, "set")
	h.write(0, "expire")
	early := h.snapshot(0, 1)
	h.write(0, "persist")
	for h.relay(1, 0) || h.relay(2, 1) {
	}
	w := h.worlds[2]
	if w.sync(early, h.draw); len(w.logged) > 0 || w.content() != h.worlds[0].content() {
		t.Errorf("got %s, want %s; records %v", w.content(), h.worlds[0].content(), w.logged)
	}
}

// The writer has removed an expired key, so its full sync removes the relay's. A tombstone with the key's expiry would
// outlive the watermark.
func TestRelayedRemovalOfASettledKey(t *testing.T) {
	written := event.Version{Time: 10, Cluster: 1}
	for _, kind := range []event.Type{event.TypeString, event.TypeHash} {
		for _, c := range []struct {
			watermark, relaysExpiry int64
			tombstone               bool
		}{{10, 7, false}, {9, 7, true}, {10, 6, true}} {
			st := Stored{Exists: true}
			st.Meta = event.Meta{Type: kind, Version: written, ExpireAt: 7, ExpiryVersion: written}
			m := event.Mutation{
				Op: event.OpDel, Type: kind, Version: event.Version{Time: 20, Cluster: 1}, Prev: written,
				Before:  event.Before{Exists: true, Type: kind, ExpireAt: c.relaysExpiry},
				Command: TakeoverCommand, Origin: &event.Origin{Cluster: 1},
			}
			if kind == event.TypeHash {
				st.Count, st.Elements = 1, []Element{{Sub: []byte("f"), Version: written, Exists: true}}
				m.Op, m.Elements = event.OpHDel, []event.Element{{Sub: []byte("f"), Prev: written, Exists: true}}
			}
			var d Decision
			Decide(&d, &Env{Self: 2, Watermark: c.watermark, Has: func(event.Version) bool { return true }}, &st, &m)
			if len(d.Emit) != 1 || !d.Emit[0].RemovesKey() || d.Emit[0].Tombstone != c.tombstone {
				t.Errorf("%s, %+v: got %+v", kind, c, d.Emit)
			}
		}
	}
}

// As in the log, a removal doesn't hold up a list that was replaced after it.
func TestSnapshotOfARemovalMeetsALaterList(t *testing.T) {
	for later, equal := range map[string]bool{"del rpush": true, "rpush": false} {
		h, draw := newHistory(2, PolicyDefault, []int64{5}, []int64{0}, nil), rand.New(rand.NewPCG(1, 1))
		h.write(0, "rpush")
		h.deliver(1, 0)
		h.write(1, "del")
		for _, command := range strings.Fields(later) {
			h.write(0, command)
		}
		a, b := h.worlds[0], h.worlds[1]
		before := a.content()
		if problem := h.syncs(0, 1, draw) + h.syncs(1, 0, draw); problem != "" || a.content() != before ||
			equal && b.content() != before || a.diverged.IsZero() != equal {
			t.Errorf("%s: %s became %s and %s; records %v %s", later, before, a.content(), b.content(), a.logged, problem)
		}
	}
}
