package jsondoc

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The original ZanKV spells paths as the libraries gjson and sjson do: names between dots.
//
//	tags.0           an item
//	tags.-1          the end of an array: a write appends, and a removal takes the last item
//	tags.#           the number of items
//	users.#.age      an array with the age of each item
//	users.#(age>40)  the first item that passes; with another #, an array of all. Also with [ and ]
//	na*, n?me        the first member whose name matches
//	a\.b             a name with any characters
//
// RedisJSON reads the first four as names, which find nothing in an array. It refuses the others,
// and they are parsed here only after that. So a path that finds a value in RedisJSON finds the same
// one here.

// arrayName is the meaning of a name in an array.
type arrayName uint8

const (
	noItem   arrayName = iota
	itemAt             // the item at numbers[0]
	arrayEnd           // -1
	allItems           // #
)

// maxPattern bounds a name with wildcards, because each of its bytes makes a match slower.
const maxPattern = 256

func nameStep(name string) step {
	one := step{kind: stepNames, names: [][]byte{Quote(nil, name)}}
	switch n, err := strconv.ParseUint(name, 10, 31); {
	case err == nil:
		one.inArray, one.numbers = itemAt, []int{int(n)}
	case name == "-1":
		one.inArray = arrayEnd
	case name == "#":
		one.inArray = allItems
	}
	return one
}

// parseZanKV sets the steps of a path in ZanKV's spelling. It reports whether the text is one.
func (p *Path) parseZanKV() bool {
	s := pathScanner{text: strings.TrimPrefix(p.Text, ".")}
	p.steps = s.dotted("")
	p.searches = slices.ContainsFunc(p.steps, func(one step) bool { return one.kind != stepNames })
	return s.problem == "" && s.at == len(s.text) && utf8.ValidString(s.text)
}

// take is accept without skipping spaces, which belong to ZanKV's names.
func (s *pathScanner) take(token string) bool {
	found := s.problem == "" && strings.HasPrefix(s.text[s.at:], token)
	if found {
		s.at += len(token)
	}
	return found
}

// dotted parses steps with dots between them. A name also ends at one of the bytes in ends.
func (s *pathScanner) dotted(ends string) (all []step) {
	for more := true; more; more = s.take(".") {
		switch {
		case s.take("#("):
			all = append(all, s.query(")"))
		case s.take("#["):
			all = append(all, s.query("]"))
		default:
			all = append(all, s.name(ends))
		}
	}
	return all
}

// name parses a name, which may have wildcards. Brackets need a backslash, so that a mistake in one
// of RedisJSON's paths stays an error.
func (s *pathScanner) name(ends string) step {
	from, wild := s.at, false
	var name []byte
	for ends += ".[]"; s.at < len(s.text) && strings.IndexByte(ends, s.peek()) < 0; s.at++ {
		wild = wild || s.peek() == '*' || s.peek() == '?'
		if s.take(`\`) && s.at == len(s.text) {
			s.fail("expected a character")
			break
		}
		name = append(name, s.peek())
	}
	if len(name) == 0 {
		s.fail("expected a name")
	}
	if wild {
		return step{kind: stepPattern, pattern: s.wildcards(s.text[from:s.at])}
	}
	return nameStep(string(name))
}

// wildcards compiles a text in which * stands for any characters, and ? for one.
func (s *pathScanner) wildcards(text string) *regexp.Regexp {
	if len(text) > maxPattern {
		s.fail("the pattern is too long")
		return nil
	}
	expression, escaped := `(?s)^`, false
	for _, r := range text {
		switch {
		case !escaped && r == '*':
			expression += ".*"
		case !escaped && r == '?':
			expression += "."
		case escaped || r != '\\':
			expression += regexp.QuoteMeta(string(r))
		}
		escaped = !escaped && r == '\\'
	}
	pattern, err := regexp.Compile(expression + "$")
	if err != nil {
		s.fail("invalid pattern")
	}
	return pattern
}

// query is a condition on an item of an array.
type query struct {
	steps []step // from the item to the value that is compared
	op    string // "": the value exists
	// The constant is compared as text with a string, and as JSON with other values. value is nil
	// if it isn't JSON.
	text, value []byte
	pattern     *regexp.Regexp // of % and !%
}

// query parses a query after its opening bracket.
func (s *pathScanner) query(closing string) step {
	if s.depth++; s.depth > maxFilterDepth {
		s.fail("too many parentheses")
		return step{}
	}
	defer func() { s.depth-- }()
	const operators = "=!<>%"
	q := &query{}
	if s.skipSpace(); strings.IndexByte(operators, s.peek()) < 0 {
		q.steps = s.dotted(operators + " " + closing)
	}
	for _, op := range [...]string{"==", "!=", "<=", ">=", "!%", "=", "<", ">", "%"} {
		if s.accept(op) {
			q.op = op
			s.constant(q, closing)
			break
		}
	}
	if q.op == "=" {
		q.op = "=="
	}
	if s.expect(closing); s.take("#") {
		return step{kind: stepCollect, query: q}
	}
	return step{kind: stepQuery, query: q}
}

// constant parses the right side of a query. A string needs no quotes.
func (s *pathScanner) constant(q *query, closing string) {
	var text string
	if s.skipSpace(); s.peek() == '"' {
		text = s.quoted()
	} else {
		text, _, _ = strings.Cut(s.text[s.at:], closing)
		s.at += len(text)
		text = strings.TrimSpace(text)
	}
	if strings.HasSuffix(q.op, "%") {
		q.pattern = s.wildcards(text)
	}
	q.text = Quote(nil, text)
	if value, err := Parse(nil, []byte(text)); err == nil {
		q.value = value
	}
}

// NewItem returns the index at which a write adds an item to an array of this length. ok is false
// if the path's last step names no such place. The path must not be the root.
func (p *Path) NewItem(length int) (index int, ok bool) {
	last := &p.steps[len(p.steps)-1]
	if last.inArray == itemAt {
		return last.numbers[0], last.numbers[0] >= length
	}
	return length, last.inArray == arrayEnd
}

// ToRemove returns the path as a removal means it: -1 at its end names an array's last item.
func (p *Path) ToRemove() *Path {
	last := len(p.steps) - 1
	if last < 0 || p.steps[last].inArray != arrayEnd || !p.Static() {
		return p
	}
	other := *p
	other.steps = slices.Clone(p.steps)
	other.steps[last].inArray, other.steps[last].numbers = itemAt, []int{-1}
	return &other
}
