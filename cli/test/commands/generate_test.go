package commands

import (
	"bufio"
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
)

// line is a command with its arguments.
type line []string

func (l line) bytes() (args [][]byte) {
	for _, word := range l {
		args = append(args, []byte(word))
	}
	return args
}

// spec returns the command or subcommand that a line names, whatever its arguments are.
func (l line) spec() *command.Spec {
	spec, _ := command.LookupStale([]byte(l[0]))
	if len(l) > 1 && spec.Subcommand([]byte(l[1])) != nil {
		return spec.Subcommand([]byte(l[1]))
	}
	return spec
}

func (l line) String() string {
	var words []string
	for _, word := range l {
		quoted := strconv.QuoteToASCII(word[:min(len(word), 100)])
		if bare := quoted[1 : len(quoted)-1]; bare == word && word != "" && !strings.Contains(word, " ") {
			quoted = bare
		} else if len(word) > 100 {
			quoted += "…(" + strconv.Itoa(len(word)) + " bytes)"
		}
		words = append(words, quoted)
	}
	return "<" + strings.Join(words, " ") + ">"
}

// argument is a node of a command's syntax.
type argument struct {
	name, kind, token             string
	optional, multiple, eachToken bool
	inner                         []argument
}

// syntax is a command or subcommand with its arguments, as COMMAND DOCS describes them.
type syntax struct {
	*command.Spec
	arguments []argument
}

func allCommands(t *testing.T) (all []syntax) {
	for _, family := range command.All() {
		for _, spec := range append([]*command.Spec{family}, family.Subcommands...) {
			var out command.Reply
			command.Describe(&out, line{"command", "docs", spec.Name}.bytes())
			docs, err := readReply(bufio.NewReader(bytes.NewReader(out.Buf)))
			if err != nil || len(docs.elements) != 2 {
				t.Fatalf("COMMAND DOCS %s: %v, %v", spec.Name, docs, err)
			}
			all = append(all, syntax{spec, argumentsOf(docs.elements[1])})
		}
	}
	return all
}

func argumentsOf(docs reply) (list []argument) {
	for _, d := range docs.field("arguments").elements {
		has := func(flag string) bool {
			return slices.ContainsFunc(d.field("flags").elements, func(r reply) bool { return r.text == flag })
		}
		list = append(list, argument{
			name: d.field("name").text, kind: d.field("type").text, token: d.field("token").text, inner: argumentsOf(d),
			optional: has("optional"), multiple: has("multiple"), eachToken: has("multiple_token"),
		})
	}
	return list
}

// isCountOf reports whether a gives the number of repetitions of the next argument.
func (a argument) isCountOf(next argument) bool {
	return next.multiple && next.token == "" && a.kind == "integer" &&
		(a.name == "count" || strings.HasPrefix(a.name, "num"))
}

// generator builds one call.
type generator struct {
	draw   *rand.Rand
	of     syntax
	values map[string][]line // by the name or the kind of an argument
	prefix string            // goes before each key
	tag    string            // most keys have this hash tag, so that they share a partition
	feed   string            // the key of a change stream

	repeats int // the same for all lists, because some must be of equal length
	options int // chance in 4 that an optional argument is given
	line    line
}

func pick[T any](draw *rand.Rand, from []T) T { return from[draw.IntN(len(from))] }

func oneIn(draw *rand.Rand, n int) bool { return draw.IntN(n) == 0 }

// valid returns a call that follows the syntax.
func (g *generator) valid() line {
	g.repeats, g.options = pick(g.draw, []int{1, 1, 2, 3}), g.draw.IntN(3)
	g.line = strings.Split(g.of.Name, "|")
	g.sequence(g.of.arguments)
	return g.line
}

func (g *generator) sequence(list []argument) {
	counted := false
	for i, a := range list {
		switch {
		case i+1 < len(list) && a.isCountOf(list[i+1]):
			g.line, counted = append(g.line, strconv.Itoa(g.repeats)), true
		case counted || !a.optional || g.draw.IntN(4) < g.options:
			g.repeat(a)
			counted = false
		}
	}
}

func (g *generator) repeat(a argument) {
	for i := 0; i == 0 || a.multiple && i < g.repeats; i++ {
		if a.token != "" && (i == 0 || a.eachToken) {
			g.line = append(g.line, a.token)
		}
		switch a.kind {
		case "pure-token":
		case "block":
			g.sequence(a.inner)
		case "oneof":
			g.repeat(pick(g.draw, a.inner))
		case "key":
			g.line = append(g.line, g.key())
		default:
			g.line = append(g.line, g.value(a)...)
		}
	}
}

// key mostly returns the key whose type suits the command.
func (g *generator) key() string {
	name, tag := g.of.Group, g.tag
	if name == "stream" && oneIn(g.draw, 5) || oneIn(g.draw, 100) {
		return g.prefix + g.feed
	}
	if contents[name] == nil || oneIn(g.draw, 4) {
		name = pick(g.draw, keyNames)
	}
	if oneIn(g.draw, 6) {
		tag = pick(g.draw, tags)
	}
	return g.prefix + keyOf(tag, name)
}

// value returns a value from the most specific list that there is for an argument.
func (g *generator) value(a argument) line {
	for _, name := range []string{g.of.Name + " " + a.name, g.of.Group + " " + a.name, a.name} {
		if list := g.values[name]; list != nil && strings.HasPrefix(a.name, "table") {
			return line{g.prefix + pick(g.draw, list)[0]}
		} else if list != nil {
			return pick(g.draw, list)
		}
	}
	return pick(g.draw, g.values["any "+a.kind])
}

// damaged returns a call with one to three mistakes. It keeps the command's name.
func (g *generator) damaged() line {
	l, first := g.valid(), 1+strings.Count(g.of.Name, "|")
	for range pick(g.draw, []int{1, 1, 1, 2, 3}) {
		if len(l) == first {
			l = append(l, g.strayWord())
			continue
		}
		at, other := first+g.draw.IntN(len(l)-first), first+g.draw.IntN(len(l)-first)
		switch g.draw.IntN(10) {
		case 0:
			l = slices.Delete(l, at, at+1)
		case 1:
			l = l[:at]
		case 2:
			l = slices.Insert(l, at+g.draw.IntN(2), g.strayWord())
		case 3:
			l = append(l, l[min(at, other):max(at, other)+1]...)
		case 4:
			l[at], l[other] = l[other], l[at]
		case 5:
			l[at] = l[at][:g.draw.IntN(len(l[at])+1)] + pick(g.draw, []string{"", pick(g.draw, oddWords)})
		case 6, 7:
			l[g.numberFrom(l, at)] = pick(g.draw, extremeNumbers)
		default:
			l[at] = g.strayWord()
		}
	}
	return l
}

// numberFrom returns the index of the first number from an index on, or that index if there is none.
func (g *generator) numberFrom(l line, from int) int {
	return from + max(0, slices.IndexFunc(l[from:], func(word string) bool {
		_, err := strconv.ParseFloat(word, 64)
		return err == nil
	}))
}

func (g *generator) strayWord() string {
	switch g.draw.IntN(5) {
	case 0:
		return g.key()
	case 1:
		return pick(g.draw, extremeNumbers)
	case 2:
		other := *g
		return pick(g.draw, other.valid())
	}
	return pick(g.draw, oddWords)
}
