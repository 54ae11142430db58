package jsondoc

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Path is a compiled path.
type Path struct {
	// Text is the path as it was given, and JSONPath the same in JSONPath.
	Text, JSONPath string
	// Legacy says that Text isn't JSONPath. Commands then use the first value that the path finds.
	Legacy bool
	steps  []step
	// searches says that the path has one of ZanKV's wildcards or queries, which are only for reading.
	searches bool
}

// step leads from a value to some of its parts.
type step struct {
	kind  stepKind
	names [][]byte // as a document has them
	// numbers are the indexes, or start, end and stride of a slice. open says which ends are left out.
	numbers []int
	open    [2]bool
	filter  *filter
	// inArray is what a name means in an array. Only ZanKV's paths give it a meaning there.
	inArray arrayName
	pattern *regexp.Regexp
	query   *query
}

type stepKind uint8

const (
	stepNames stepKind = iota + 1
	stepIndexes
	stepSlice
	stepAll
	stepFilter
	stepDescend // to the value itself and everything within it
	stepPattern // to the members whose names match
	stepQuery   // to the first item that passes
	stepCollect // to an array made of all items that pass
)

// ParsePath compiles a path.
func ParsePath(text string) (*Path, error) {
	p := &Path{Text: text, JSONPath: text}
	if rest, ok := strings.CutPrefix(text, "$"); !ok || rest != "" && rest[0] != '.' && rest[0] != '[' {
		p.Legacy = true
		switch {
		case text == "." || text == "":
			p.JSONPath = "$"
		case strings.HasPrefix(text, "."):
			p.JSONPath = "$" + text
		default:
			p.JSONPath = "$." + text
		}
	}
	s := pathScanner{text: p.JSONPath, at: 1, legacy: p.Legacy}
	p.steps = s.steps()
	if s.skipSpace(); s.problem == "" && s.at < len(s.text) {
		s.fail("unexpected text")
	}
	if s.problem != "" && p.Legacy && p.parseZanKV() {
		return p, nil
	}
	if s.problem != "" {
		return nil, fmt.Errorf("invalid path %.80q: %s at byte %d", p.JSONPath, s.problem, s.at)
	}
	return p, nil
}

// Root reports whether the path names the whole document.
func (p *Path) Root() bool { return len(p.steps) == 0 }

// Static reports whether the path can find one value at most.
func (p *Path) Static() bool {
	for i := range p.steps {
		if s := &p.steps[i]; s.kind == stepNames && len(s.names) == 1 || s.kind == stepIndexes && len(s.numbers) == 1 {
			continue
		}
		return false
	}
	return true
}

// Parent returns the path without its last step, and the name in that step, as a document has it. The name
// is nil if the step is an index. The path must be static, and not the root.
func (p *Path) Parent() (parent *Path, name []byte) {
	last := len(p.steps) - 1
	if p.steps[last].kind == stepNames {
		name = p.steps[last].names[0]
	}
	return &Path{steps: p.steps[:last]}, name
}

// pathScanner parses a path. After the first problem it reads nothing.
type pathScanner struct {
	text    string
	at      int
	depth   int
	legacy  bool
	problem string
}

func (s *pathScanner) fail(problem string) {
	s.problem = cmp.Or(s.problem, problem)
}

func (s *pathScanner) skipSpace() {
	for s.at < len(s.text) && s.text[s.at] == ' ' {
		s.at++
	}
}

func (s *pathScanner) accept(token string) bool {
	s.skipSpace()
	if s.problem == "" && strings.HasPrefix(s.text[s.at:], token) {
		s.at += len(token)
		return true
	}
	return false
}

func (s *pathScanner) expect(token string) {
	if !s.accept(token) {
		s.fail("expected " + token)
	}
}

// steps parses steps up to the first text that begins none.
func (s *pathScanner) steps() (all []step) {
	for s.problem == "" {
		switch {
		case s.accept(".."):
			all = append(all, step{kind: stepDescend})
			if s.accept("[") {
				all = append(all, s.bracket())
			} else {
				all = append(all, s.word())
			}
		case s.accept("."):
			if s.accept("[") {
				all = append(all, s.bracket())
			} else {
				all = append(all, s.word())
			}
		case s.accept("["):
			all = append(all, s.bracket())
		default:
			return all
		}
	}
	return all
}

func inWord(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("-_`~+#%$^/:", c) >= 0
}

// word parses a name without quotes, or *.
func (s *pathScanner) word() step {
	if s.accept("*") {
		return step{kind: stepAll}
	}
	from := s.at
	for s.at < len(s.text) && inWord(s.text[s.at]) {
		s.at++
	}
	word := s.text[from:s.at]
	if word == "" {
		s.fail("expected a name")
	}
	one := nameStep(word)
	if !s.legacy || s.depth > 0 && one.inArray != itemAt {
		one.inArray = noItem
	}
	return one
}

// bracket parses a step in brackets, after the first one.
func (s *pathScanner) bracket() (one step) {
	s.skipSpace()
	switch c := s.peek(); {
	case s.accept("*"):
		one.kind = stepAll
	case s.accept("?"):
		one.kind, one.filter = stepFilter, s.filter()
	case c == '"' || c == '\'':
		one.kind = stepNames
		for more := true; more; more = s.accept(",") {
			one.names = append(one.names, Quote(nil, s.quoted()))
		}
	default:
		s.numbers(&one)
	}
	s.expect("]")
	return one
}

func (s *pathScanner) peek() byte {
	if s.at < len(s.text) {
		return s.text[s.at]
	}
	return 0
}

// numbers parses indexes or a slice.
func (s *pathScanner) numbers(one *step) {
	n, ok := s.number()
	if !s.accept(":") {
		one.kind = stepIndexes
		for one.numbers = []int{n}; ok && s.accept(","); {
			n, ok = s.number()
			one.numbers = append(one.numbers, n)
		}
		if !ok {
			s.fail("expected a name in quotes, a number, * or ?")
		}
		return
	}
	end, hasEnd := s.number()
	stride := 1
	if s.accept(":") {
		if by, given := s.number(); given {
			stride = by
		}
	}
	if stride < 1 {
		s.fail("expected a positive number")
	}
	one.kind, one.numbers, one.open = stepSlice, []int{n, end, stride}, [2]bool{!ok, !hasEnd}
}

func (s *pathScanner) number() (n int, ok bool) {
	s.skipSpace()
	from := s.at
	if s.peek() == '-' {
		s.at++
	}
	for s.at < len(s.text) && s.text[s.at] >= '0' && s.text[s.at] <= '9' {
		s.at++
	}
	n64, err := strconv.ParseInt(s.text[from:s.at], 10, 32)
	if err != nil && s.at > from {
		s.fail("invalid number")
	}
	return int(n64), err == nil
}

// quoted parses a string in quotes. A backslash stands before a quote or another backslash.
func (s *pathScanner) quoted() string {
	s.skipSpace()
	quote := s.peek()
	if quote != '"' && quote != '\'' {
		s.fail("expected a name in quotes")
		return ""
	}
	var out []byte
	for s.at++; s.at < len(s.text); s.at++ {
		switch c := s.text[s.at]; {
		case c == quote:
			s.at++
			if !utf8.Valid(out) {
				s.fail("invalid UTF-8")
			}
			return string(out)
		case c == '\\' && s.at+1 < len(s.text) && (s.text[s.at+1] == quote || s.text[s.at+1] == '\\'):
			s.at++
			out = append(out, s.text[s.at])
		default:
			out = append(out, c)
		}
	}
	s.fail("a string without an end")
	return ""
}
