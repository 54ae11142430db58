package conformance

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/commandtest"
)

// Run runs the whole suite and compares ours with the oracle. Both must use the same protocol. Each
// needs its own key space, which Run empties. seed is for the random parts.
func Run(t *testing.T, ours, oracle Target, seed uint64) {
	for _, f := range families {
		for _, name := range f.names() {
			t.Run(f.name+"/"+name, func(t *testing.T) {
				p := &pair{tb: t, ours: ours, oracle: oracle}
				p.reset()
				for _, line := range f.cases[name] {
					p.line(line)
				}
			})
		}
	}
	t.Run("descriptions", func(t *testing.T) { descriptions(t, ours, oracle) })
	t.Run("options", func(t *testing.T) { options(t, ours, oracle, seed) })
	t.Run("differences", func(t *testing.T) { differences(t, ours, oracle) })
	t.Run("patterns", func(t *testing.T) { patterns(t, ours, oracle, seed) })
	t.Run("numbers", func(t *testing.T) { numbers(t, ours, oracle, seed) })
	t.Run("expiry passes", func(t *testing.T) { expiryPasses(t, ours, oracle) })
	t.Run("random", func(t *testing.T) { random(t, ours, oracle, seed, testkit.Rounds(t, 8)) })
}

// RunBrief is Run for a target that syncs a disk on each write. It runs all cases and differences
// and a short random part, but no long combinations.
func RunBrief(t *testing.T, ours, oracle Target, seed uint64) {
	t.Run("cases", func(t *testing.T) { allCases(t, ours, oracle) })
	t.Run("descriptions", func(t *testing.T) { descriptions(t, ours, oracle) })
	t.Run("differences", func(t *testing.T) { differences(t, ours, oracle) })
	t.Run("expiry passes", func(t *testing.T) { expiryPasses(t, ours, oracle) })
	t.Run("random", func(t *testing.T) { random(t, ours, oracle, seed, testkit.Rounds(t, 2)) })
}

// RunStreams runs a short random part with streams whose keys are in one slot. So it fits targets with any
// number of partitions.
func RunStreams(t *testing.T, ours, oracle Target, seed uint64) {
	tagged := streams
	tagged.domains = maps.Clone(streams.domains)
	tagged.domains['k'] = []string{"{s}a", "{s}a", "{s}b"}
	randomOf(t, ours, oracle, seed, []*family{&tagged}, 2)
}

// allCases runs the cases of all families.
func allCases(t *testing.T, ours, oracle Target) {
	p := &pair{tb: t, ours: ours, oracle: oracle}
	for _, f := range families {
		for _, name := range f.names() {
			p.reset()
			for _, line := range f.cases[name] {
				p.line(line)
			}
		}
	}
}

// descriptions compares the descriptions of every command that both sides know: the reply to
// COMMAND INFO with arity, flags, keys, categories, tips and key specifications, the reply to
// COMMAND GETKEYS, and the arguments in COMMAND DOCS. Container commands are compared by
// subcommand, because Redis has more subcommands.
func descriptions(t *testing.T, ours, oracle Target) {
	p := &pair{tb: t, ours: ours, oracle: oracle}
	newer := Newer()
	for _, s := range command.All() {
		specs := s.Subcommands
		if len(specs) == 0 {
			specs = []*command.Spec{s}
		}
		for _, s := range specs {
			if !slices.Contains(newer, s.Name) {
				p.info(s.Name)
				p.line("command getkeys " + s.Name + " a b c")
				p.docs(s.Name)
			}
		}
	}
}

// states are the initial states of the key k for options.
var states = map[string][]string{
	"absent":  nil,
	"string":  {`set k old`},
	"expires": {`set k old pxat 4102444800000`},
	"expired": {`set k old pxat 1`},
	"list":    {`rpush k x`},
}

