package conflict

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// history is one run: clusters that write, and deliveries between them by a schedule.
type history struct {
	worlds []*world
	// got is the number of cluster j's own mutations that cluster i has decided.
	got [][]int
	// knew has, by the version of each write, the writing cluster's row of got at that time.
	knew  map[string][]int
	trace []string
	// traced: each step is described, which takes most of the time. Only a history with a problem
	// is run again with it.
	traced bool
	// strict: the history writes types without the timestamp rule.
	strict bool
	// told: clusters know while they take a snapshot that its source gets their changes.
	told bool
}

// newHistory returns clusters that all start from the same commands of the first one.
func newHistory(n int, policy Policy, now []int64, skew []int64, common []string) *history {
	h := &history{got: make([][]int, n), knew: make(map[string][]int)}
	for i := range n {
		w := newWorld(event.ClusterNumber(i+1), policy)
		h.worlds = append(h.worlds, w)
		h.got[i] = make([]int, n)
	}
	for _, c := range common {
		h.write(0, c)
		h.settle()
	}
	for i, w := range h.worlds {
		w.now, w.skew = now[i%len(now)], skew[i%len(skew)]
	}
	return h
}

func (h *history) write(i int, command string) bool {
	w := h.worlds[i]
	if !w.run(command) {
		return false
	}
	if h.traced {
		h.trace = append(h.trace, fmt.Sprintf("%d: %s", i, command))
	}
	knew := slices.Clone(h.got[i])
	knew[i] = len(w.own) - 1
	h.knew[w.show(w.own[len(w.own)-1].Version)] = knew
	return true
}

// deliver lets cluster i decide cluster j's next mutation, if there is one.
func (h *history) deliver(i, j int) bool {
	if i == j || h.got[i][j] >= len(h.worlds[j].own) {
		return false
	}
	m := &h.worlds[j].own[h.got[i][j]]
	h.got[i][j]++
	a := h.worlds[i].receive(m, h.worlds[j])
	if h.traced {
		h.trace = append(h.trace, fmt.Sprintf("%d<-%d %s: %d, %s", i, j, h.worlds[j].describe(m), a, h.worlds[i].content()))
	}
	return true
}

func (h *history) settle() {
	for i := range h.worlds {
		for j := range h.worlds {
			for h.deliver(i, j) {
			}
		}
	}
}

// check compares clusters that have decided everything, and describes a difference.
func (h *history) check() string {
	h.settle()
	want := h.worlds[0].content()
	for i, w := range h.worlds {
		if w.broken != "" {
			return fmt.Sprintf("cluster %d: %s", i, w.broken)
		}
		if got := w.content(); got != want {
			return fmt.Sprintf("cluster %d has  %s\ncluster 0 has  %s", i, got, want)
		}
	}
	return ""
}

// try runs a history. If there is a problem, it runs the history again to print the steps.
func try(t *testing.T, play func(traced bool) (*history, string)) {
	if _, problem := play(false); problem == "" {
		return
	}
	h, problem := play(true)
	t.Helper()
	t.Fatalf("%s\n%s", problem, strings.Join(h.trace, "\n"))
}

// passive returns a cluster that writes nothing and decides all mutations. Those of one origin come
// in order, and pick chooses the next origin.
func (h *history) passive(pick func(n int) int) *world {
	w := newWorld(3, h.worlds[0].policy)
	next := make([]int, len(h.worlds))
	for {
		var left []int
		for j := range h.worlds {
			if next[j] < len(h.worlds[j].own) {
				left = append(left, j)
			}
		}
		if len(left) == 0 {
			return w
		}
		j := left[pick(len(left))]
		w.receive(&h.worlds[j].own[next[j]], h.worlds[j])
		next[j]++
	}
}

// relayed returns a cluster that decides all mutations that cluster i applied, in that order: its
// own, and those of others in the form in which it emitted them.
func (h *history) relayed(i int) *world {
	w := newWorld(3, h.worlds[0].policy)
	for n := range h.worlds[i].all {
		w.receive(&h.worlds[i].all[n], h.worlds[i])
	}
	return w
}

