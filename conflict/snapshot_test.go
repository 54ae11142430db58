//zankv:test norace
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

// snapshot is the model's key in one cluster, as rows, with the time up to which it includes each
// cluster's changes.
type snapshot struct {
	rows     []event.Mutation
	names    event.Names
	from     event.ClusterNumber
	time     int64
	horizons map[string]int64
	// known has the times up to which the receiving cluster has each cluster's changes.
	known map[string]int64
	told  bool // the source gets the receiver's changes
}

// snapshotRows returns the key's rows like store.Snapshot's FullRows, with at most cut elements
// each.
func (w *world) snapshotRows(cut int) (rows []event.Mutation) {
	m := w.meta
	head := event.Mutation{
		Type: m.Type, Key: []byte(key), Value: m.Value, Version: m.Version, Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion,
		Generation: uint64(w.madeAt), // in the program a generation is a time
	}
	graves := event.OpHDel
	floor := m.Floor
	switch {
	case !w.exists && (m.Version != event.Version{} || m.Floor != event.Version{} || m.ExpiryVersion != event.Version{}):
		head.Op, head.Tombstone = event.OpDel, false
		rows = append(rows, head)
	case !w.exists:
	case m.Type.OneValue():
		head.Op, floor, graves = event.OpSet, m.Version, 0
		rows = append(rows, head)
	default:
		rows = w.elementRows(head, cut)
		graves = m.Type.RemoveOp()
	}
	row := head
	row.Op, row.Elements, row.KeyVersion, row.Count = graves, nil, m.Version, m.Count
	if !w.exists {
		row.Type = graves.ElementType()
	}
	for _, sub := range slices.Sorted(maps.Keys(w.tombs)) {
		if graves != 0 && (&Env{Names: w.names}).Compare(w.tombs[sub], floor) > 0 {
			row.Elements = append(row.Elements, event.Element{Sub: []byte(sub), Prev: w.tombs[sub]})
		}
	}
	if len(row.Elements) > 0 {
		rows = append(rows, row)
	}
	return rows
}

func (w *world) elementRows(row event.Mutation, cut int) (rows []event.Mutation) {
	row.Op, row.Whole, row.KeyVersion = row.Type.WriteOp(), true, w.meta.Version
	subs := slices.Sorted(maps.Keys(w.rows))
	for part := range slices.Chunk(subs, cut) {
		row.Elements = nil
		for _, sub := range part {
			r := w.rows[sub]
			e := event.Element{Sub: []byte(sub), Value: []byte(r.value), Score: r.score}
			if row.Type != event.TypeList {
				e.Prev, e.Exists, e.Was = r.version, true, r.score
			}
			row.Elements = append(row.Elements, e)
		}
		if row.Count += uint64(len(part)); row.Type == event.TypeBitmap {
			row.Count = w.meta.Count
		}
		rows = append(rows, row)
		row.Whole = false
	}
	return rows
}

// between returns the stored elements after from, up to and including to. If to is empty, it
// returns all after from.
func (w *world) between(from, to string) (all []Element) {
	subs := maps.Clone(w.tombs)
	for sub, r := range w.rows {
		subs[sub] = r.version
	}
	for _, sub := range slices.Sorted(maps.Keys(subs)) {
		if sub > from && (to == "" || sub <= to) {
			all = append(all, w.element(sub))
		}
	}
	return all
}

// taking applies a snapshot of the model's key.
type taking struct {
	*SnapshotMerger
	w       *world
	st      Stored
	head    event.Meta
	draw    *rand.Rand
	changes int
	swept   bool // the stored collection of another type was swept
}