// options runs SET, GETEX and EXPIRE in every state, with every combination of up to two options
// and some of three.
func options(t *testing.T, ours, oracle Target, seed uint64) {
	times := []string{"ex 100", "px 100000", "exat 4102444900", "pxat 4102444700000", "pxat 1", "ex 0", "px -1", "exat x", "pxat 9223372036854775807", "ex 9223372036854775807", "ex"}
	families := map[string][]string{
		"set k new":                    append([]string{"nx", "XX", "get", "KeepTTL", "persist", "foo"}, times...),
		"getex k":                      append([]string{"persist", "keepttl", "nx", "foo"}, times...),
		"pexpireat k 4102444700000":    {"nx", "xx", "GT", "lt", "foo", ""},
		"pexpireat k 4102444900000":    {"nx", "xx", "gt", "Lt", "foo", ""},
		"expireat k 1":                 {"nx", "xx", "gt", "lt", "foo", ""},
		"expire k 9223372036854775807": {"nx", "xx", "gt", "lt", "foo", ""},
	}
	draw := rand.New(rand.NewPCG(seed, 1))
	for _, line := range slices.Sorted(maps.Keys(families)) {
		for _, tokens := range combinations(families[line], testkit.Rounds(t, 20), draw) {
			for _, state := range slices.Sorted(maps.Keys(states)) {
				p := &pair{tb: t, ours: ours, oracle: oracle}
				p.reset()
				for _, before := range states[state] {
					p.line(before)
				}
				p.line(line + " " + tokens)
				p.line("type k")
				if state != "list" {
					p.line("get k")
				}
				p.line("pexpiretime k")
			}
		}
	}
}

// combinations returns the empty text, each token, each pair of tokens, and some random triples.
func combinations(tokens []string, triples int, draw *rand.Rand) []string {
	list := append([]string{""}, tokens...)
	for _, a := range tokens {
		for _, b := range tokens {
			list = append(list, a+" "+b)
		}
	}
	pick := func() string { return tokens[draw.IntN(len(tokens))] }
	for range triples {
		list = append(list, strings.Join([]string{pick(), pick(), pick()}, " "))
	}
	return list
}

// differences checks that both sides still differ as Differences says.
func differences(t *testing.T, ours, oracle Target) {
	for _, d := range Differences() {
		p := &pair{tb: t, ours: ours, oracle: oracle}
		p.reset()
		for _, line := range d.Setup {
			ours.Do(commandtest.Words(line)...)
			oracle.Do(commandtest.Words(line)...)
		}
		for _, side := range []struct {
			name, want string
			target     Target
		}{{"ours", d.Ours, ours}, {"Redis", d.Redis, oracle}} {
			var got []byte
			says := func() bool {
				got = side.target.Do(commandtest.Words(d.Line)...)
				return strings.HasPrefix(string(got), side.want)
			}
			if strings.HasPrefix(d.Line, "stale.") { // a node that doesn't lead may lack the latest writes
				testkit.Eventually(t, side.name+" to answer "+d.Line+" with "+side.want, says)
			} else if !says() {
				t.Errorf("%.60s: %s says %.100q, and the table (%s) %q", d.Line, side.name, got, d.Reason, side.want)
			}
		}
	}
}

// random runs generated commands of each family, and then of all families mixed. Each round has 300
// commands and ends with a comparison of the whole content.
func random(t *testing.T, ours, oracle Target, seed uint64, rounds int) {
	t.Logf("seed %d", seed)
	for _, f := range families {
		if f.templates != "" { // fewer rounds than for the mixed families, which find most
			t.Run(f.name, func(t *testing.T) { randomOf(t, ours, oracle, seed, []*family{f}, (rounds+3)/4) })
		}
	}
	mixed := slices.DeleteFunc(slices.Clone(families), func(f *family) bool { return f.alone })
	t.Run("all", func(t *testing.T) { randomOf(t, ours, oracle, seed, mixed, rounds) })
}

// randomOf is random for some families, all mixed.
func randomOf(t *testing.T, ours, oracle Target, seed uint64, mixed []*family, rounds int) {
	g := newGenerator(seed, mixed)
	p := &pair{tb: t, ours: ours, oracle: oracle}
	for range rounds {
		p.reset()
		for range 300 {
			p.do(g.next()...)
			if t.Failed() {
				t.FailNow()
			}
		}
		p.contents()
	}
	p.reset()
}