// beginnings are the common starting states.
var beginnings = [][]string{
	nil,
	{"set"},
	{"hset f", "hset g"},
	{"hset f", "expire"},
	{"set", "del"},
	{"hset f", "hset g", "hdel g", "soon"},
}

var timestampCommands = []string{"persist", "set", "setkeep", "incr", "del", "expire", "soon", "hset f", "hset g", "hdel f", "hstore f"}

// schedules returns all orders of a writes at cluster 0, b writes at cluster 1, and the decisions
// about them.
func schedules(a, b int) (all []string) {
	var extend func(s string, wrote, got [2]int)
	extend = func(s string, wrote, got [2]int) {
		if wrote == [2]int{a, b} {
			all = append(all, s)
			return
		}
		for i, n := range [2]int{a, b} {
			if wrote[i] < n {
				w := wrote
				w[i]++
				extend(s+string("ab"[i]), w, got)
			}
			if got[i] < wrote[1-i] {
				g := got
				g[i]++
				extend(s+string("AB"[i]), wrote, g)
			}
		}
	}
	extend("", [2]int{}, [2]int{})
	return all
}

// play reports whether each command changed something. It stops at the first that didn't.
func (h *history) play(schedule string, commands []string) bool {
	next := [2]int{0, strings.Count(schedule, "a")}
	for _, step := range schedule {
		switch step {
		case 'a', 'b':
			i := int(step - 'a')
			if !h.write(i, commands[next[i]]) {
				return false
			}
			next[i]++
		case 'A':
			h.deliver(0, 1)
		case 'B':
			h.deliver(1, 0)
		}
	}
	return true
}

// eachSequence visits all sequences of n commands.
func eachSequence(commands []string, n int, visit func([]string)) {
	sequence := make([]string, n)
	var fill func(i int)
	fill = func(i int) {
		if i == n {
			visit(sequence)
			return
		}
		for _, c := range commands {
			sequence[i] = c
			fill(i + 1)
		}
	}
	fill(0)
}

// converge runs all histories of up to three commands and checks every rule on each.
func converge(t *testing.T, policy Policy, commands []string, skews [][]int64, beginnings [][]string) {
	histories := 0
	for s, skew := range skews {
		for _, common := range beginnings {
			for _, shape := range [][2]int{{1, 1}, {2 - s%2, 1 + s%2}} {
				orders := schedules(shape[0], shape[1])
				eachSequence(commands, shape[0]+shape[1], func(sequence []string) {
					for _, order := range orders {
						try(t, func(traced bool) (*history, string) {
							h := newHistory(2, policy, []int64{5, 20}, skew, common)
							h.traced = traced
							if !h.play(order, sequence) {
								return h, "" // a shorter history covers this one
							}
							histories++
							return h, h.checkAll()
						})
					}
				})
			}
		}
	}
	t.Logf("%d histories", histories)
}

// checkAll checks the clusters, and further ones that decided their mutations in other orders or
// got them through another cluster.
func (h *history) checkAll() string {
	problem := h.check()
	if problem != "" {
		return problem
	}
	if problem = h.checkLost(); problem != "" {
		return problem
	}
	want := h.worlds[0].content()
	for how, w := range map[string]*world{
		"all of the first, then of the second": h.passive(func(int) int { return 0 }),
		"all of the second, then of the first": h.passive(func(n int) int { return n - 1 }),
		"by way of the first":                  h.relayed(0),
		"by way of the second":                 h.relayed(1),
	} {
		if w.broken != "" {
			return how + ": " + w.broken
		}
		if got := w.content(); got != want {
			return how + ": " + got + "\nthey have: " + want
		}
	}
	return ""
}