// sync applies a snapshot in spans of random size, as cluster/partition does. It returns the number
// of mutations.
func (w *world) sync(s *snapshot, draw *rand.Rand) int {
	k := &taking{SnapshotMerger: &SnapshotMerger{Env: w.env(), Told: s.told}, w: w, draw: draw}
	var rows []event.Mutation
	for i := range s.rows {
		m := s.rows[i]
		m.Elements = slices.Clone(m.Elements)
		Translate(&m, s.names, &w.names)
		rows = append(rows, m)
	}
	k.Env.Origin = event.Origin{Cluster: w.names.Number([]byte(s.names.ID(s.from))), Position: event.Position{Term: 1, Index: 9}}
	k.Base = event.Version{Time: s.time, Cluster: k.Env.Origin.Cluster}
	k.Env.Names = w.names
	k.Horizons = make([]int64, len(w.names))
	for n := 1; n < len(w.names); n++ {
		k.Horizons[n] = s.horizons[w.names[n]]
	}
	// No version in the rows is higher, including floors and expiries.
	w.clock = max(w.clock, s.time)
	k.Known = make([]int64, len(w.names))
	for n := 1; n < len(w.names); n++ {
		k.Known[n] = s.known[w.names[n]]
	}
	k.Env.Self = w.self
	k.st = Stored{Meta: w.meta, Exists: w.exists, Diverged: w.diverged, MadeAt: w.madeAt}
	if len(rows) > 0 {
		k.CutText(&rows[0], &k.st)
		k.head = HeadOf(&rows[0])
	}
	k.Begin([]byte(key), &k.st, k.head)
	k.carry()
	k.sweep()
	k.swept = true
	k.rows(rows)
	k.End()
	k.carry()
	if k.Whole() {
		w.diverged = event.Version{}
	}
	return k.changes
}

// carry carries out the result of a call. Now and then it continues with a new SnapshotMerger.
func (k *taking) carry() {
	w := k.w
	k.apply()
	if k.draw.IntN(3) == 0 {
		if k.swept && k.draw.IntN(2) == 0 {
			k.Pause()
			k.apply()
		}
		found, length := k.Found(), k.Length()
		// as after a restart between two events
		*k.SnapshotMerger = SnapshotMerger{Env: k.Env, Horizons: k.Horizons, Known: k.Known, Base: k.Base, Told: k.Told}
		k.st = Stored{Meta: w.meta, Exists: w.exists, Diverged: w.diverged, MadeAt: w.madeAt}
		k.Resume([]byte(key), &k.st, k.head, found)
		k.GoOnLength(length)
		if len(k.Emit)+len(k.Conflicts) > 0 {
			k.carry()
		}
	}
}

// apply carries out the result of a call.
func (k *taking) apply() {
	w := k.w
	for i := range k.Conflicts {
		c := &k.Conflicts[i]
		if !c.Outcome.Logged() {
			w.breaks("noted, and not a conflict: %+v", c.Outcome)
		}
		rec := NewRecord(k.Env, c.Stored, c.Mutation, &c.Outcome, Place{}, 1, 1000)
		w.logged[rec.ID] = c.Outcome
		if c.Outcome.Action == Diverge {
			w.diverged = k.Env.later(w.diverged, c.Mutation.Version)
		}
	}
	w.d.Emit = append(w.d.Emit[:0], k.Emit...)
	defer w.group(len(w.all))
	for _, m := range w.proposed() {
		w.apply(&m)
		k.changes++
	}
	k.Env.Generation += uint64(len(k.Emit)) + 1
	w.lives = k.Env.Generation&(1<<32-1) + 1
	if st := &k.st; st.Exists != w.exists || st.Exists && (st.Type != w.meta.Type || st.Version != w.meta.Version || st.Count != w.meta.Count ||
		st.Floor != w.meta.Floor || st.ExpiryVersion != w.meta.ExpiryVersion || st.ExpireAt != w.meta.ExpireAt || st.Generation != w.meta.Generation) {
		w.breaks("taken for %+v, it is %+v", st.Meta, w.meta)
	}
}

func (k *taking) sweep() {
	if !k.Sweeps() {
		return
	}
	all := k.w.between("", "")
	if !slices.ContainsFunc(all, func(e Element) bool { return e.Exists && !k.Ancestor(e.Version) }) {
		k.Drop()
		k.carry()
		return
	}
	for part := range slices.Chunk(all, 1+k.draw.IntN(3)) {
		if k.Sweeps() {
			k.Sweep(part)
			k.carry()
		}
	}
}

