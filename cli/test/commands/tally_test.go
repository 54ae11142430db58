package commands

import (
	"maps"
	"slices"
	"testing"
)

// needsMore has the commands that succeed only in a state that no call finds, with that state.
var needsMore = map[string]string{
	"script|kill": "a running script", "function|kill": "a running function",
	"exec": "MULTI", "discard": "MULTI", "client|caching": "tracking with OPTIN or OPTOUT",
	"cluster|replicas": "a node's id", "cluster|slaves": "a node's id", "latency|graph": "a slow command",
}

// maySucceed reports whether some valid call of a command gets no error.
func (s syntax) maySucceed() bool {
	needsSubcommand := len(s.Subcommands) > 0 && s.Arity < -1
	return s.Refusal == "" && !needsSubcommand && needsMore[s.Name] == ""
}

// tally counts calls, to show that they reach the commands, and not only the checks of their arguments.
type tally struct {
	calls               int
	sent                map[[2]string]bool // by command and aspect of a way
	byCommand, byAspect map[string]share
}

// share counts the valid calls of commands that may succeed.
type share struct {
	valid, accepted int
	refusal         reply // the last one
}

func newTally() *tally {
	return &tally{sent: map[[2]string]bool{}, byCommand: map[string]share{}, byAspect: map[string]share{}}
}

// lastError returns the error in the last reply, which is the call's.
func lastError(replies []reply) (r reply, found bool) {
	if len(replies) == 0 {
		return reply{}, false
	}
	return replies[len(replies)-1].find(reply.isError)
}

func (s share) with(replies []reply) share {
	s.valid++
	if refusal, refused := lastError(replies); refused {
		s.refusal = refusal
	} else {
		s.accepted++
	}
	return s
}

func (c *tally) add(s syntax, w way, damaged bool, replies []reply) {
	c.calls++
	for _, aspect := range w.aspects() {
		c.sent[[2]string{s.Name, aspect}] = true
	}
	if damaged || !s.maySucceed() || !w.allows(s.Spec) {
		return
	}
	c.byCommand[s.Name] = c.byCommand[s.Name].with(replies)
	for _, aspect := range w.aspects() {
		c.byAspect[aspect] = c.byAspect[aspect].with(replies)
	}
}

func (c *tally) awaitsAcceptance(s syntax) bool {
	return s.maySucceed() && c.byCommand[s.Name].accepted == 0
}

func (c *tally) check(t *testing.T, all []syntax) {
	t.Logf("%d calls of %d commands", c.calls, len(all))
	aspects := slices.Sorted(maps.Keys(c.byAspect))
	if want := len(namespaces) + len(ports) + len(wrappers) + len(roles) + len(protocols); len(aspects) != want {
		t.Errorf("valid calls were sent by %q: want %d aspects", aspects, want)
	}
	for _, aspect := range aspects {
		s := c.byAspect[aspect]
		t.Logf("%s: %d of %d valid calls are accepted", aspect, s.accepted, s.valid)
		if s.accepted*2 <= s.valid {
			t.Errorf("%s: most valid calls are refused, the last one with %v", aspect, s.refusal)
		}
	}
	for _, s := range all {
		if n := c.byCommand[s.Name]; c.awaitsAcceptance(s) {
			t.Errorf("%s: all %d valid calls are refused, the last one with %v: correct its Syntax, or add to usualValues",
				s.Name, n.valid, n.refusal)
		}
		for _, aspect := range aspects {
			if !c.sent[[2]string{s.Name, aspect}] {
				t.Errorf("%s wasn't sent by %s", s.Name, aspect)
			}
		}
	}
}
