package commands

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
)

func TestEveryCommandInEveryWay(t *testing.T) {
	script.LimitMemory(32 << 20) // an extreme count in a script fills all of it
	all := allCommands(t)
	counts := newTally()
	for seed := range testkit.Seeds(t, 1) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) { newRound(t, seed, counts).run(all) })
		})
	}
	if !t.Failed() {
		counts.check(t, all)
	}
}

// TestEndlessReply checks that the test's client leaves such a reply, and that the nodes then stop sending it.
func TestEndlessReply(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, rand.New(rand.NewPCG(testkit.Seed(t), 0)), func(err error) { t.Error(err) })
		for _, r := range roles {
			w := way{"one", namespacePort, plain, r, 2}
			address, call := w.address(c.nodeWith(r, "one", "set")), line{"SRANDMEMBER", "set", "-9223372036854775807"}
			c.tell(address, line{"SADD", "set", "a"})
			replies, err := c.exchange(w, address, w.greeting(), []line{call}, call.spec())
			if replies != nil || err != nil {
				t.Errorf("%s: got %v, %v: want the client to leave", r, replies, err)
			}
			must(t, wait.For(t.Context(), time.Second))
		}
	})
}

// round sends each command to a new cluster, on each kind of port and in each wrapper.
type round struct {
	*cluster
	seed   uint64
	draw   *rand.Rand
	values map[string][]line
	writes map[string][]syntax // the commands that change keys and never wait, by group
	counts *tally
	// untilRefill is the number of calls until a namespace gets its usual contents back.
	untilRefill map[string]int

	current atomic.Pointer[string] // describes the last call that was sent
	trace   *os.File               // has the same, and outlasts a crash
}

func newRound(t *testing.T, seed uint64, counts *tally) *round {
	r := &round{
		seed: seed, draw: rand.New(rand.NewPCG(seed, 0)), values: usualValues(), counts: counts,
		writes: map[string][]syntax{}, untilRefill: map[string]int{},
	}
	var err error
	r.trace, err = os.Create(filepath.Join(t.TempDir(), "last-call"))
	must(t, err)
	t.Cleanup(func() { must(t, r.trace.Close()) })
	// A node's crash ends the process, and the test's log is lost with it.
	fmt.Printf("ZANKV_SEED=%d: after a crash, the call is in the first line of %s\n", seed, r.trace.Name())
	r.current.Store(new("the start"))
	r.cluster = startCluster(t, r.draw, func(err error) { r.report(t, err) })
	return r
}

func (r *round) report(t *testing.T, err error) {
	t.Errorf("ZANKV_SEED=%d: %s: %v", r.seed, *r.current.Load(), err)
}

func (r *round) run(all []syntax) {
	type job struct {
		syntax
		way
	}
	var jobs []job
	for _, s := range all {
		for _, w := range drawWays(r.draw) {
			jobs = append(jobs, job{s, w})
		}
		if s.Scope == command.ScopeKeys && s.Flags&(command.Write|command.Blocking) == command.Write {
			r.writes[s.Group] = append(r.writes[s.Group], s)
		}
	}
	r.draw.Shuffle(len(jobs), func(i, j int) { jobs[i], jobs[j] = jobs[j], jobs[i] })
	for _, j := range jobs {
		r.call(j.syntax, j.way, oneIn(r.draw, 2))
	}
	// Some commands accept few of the forms that their syntax allows. They get more calls, to reach their code.
	for _, s := range all {
		for n := 0; n < 1000 && r.counts.awaitsAcceptance(s); n++ {
			r.call(s, way{"one", namespacePort, plain, pick(r.draw, roles), pick(r.draw, protocols)}, false)
		}
	}
	r.wantEqualReplicas()
}

// refill gives a namespace a key of each type in each partition, and all else that the usual values name.
func (r *round) refill(namespace string) {
	r.untilRefill[namespace] = 200
	lines := []line{
		{"FLUSHDB"}, {"FUNCTION", "FLUSH"}, {"FUNCTION", "LOAD", otherLibrary}, {"FUNCTION", "DUMP"},
		{"FUNCTION", "LOAD", relayLibrary}, {"SCRIPT", "LOAD", storedScript},
		strings.Fields("CONFIG SET notify-keyspace-events KEA"),
		strings.Fields("ACL SETUSER anna on nopass"),
		strings.Fields("ACL SETUSER limited on nopass ~t:* ~__cdc__:* &a* +@all -lcs"),
		strings.Fields("FT.CREATE i ON HASH PREFIX 1 t: SCHEMA a NUMERIC c TAG"),
	}
	for _, name := range keyNames {
		for _, tag := range tags {
			for _, text := range contents[name] {
				lines = append(lines, strings.Fields(strings.Replace(text, "KEY", keyOf(tag, name), 1)))
			}
		}
		if contents[name] != nil {
			lines = append(lines, line{"DUMP", keyOf(tags[0], name)})
		}
	}
	if oneIn(r.draw, 4) {
		lines = append(lines, longContents(pick(r.draw, tags))...)
	}
	address := r.nodeWith(atLeader, namespace, "").ports.Namespace[namespace].Addr().String()
	r.tell(address, line{"XGROUP", "CREATE", feedOf(namespace), "g", "$"}) // mostly it exists
	var dumps []line
	for i, answer := range r.tell(address, lines...) {
		switch {
		case answer.isError():
			r.t.Fatalf("ZANKV_SEED=%d: after %s: %v: %v", r.seed, *r.current.Load(), lines[i], answer)
		case lines[i][0] == "DUMP":
			dumps = append(dumps, line{answer.text})
		case lines[i].spec().Name == "function|dump":
			r.values["function|restore serialized-value"] = []line{{answer.text}}
		}
	}
	r.values["restore serialized-value"] = dumps
}