func (k *taking) rows(rows []event.Mutation) {
	last, open := "", (*event.Mutation)(nil)
	for i := range rows {
		m := &rows[i]
		switch {
		case m.Op == event.OpDel, m.Op == event.OpSet, m.Type == event.TypeList:
			k.Row(m, nil, nil)
			k.carry()
			continue
		case m.Op.Removes():
			k.rest(open, last)
			open = nil
			k.Row(m, m.Elements, k.w.between("", ""))
			k.carry()
			continue
		}
		open = m
		for part := range slices.Chunk(m.Elements, 1+k.draw.IntN(3)) {
			to := string(part[len(part)-1].Sub)
			k.Row(m, part, k.w.between(last, to))
			k.carry()
			last = to
		}
	}
	k.rest(open, last)
}

// rest tells the SnapshotMerger that no element follows after last.
func (k *taking) rest(m *event.Mutation, last string) {
	if m != nil {
		k.Row(m, nil, k.w.between(last, ""))
		k.carry()
	}
}

// withoutGraves returns the content, without tombstones of elements if leave is set. A diverged key
// may have tombstones that the source lacks, until the watermark passes them.
func (w *world) withoutGraves(leave bool) string {
	if !leave {
		return w.content()
	}
	c := *w
	c.tombs = nil
	return c.content()
}

// snapshot takes a snapshot of cluster i.
func (h *history) snapshot(i int, cut int) *snapshot {
	w := h.worlds[i]
	s := &snapshot{rows: w.snapshotRows(cut), names: slices.Clone(w.names), from: w.self, time: w.clock, horizons: h.horizons(i)}
	return s
}

// horizons returns the times up to which cluster i has each cluster's changes.
func (h *history) horizons(i int) map[string]int64 {
	w := h.worlds[i]
	all := map[string]int64{w.names.ID(w.self): w.clock}
	for j, other := range h.worlds {
		if n := h.got[i][j]; j != i && n > 0 {
			all[other.names.ID(other.self)] = other.own[n-1].Version.Time
		}
	}
	return all
}

// syncs applies cluster j's snapshot to cluster i, twice.
func (h *history) syncs(i, j int, draw *rand.Rand) string {
	s, w := h.snapshot(j, 1+draw.IntN(3)), h.worlds[i]
	s.known, s.told = h.horizons(i), h.told
	if h.traced {
		h.trace = append(h.trace, fmt.Sprintf("%d takes %d over: %s\n\there %s, horizons %v", i, j, h.worlds[j].content(), w.content(), s.horizons))
	}
	logged := maps.Clone(w.logged)
	w.sync(s, draw)
	h.got[i][j] = len(h.worlds[j].own)
	if h.traced {
		h.trace = append(h.trace, fmt.Sprintf("\tgives %s, %v", w.content(), w.logged))
	}
	alone := true
	for n := range w.own {
		alone = alone && w.own[n].Version.Time <= s.horizons[w.names.ID(w.self)]
	}
	if got, want := w.withoutGraves(h.strict), h.worlds[j].withoutGraves(h.strict); alone && len(h.worlds) == 2 && got != want {
		return fmt.Sprintf("nobody wrote here, and there is\n%s\nthe source has\n%s", got, want)
	}
	if alone && len(h.worlds) == 2 && len(w.logged) != len(logged) {
		return "nobody wrote here, and there is a conflict"
	}
	before, known := w.content(), len(w.logged)
	if n := w.sync(s, draw); n != 0 || w.content() != before || len(w.logged) != known && !h.strict {
		return fmt.Sprintf("taken over again it makes %d changes, %d more conflicts:\n%s\nbefore\n%s", n, len(w.logged)-known, w.content(), before)
	}
	return w.broken
}

func commandsOf(s string) (all []string) {
	for _, c := range strings.Split(s, ",") {
		if words := strings.Fields(c); len(words) == 2 {
			all = append(all, c)
		} else {
			all = append(all, words...)
		}
	}
	return all
}

