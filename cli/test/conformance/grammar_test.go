package conformance

import (
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// grammar has the alternatives of each rule, by the rule's name. Its text looks like this:
//
//	-- a comment
//	sum:
//	  (3x) @digit | (@sum + @sum)
//	  math.max(@sum,
//	    @sum)
//
// A line or " | " ends an alternative, and a line that is indented further continues one. "(3x)"
// makes an alternative three times as likely. "@digit" stands for a text of the rule digit. Deep in
// a text only first alternatives are chosen, so these must not form a cycle.
type grammar map[string][]string

var (
	ruleReference = regexp.MustCompile(`@[a-zA-Z]+`)
	ruleWeight    = regexp.MustCompile(`^\((\d+)x\) `)
)

func parseGrammar(t *testing.T, text string) grammar {
	t.Helper()
	g := grammar{}
	var name string
	for _, line := range strings.Split(strings.ReplaceAll(text, "\n    ", " "), "\n") {
		alternatives, indented := strings.CutPrefix(line, "  ")
		if !indented {
			name = strings.TrimSuffix(line, ":")
			continue
		}
		for _, alternative := range strings.Split(alternatives, " | ") {
			weight := 1
			if m := ruleWeight.FindStringSubmatch(alternative); m != nil {
				weight, _ = strconv.Atoi(m[1])
				alternative = alternative[len(m[0]):]
			}
			for range weight {
				g[name] = append(g[name], alternative)
			}
		}
	}
	for _, reference := range ruleReference.FindAllString(text, -1) {
		if g[reference[1:]] == nil {
			t.Fatalf("the grammar has no rule %s", reference)
		}
	}
	return g
}

// text returns a random text of a rule.
func (g grammar) text(draw *rand.Rand, rule string) string {
	const mostNested = 2 // free choices of one rule within each other
	nested := map[string]int{}
	var expand func(reference string) string
	expand = func(reference string) string {
		alternatives := g[reference[1:]]
		if nested[reference] >= mostNested {
			alternatives = alternatives[:1]
		}
		nested[reference]++
		defer func() { nested[reference]-- }()
		return ruleReference.ReplaceAllStringFunc(alternatives[draw.IntN(len(alternatives))], expand)
	}
	return expand("@" + rule)
}