func feedOf(namespace string) string { return command.FeedPrefix + namespace + ":0" }

// call generates one call, sends it, and checks the replies.
func (r *round) call(s syntax, w way, damaged bool) {
	if r.untilRefill[w.namespace]--; r.untilRefill[w.namespace] < 0 {
		r.refill(w.namespace)
	}
	g := generator{draw: r.draw, of: s, values: r.values, feed: feedOf(w.namespace), tag: pick(r.draw, tags)}
	if !w.wrapper.isScript() { // a script's keys have lost their prefix
		g.prefix = w.prefix()
	}
	call := g.valid()
	if damaged {
		call = g.damaged()
	}
	spec, key := call.spec(), keyOf(g.tag, "missing")
	if at := spec.KeyPositions(nil, call.bytes()); len(at) > 0 {
		key = strings.TrimPrefix(call[at[0]], g.prefix)
	}
	address := w.address(r.nodeWith(w.role, w.namespace, key))
	greeting, call := r.vary(w, call)
	lines := w.wrap(r.callsBefore(g, w), call, key, oneIn(r.draw, 6))
	r.note(fmt.Sprintf("%v, by %v, sent as %v", call, w, slices.Concat(greeting, lines)))
	if oneIn(r.draw, 16) {
		monitor := r.dial(address)
		defer monitor.Close()
		_, err := monitor.do(w.greeting()[0], line{"MONITOR"})
		must(r.t, err)
	}

	replies, err := r.exchange(w, address, greeting, lines, spec)
	if to := movedTo(replies); err == nil && to != "" {
		replies, err = r.exchange(w, to, greeting, lines, spec)
	}
	if fault, found := (reply{elements: replies}).find(isFault); err == nil && found {
		err = fmt.Errorf("a healthy cluster replies %v", fault)
	}
	if err != nil {
		r.report(r.t, fmt.Errorf("%w; the replies are %v", err, replies))
	}
	r.counts.add(s, w, damaged, replies)
	r.dropDatabase(w.namespace, absent)
	if spec.Scope == command.ScopeNamespace && spec.Flags&command.Write != 0 && w.allows(spec) {
		r.untilRefill[w.namespace] = 0 // it may have removed all keys or libraries
	}
}

// vary sometimes turns on a feature that looks at each command, or changes where it runs.
func (r *round) vary(w way, call line) (greeting []line, _ line) {
	greeting = w.greeting()
	bound := w.port != sharedPrefixed
	switch n := r.draw.IntN(16); {
	case n == 0 && bound:
		greeting = append(greeting, line{"READONLY"})
	case n == 1 && bound && w.protocol == 3:
		greeting = append(greeting, line{"CLIENT", "TRACKING", "ON"})
	case n == 2 && bound && w.protocol == 3:
		greeting = append(greeting, line{"PSUBSCRIBE", "__key*"})
	case n <= 4 && bound && w.port != sharedBound:
		greeting = append(greeting, line{"AUTH", "limited", ""})
	case n == 5:
		if stale, _ := command.LookupStale([]byte("stale." + call[0])); stale != nil {
			call = append(line{"stale." + call[0]}, call[1:]...)
		}
	}
	return greeting, call
}

// callsBefore sometimes returns writes of the same group of commands. The call then sees their changes before they are
// applied, and a read joins their lane.
func (r *round) callsBefore(g generator, w way) (calls []line) {
	writes := r.writes[g.of.Group]
	if len(writes) == 0 || w.port == absentDatabase || !oneIn(r.draw, 4) {
		return nil
	}
	for range 1 + r.draw.IntN(3) {
		g.of, g.prefix = pick(r.draw, writes), w.prefix()
		calls = append(calls, g.valid())
	}
	return calls
}

func (r *round) note(call string) {
	r.current.Store(&call)
	_, err := r.trace.WriteAt([]byte(call+"\n"), 0)
	must(r.t, err)
}

// movedTo returns the address in the first redirection, or "".
func movedTo(replies []reply) string {
	for _, r := range replies {
		if words := strings.Fields(r.text); r.isError() && len(words) == 3 && words[0] == "MOVED" {
			return words[2]
		}
	}
	return ""
}

// isFault reports whether a reply blames the cluster, and not the call.
func isFault(r reply) bool {
	code, _, _ := strings.Cut(r.text, " ")
	return r.isError() && slices.Contains([]string{"UNKNOWN", "CLUSTERDOWN", "TRYAGAIN", "LOADING", "BUSY"}, code)
}