// drawSyncs runs random commands, deliveries and full syncs.
func (h *history) drawSyncs(draw *rand.Rand, commands []string) string {
	for range 4 + draw.IntN(20) {
		i, j := draw.IntN(len(h.worlds)), draw.IntN(len(h.worlds))
		switch n := draw.IntN(12); {
		case n < 6:
			h.write(i, commands[draw.IntN(len(commands))])
		case n < 10:
			h.deliver(i, j)
		case i != j:
			if problem := h.syncs(i, j, draw); problem != "" {
				return problem
			}
		}
	}
	return ""
}

// TestTakeoverConverges: clusters that apply each other's snapshots in the middle of a history end
// with equal content under the timestamp rule, whatever they wrote meanwhile, as if each change had
// arrived by itself. Where nothing was written, the content equals the source's exactly. Applying a
// snapshot twice changes nothing.
func TestTakeoverConverges(t *testing.T) {
	for seed := range testkit.Seeds(t, 4000) {
		try(t, func(traced bool) (*history, string) {
			draw := rand.New(rand.NewPCG(seed, 11))
			policy, commands := PolicyDefault, timestampCommands
			if seed%2 == 0 {
				policy, commands = PolicyElement, commandsOf("set setkeep incr del expire soon persist,sadd x,sadd y,sadd z,srem x,srem y,sstore z")
			}
			if seed%8 == 1 {
				commands = commandsOf("set incr del expire persist,bits 0,bits 1,bits 2,long 1,bstore 1")
			}
			if seed%8 == 3 {
				commands = commandsOf("set incr del,bits 0,bits 1,bits 2,hset f,hset g,hdel f,hdel g")
			}
			if seed%8 == 5 {
				commands = commandsOf("json json jpart set del expire persist,bits 0,bits 1,hset f,hdel f")
			}
			h := newHistory(2+int(seed/2%2), policy, []int64{5}, []int64{draw.Int64N(9), draw.Int64N(9)}, nil)
			h.traced, h.told = traced, seed%8 < 4
			for _, w := range h.worlds {
				w.coded = true
			}
			problem := h.drawSyncs(draw, commands)
			if problem == "" {
				problem = h.check()
			}
			if problem != "" {
				problem = fmt.Sprintf("seed %d: %s", seed, problem)
			}
			return h, problem
		})
	}
}

// TestTakeoverStrictly: under the strict rule neither the source's content nor local writes are
// lost without a record. If a cluster's content differs in the end, it has a record of that. Keys
// without local writes equal the source's, under every policy.
func TestTakeoverStrictly(t *testing.T) {
	commands := commandsOf("set del expire,sadd x,sadd y,srem x,sstore y,hset f,hdel f,zadd x,zrem x,rpush rpush rpush lpop")
	bits := append(commandsOf("bits 0,bits 1,long 1,bstore 1"), commands...)
	for seed := range testkit.Seeds(t, 6000) {
		try(t, func(traced bool) (*history, string) {
			draw := rand.New(rand.NewPCG(seed, 12))
			h := newHistory(2, PolicyDefault, []int64{5}, []int64{draw.Int64N(9), draw.Int64N(9)}, nil)
			h.traced, h.strict, h.told = traced, true, seed%2 == 0
			for _, w := range h.worlds {
				w.coded = true
			}
			all := commands
			if seed%3 == 0 {
				all = bits
			}
			problem := h.drawSyncs(draw, all)
			if problem == "" {
				problem = h.checkStrict()
			}
			if problem == "" {
				problem = h.checkApart()
			}
			if problem != "" {
				problem = fmt.Sprintf("seed %d: %s", seed, problem)
			}
			return h, problem
		})
	}
}

// TestAncestor: a version is an ancestor up to and including the snapshot's watermark for its
// cluster, and never if the cluster is unknown. A version without a cluster is only a bound and
// always counts.
func TestAncestor(t *testing.T) {
	k := SnapshotMerger{Horizons: []int64{0, 10}}
	for v, want := range map[event.Version]bool{{}: true, {Time: 10, Cluster: 1}: true, {Time: 11, Cluster: 1}: false, {Time: 1, Cluster: 2}: false, {Time: 99}: true} {
		if k.Ancestor(v) != want {
			t.Errorf("%v: %v, want %v", v, !want, want)
		}
	}
	k.Gaps = []event.Gap{{}, {After: 3, Before: 7}}
	for time, want := range map[int64]bool{3: true, 4: false, 6: false, 7: true} {
		if k.Ancestor(event.Version{Time: time, Cluster: 1}) != want {
			t.Errorf("at %d, about a gap: %v, want %v", time, !want, want)
		}
	}
	if k.Gaps[1].After = 0; k.Reaches(6) || !k.Reaches(7) {
		t.Errorf("ancestors begin after the gap, with 7: %v, %v", k.Reaches(6), k.Reaches(7))
	}
}