// checkLost checks that the latest write of all is visible, even if it is a deletion. Every write
// that isn't visible must have been replaced by a cluster that knew it, or be in a conflict log.
func (h *history) checkLost() string {
	var last *event.Mutation
	var by *world
	logged := 0
	for _, w := range h.worlds {
		logged += len(w.logged)
		for n := range w.own {
			if m := &w.own[n]; !onlyExpiry(m) && (last == nil || after(w, m, by, last)) {
				last, by = m, w
			}
		}
	}
	switch here := h.worlds[0]; {
	case last == nil:
	case last.Op == event.OpDel:
		if here.exists {
			return "the last write deletes the key, and it is there: " + here.content()
		}
	case !last.Op.Removes() && !here.has(by, last):
		return "the last write isn't there: " + by.describe(last)
	}
	for i, w := range h.worlds {
		for n := range w.own {
			if m := &w.own[n]; logged == 0 && !m.Op.Removes() && !onlyExpiry(m) && m.Op != event.OpDel && !w.has(w, m) && !h.replaced(i, n) {
				return "lost, and nobody has logged it: " + w.describe(m)
			}
		}
	}
	return ""
}

// after reports whether a write of cluster w is later than one of cluster v.
func after(w *world, m *event.Mutation, v *world, n *event.Mutation) bool {
	if m.Version.Time != n.Version.Time {
		return m.Version.Time > n.Version.Time
	}
	return w.names.ID(m.Version.Cluster) > v.names.ID(n.Version.Cluster)
}

// has reports whether the cluster shows a write of cluster by.
func (w *world) has(by *world, m *event.Mutation) bool {
	version := by.show(m.Version)
	if !m.Op.OnElements() {
		return w.exists && w.meta.Type.OneValue() && w.show(w.meta.Version) == version
	}
	row, ok := w.rows[string(m.Elements[0].Sub)]
	return w.show(row.version) == version || ok && m.Op == event.OpSAdd // the other one added it, too
}

// replaced reports whether a cluster that knew write n of cluster i wrote the same register later.
func (h *history) replaced(i, n int) bool {
	m := &h.worlds[i].own[n]
	for _, w := range h.worlds {
		for k := range w.own {
			other := &w.own[k]
			same := !m.Op.OnElements() || other.Op.OnElements() && string(other.Elements[0].Sub) == string(m.Elements[0].Sub)
			if h.knew[w.show(other.Version)][i] > n && !onlyExpiry(other) && (same || whole(other) || other.Op == event.OpValue) {
				return true
			}
		}
	}
	return false
}

var (
	even = [][]int64{{0, 0}}
	odd  = [][]int64{{0, 5}, {5, 0}}
)

// TestConverge: under the timestamp rule, clusters that have decided the same mutations have equal
// content, in whatever order the mutations came.
//
//zankv:test system
func TestConverge(t *testing.T) {
	converge(t, PolicyDefault, timestampCommands[1:], even, beginnings)
	converge(t, PolicyDefault, timestampCommands[1:], odd, beginnings[1:2])
}

// TestConvergeElements: under PolicyElement the same holds for sets and sorted sets.
//
//zankv:test system
func TestConvergeElements(t *testing.T) {
	sets := []string{"set", "del", "expire", "sadd x", "sadd y", "srem x", "sstore x"}
	converge(t, PolicyElement, sets, even, [][]string{nil, {"sadd x", "sadd y"}, {"sadd x", "srem x"}})
	zsets := []string{"incr", "del", "soon", "zadd x", "zadd y", "zrem x", "zstore x"}
	converge(t, PolicyElement, zsets, odd, [][]string{nil, {"zadd x", "zadd y"}, {"set"}})
}

// TestConvergeBits: the same holds for strings of which the clusters set bits.
//
//zankv:test system
func TestConvergeBits(t *testing.T) {
	bits := []string{"set", "del", "expire", "bits 0", "bits 1", "bstore 1"}
	converge(t, PolicyDefault, bits, even, [][]string{nil, {"bits 1", "bits 0"}, {"set"}})
	converge(t, PolicyElement, []string{"incr", "del", "bits 0", "bits 1"}, odd, [][]string{{"set", "bits 1"}})
	converge(t, PolicyDefault, []string{"set", "del", "bits 0", "bits 1", "long 1"}, even, [][]string{nil, {"long 1", "bits 0"}})
}

