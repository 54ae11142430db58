package primaries

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/partition/primacy"
)

// heal lets all that is on its way arrive, and then runs the commands that status names, one for each cluster
// at most. It returns the violated invariant, or "".
func (m *model) heal(w world) string {
	w = m.quiet(w)
	return remember(m.healed, w, func() string {
		v := m.status(w)
		for range len(ids) {
			w = m.command(w, strings.Fields(cmp.Or(v.Next, v.Undo)))
			v = m.status(w)
		}
		feeds := 0
		for c, id := range w.nodes {
			if w.feeds[c] == feedRunning && m.side(id).Open() {
				feeds++
			}
		}
		switch {
		case len(v.Open) > 1:
			return "invariant 2: two primaries remain: " + m.describe(w)
		case v.Primary == "" || v.Switch != nil || v.Problem+v.Warning != "" || m.feed && feeds == 0:
			return fmt.Sprintf("invariant 4: in the end, status says %+v of %s", v, m.describe(w))
		}
		return ""
	})
}

func (m *model) status(w world) Verdict {
	var all []Cluster
	for c, id := range w.nodes {
		all = append(all, Cluster{Side: m.side(id), Nodes: ids[c], HTTP: ids[c]})
	}
	return Judge(map[string][]Cluster{"n": all})[0]
}

// command runs a command line of status. An operator who has to name the primary knows it by its writes.
func (m *model) command(w world, words []string) world {
	cluster := func(flag string) int { return slices.Index(ids[:], words[slices.Index(words, flag)+1]) }
	switch {
	case len(words) == 0:
		return w
	case words[0] == "curl":
		named := slices.IndexFunc(ids[:], func(id string) bool { return strings.Contains(words[3], id) })
		return m.quiet(m.decide(w, max(named, 0), m.call(primacy.ByHand(false, 0))))
	case words[1] == "close":
		return m.quiet(m.decide(w, cluster("--nodes"), m.call(primacy.ByHand(true, 0))))
	case words[1] == "switchover":
		in := Intent{Abort: slices.Contains(words, "--abort"), Force: slices.Contains(words, "--force")}
		return m.run(w, cluster("--from"), cluster("--to"), in)
	}
	return w // a failover would give up writes
}

// run is a new run of the tool, until it would begin a switch of its own.
func (m *model) run(w world, from, to int, in Intent) world {
	for range 10 {
		s := Next(m.side(w.nodes[from]), m.side(w.nodes[to]), m.complete(in, m.side(w.nodes[3-from-to])))
		if s.Call == nil || s.Action == Begin {
			break
		}
		m.carryOut(w, m.moveOf(s, from, to, m.newest(w, from), m.newest(w, to)), func(next world) { w = m.quiet(next) })
	}
	return w
}

// quiet returns the state in which all news, writes and orders have arrived.
func (m *model) quiet(w world) world {
	for from := range ids {
		for to := range ids {
			if r := m.current(w.nodes[from]); to != from && r.Sole && r.State.Open() {
				w = m.decide(w, to, m.yield(from, r.Generation))
			}
		}
	}
	if w.written > 0 {
		w.has, w.got = [3]bool{true, true, true}, [3][3]bool{{true, true, true}, {true, true, true}, {true, true, true}}
	}
	for c := range ids {
		if m.nodes.values[w.nodes[c]].db == dbTold {
			m.useDatabase(w, c, func(next world) { w = next })
		}
		n := m.nodes.values[w.nodes[c]]
		if w = m.follow(w, c, 1, m.newest(w, c)); n.db == dbServing {
			w = m.follow(w, c, dbPart, m.newest(w, c))
		}
	}
	return w
}