// If the target had a key and doesn't have it any more, it was deleted there. A snapshot that still
// has the key doesn't bring it back, even if the watermark has removed the tombstone.
func TestTakeoverRevivesNothing(t *testing.T) {
	names := event.Names{"", "a", "b"}
	a := func(at int64) event.Version { return event.Version{Time: at, Cluster: 1} }
	for name, c := range map[string]struct {
		version, watermark, known int64
		expireAt                  int64
		comes, silent             bool
	}{
		"it was here":            {version: 50, watermark: 100, known: 60},
		"it never came":          {version: 50, watermark: 100, known: 40, comes: true},
		"a tombstone would tell": {version: 50, watermark: 40, known: 60, comes: true},
		"it may have expired":    {version: 50, watermark: 8e6, known: 60, expireAt: 7, silent: true},
		"it can't have expired":  {version: 50, watermark: 6e6, known: 60, expireAt: 7},
	} {
		row := event.Mutation{Op: event.OpSet, Type: event.TypeString, Key: []byte("k"), Version: a(c.version), Floor: a(c.version), ExpiryVersion: a(c.version), ExpireAt: c.expireAt, Value: []byte("v")}
		take := &SnapshotMerger{
			Env:      &Env{Names: names, Self: 2, Policy: PolicyElement, Watermark: c.watermark, Generation: 9, Origin: event.Origin{Cluster: 1}},
			Horizons: []int64{0, 200, 0}, Known: []int64{0, c.known, 0}, Base: a(200),
		}
		var st Stored
		take.Begin(row.Key, &st, HeadOf(&row))
		conflicts := len(take.Conflicts)
		take.Row(&row, nil, nil)
		emitted := len(take.Emit)
		take.End()
		emitted += len(take.Emit)
		if (emitted > 0) != c.comes || (conflicts == 0) != (c.comes || c.silent) || st.Exists != c.comes {
			t.Errorf("%s: %d changes, %d conflicts, it is there: %v", name, emitted, conflicts, st.Exists)
		}
	}
}

// TestTakeoverOfOwnPast: only one cluster is written to, and the clusters apply each other's changes
// and snapshots. So the writer meets states that it has left behind. That is never a conflict, and
// it changes nothing at the writer.
func TestTakeoverOfOwnPast(t *testing.T) {
	commands := commandsOf("set incr del expire,sadd x,sadd y,srem x,sstore y,hset f,hset g,hdel f,hstore g,zadd x,zrem x,rpush rpush lpop,bits 0,bits 1,bstore 1")
	for seed := range testkit.Seeds(t, 2000) {
		try(t, func(traced bool) (*history, string) {
			draw := rand.New(rand.NewPCG(seed, 13))
			h := newHistory(2, Policy(1+seed%2), []int64{5}, []int64{0}, nil)
			h.traced, h.told = traced, true
			for range 4 + draw.IntN(20) {
				switch n := draw.IntN(12); {
				case n < 7:
					h.write(0, commands[draw.IntN(len(commands))])
				case n < 10:
					h.deliver(1, 0)
				default:
					before := h.worlds[0].content()
					if problem := h.syncs(0, 1, draw); problem != "" {
						return h, fmt.Sprintf("seed %d: %s", seed, problem)
					}
					if got := h.worlds[0].content(); got != before {
						return h, fmt.Sprintf("seed %d: the writer has\n%s\nbefore\n%s", seed, got, before)
					}
				}
			}
			problem := h.check()
			for _, w := range h.worlds {
				if len(w.logged) > 0 {
					problem = fmt.Sprintf("seed %d: conflicts %v", seed, w.logged)
				}
			}
			return h, problem
		})
	}
}