// TestConvergeText: strings and bitmaps are the same to clients. The later of text and collection
// hides the other one, even if all elements of the collection are gone.
//
//zankv:test system
func TestConvergeText(t *testing.T) {
	converge(t, PolicyDefault, []string{"incr", "set", "del", "bits 0", "bits 1", "bstore 1", "hset f", "hdel f", "hstore f"}, even, [][]string{nil, {"hset f"}, {"bits 1", "bits 0"}})
	converge(t, PolicyElement, []string{"incr", "soon", "bits 1", "sadd x", "srem x"}, odd, [][]string{nil, {"sadd x", "srem x"}})
}

// TestConvergeJSON: the rules treat a JSON document as a string that has another type.
func TestConvergeJSON(t *testing.T) {
	converge(t, PolicyDefault, []string{"json", "jpart", "set", "del", "bits 0", "expire"}, even, [][]string{nil, {"json"}})
	converge(t, PolicyDefault, []string{"json", "jpart", "incr", "soon", "hset f", "hdel f"}, odd, [][]string{{"json"}, {"hset f"}})
}

// TestConvergeBitsLong runs long random histories of two clusters that set bits of a string.
func TestConvergeBitsLong(t *testing.T) {
	commands := []string{"set", "incr", "del", "soon", "bits 0", "bits 1", "bits 2", "long 0", "long 1", "long 2", "bstore 1"}
	for seed := range testkit.Seeds(t, 4000) {
		try(t, func(traced bool) (*history, string) {
			draw := rand.New(rand.NewPCG(seed, 6))
			h := newHistory(2, PolicyDefault, []int64{5, 20}, []int64{draw.Int64N(9), 0}, nil)
			h.traced = traced
			h.draw(draw, commands)
			return h, h.check()
		})
	}
}

// TestConvergeLong runs long random histories of three clusters.
//
//zankv:test system
func TestConvergeLong(t *testing.T) {
	sets := slices.Concat(timestampCommands[:7], []string{"sadd x", "sadd y", "sadd z", "srem x", "srem y", "sstore z"})
	bits := slices.Concat(timestampCommands, []string{"bits 0", "bits 1", "bits 2", "bstore 1"})
	for seed := range testkit.Seeds(t, 8000) {
		try(t, func(traced bool) (*history, string) {
			draw := rand.New(rand.NewPCG(seed, 5))
			policy, commands := PolicyDefault, timestampCommands
			switch seed % 4 {
			case 0, 2:
				policy, commands = PolicyElement, sets
			case 1:
				commands = bits
			}
			h := newHistory(3, policy, []int64{5, 20}, []int64{draw.Int64N(9), 0, draw.Int64N(9)}, nil)
			h.traced = traced
			for _, w := range h.worlds {
				w.coded = true
			}
			h.draw(draw, commands)
			problem := h.check()
			if problem != "" {
				return h, fmt.Sprintf("seed %d: %s", seed, problem)
			}
			w := h.passive(draw.IntN)
			if got, want := w.content(), h.worlds[0].content(); got != want || w.broken != "" {
				problem = fmt.Sprintf("seed %d: a fourth has %s\nthey have %s\n%s", seed, got, want, w.broken)
			}
			return h, problem
		})
	}
}

// draw runs random steps.
func (h *history) draw(draw *rand.Rand, commands []string) {
	for range 4 + draw.IntN(30) {
		i, j := draw.IntN(len(h.worlds)), draw.IntN(len(h.worlds))
		if draw.IntN(2) == 0 {
			h.write(i, commands[draw.IntN(len(commands))])
		} else {
			h.deliver(i, j)
		}
	}
}

// TestStrict: under the strict rule, clusters end with equal content, or one of them has a record
// that the key diverged.
//
//zankv:test system
func TestStrict(t *testing.T) {
	commands := []string{"set", "del", "expire", "sadd x", "srem x", "sstore y", "rpush", "lpop", "hset f"}
	orders := schedules(2, 1)
	for _, common := range [][]string{nil, {"sadd x"}, {"rpush", "rpush"}, {"set"}, {"rpush", "lpop"}} {
		eachSequence(commands, 3, func(sequence []string) {
			for _, order := range orders {
				try(t, func(traced bool) (*history, string) {
					h := newHistory(2, PolicyDefault, []int64{5}, []int64{0}, common)
					h.traced = traced
					if !h.play(order, sequence) {
						return h, ""
					}
					return h, h.checkStrict()
				})
			}
		})
	}
}

// TestStrictTypes: a member's tombstone has no type. So clusters that made the same key a set and a
// sorted set end with equal content, or both have an open record.
func TestStrictTypes(t *testing.T) {
	commands := []string{"sadd x", "sadd y", "srem x", "sstore x", "sstore y", "zadd x", "zadd y", "zrem x", "zrem y", "zstore x", "del", "set"}
	try(t, func(traced bool) (*history, string) {
		h := newHistory(2, PolicyDefault, []int64{5}, []int64{0}, nil)
		h.traced = traced
		h.write(0, "zadd y")
		h.write(1, "sstore y")
		h.write(0, "zrem y")
		return h, h.checkApart()
	})
	for seed := range testkit.Seeds(t, 4000) {
		try(t, func(traced bool) (*history, string) {
			draw := rand.New(rand.NewPCG(seed, 6))
			h := newHistory(2, PolicyDefault, []int64{5}, []int64{draw.Int64N(4), draw.Int64N(4)}, nil)
			h.traced = traced
			h.draw(draw, commands)
			return h, h.checkApart()
		})
	}
}

// TestMixedTypes: a key may change its type in both clusters, also by losing its last element. In
// the end the clusters have equal content, or both have an open record.
func TestMixedTypes(t *testing.T) {
	text, lists := commandsOf("set setkeep incr del expire persist,bits 0,bits 1,long 1,bstore 1"), commandsOf("rpush rpush rpush lpop lpop")
	others := [][]string{lists, commandsOf("hset f,hset g,hdel f,hdel g,hstore f"), commandsOf("sadd x,sadd y,srem x,srem y,sstore y"), commandsOf("zadd x,zadd y,zrem x,zrem y,zstore x")}
	for seed := range testkit.Seeds(t, 12000) {
		try(t, func(traced bool) (*history, string) {
			draw := rand.New(rand.NewPCG(seed, 7))
			all := slices.Concat(text, others[draw.IntN(4)], others[draw.IntN(4)])
			few := make([]string, 2+draw.IntN(5)) // so that some histories repeat the same commands
			for i := range few {
				few[i] = all[draw.IntN(len(all))]
			}
			h := newHistory(2, Policy(1+seed%2), []int64{5}, []int64{draw.Int64N(4), draw.Int64N(4)}, nil)
			h.traced = traced
			h.draw(draw, few)
			return h, h.checkApart()
		})
	}
}

// checkApart checks that a key that differs has an open record in both clusters.
func (h *history) checkApart() string {
	h.settle()
	a, b := h.worlds[0], h.worlds[1]
	if a.broken+b.broken != "" || a.visible() != b.visible() && (a.diverged.IsZero() || b.diverged.IsZero()) {
		return a.broken + b.broken + "\n" + a.content() + "\n" + b.content()
	}
	return ""
}

func (h *history) checkStrict() string {
	h.settle()
	a, b := h.worlds[0], h.worlds[1]
	switch {
	case a.broken+b.broken != "":
		return a.broken + b.broken
	case a.withoutGraves(true) != b.withoutGraves(true) && !everDiverged(a) && !everDiverged(b):
		return "no record that they diverged:\n" + a.content() + "\n" + b.content()
	case a.visible() != b.visible() && everDiverged(a) != everDiverged(b):
		return "only one has a record that they diverged:\n" + a.content() + "\n" + b.content()
	}
	return ""
}

func everDiverged(w *world) bool {
	for _, o := range w.logged {
		if o.Action == Diverge {
			return true
		}
	}
	return false
}
