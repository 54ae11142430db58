package index

import (
	"bytes"
	"fmt"
	"strings"
)

// Limits of a query's text.
const (
	// MaxDepth bounds the parentheses and negations within each other. Libraries add a level for each
	// condition.
	MaxDepth = 256
	// MaxTerms bounds the tags, ranges and stars.
	MaxTerms = 10_000
	// MaxPatterns bounds the tags that begin with a star.
	MaxPatterns = 64
)

// parser reads the query of FT.SEARCH, with the precedence of Redis's dialect 2:
//
//	or      and { "|" and }
//	and     unary { unary }
//	unary   "-" unary | "(" or ")" | "*" | "@" name condition | "ismissing" "(" "@" name ")"
//
// conditions.go reads the conditions. After the first error the parser stands at the end.
type parser struct {
	text   []byte
	at     int
	index  *Definition
	params map[string][]byte
	err    error

	depth, terms, patterns, bytes int
}

func parseQuery(r *Request, d *Definition) (*Node, error) {
	p := &parser{text: r.text, index: d, params: r.params}
	root := p.or()
	if p.peek() != end {
		p.syntax("this parenthesis closes none")
	}
	all := []*Node{root}
	for _, filter := range r.filters {
		if p.err != nil {
			break
		}
		if field, f := p.field(string(filter[0])); f != nil && p.needs(f, true) {
			all = append(all, leaf(field, p.span(f.between(filter[1], filter[2]))))
		}
	}
	return combine(And, all), p.err
}

func combine(op Op, operands []*Node) *Node {
	if len(operands) == 1 {
		return operands[0]
	}
	return &Node{Op: op, Operands: operands}
}

// negate lets two negations cancel each other. So the limit of terms bounds the nodes, too.
func negate(n *Node) *Node {
	if n != nil && n.Op == Not {
		return n.Operands[0]
	}
	return &Node{Op: Not, Operands: []*Node{n}}
}

func (p *parser) fail(err error) {
	if p.err == nil {
		p.err = err
	}
	p.at = len(p.text)
}

func (p *parser) syntax(problem string) {
	p.fail(fmt.Errorf("ERR Syntax error at offset %d near %.24q: %s", p.at, p.text[p.at:], problem))
}

// limit fails if a count has passed its limit.
func (p *parser) limit(count, most int, what string) {
	if count > most {
		p.fail(fmt.Errorf("ERR the query has more than %d %s", most, what))
	}
}

// end is what peek returns at the end of the text.
const end = -1

// peek passes over white space, and returns the next byte.
func (p *parser) peek() int {
	for ; p.at < len(p.text); p.at++ {
		if strings.IndexByte(spaces, p.text[p.at]) < 0 {
			return int(p.text[p.at])
		}
	}
	return end
}

func (p *parser) take(token string) bool {
	found := p.peek() != end && bytes.HasPrefix(p.text[p.at:], []byte(token))
	if found {
		p.at += len(token)
	}
	return found
}

// takeWord is take for a keyword, which may have any case.
func (p *parser) takeWord(word string) bool {
	found := p.peek() != end && bytes.EqualFold(p.text[p.at:min(p.at+len(word), len(p.text))], []byte(word))
	if found {
		p.at += len(word)
	}
	return found
}

func (p *parser) expect(token string) {
	if !p.take(token) {
		p.syntax("want " + token)
	}
}

func (p *parser) or() *Node {
	operands := []*Node{p.and()}
	for p.take("|") {
		operands = append(operands, p.and())
	}
	return combine(Or, operands)
}

func (p *parser) and() *Node {
	operands := []*Node{p.unary()}
	for next := p.peek(); next != end && next != '|' && next != ')'; next = p.peek() {
		operands = append(operands, p.unary())
	}
	return combine(And, operands)
}

func (p *parser) unary() (n *Node) {
	p.depth++
	p.limit(p.depth, MaxDepth, "levels")
	switch {
	case p.take("-"):
		n = negate(p.unary())
	case p.take("("):
		n = p.or()
		p.expect(")")
	case p.take("*"):
		n = &Node{Op: And}
		p.count(nil)
	case p.take("@"):
		n = p.condition()
	case p.takeWord("ismissing"):
		n = p.missing()
	case p.take("=>"):
		p.fail(fmt.Errorf("ERR VECTOR queries and attributes after => are not supported"))
	case p.peek() == end || p.peek() == '|' || p.peek() == ')':
		p.syntax("want a condition")
	default:
		p.syntax("TEXT search is not supported: want *, @field:{tag} or @field:[min max]")
	}
	p.depth--
	return n
}

// count counts a term of the query, and returns its text.
func (p *parser) count(text []byte) []byte {
	p.terms, p.bytes = p.terms+1, p.bytes+len(text)
	p.limit(p.terms, MaxTerms, "terms")
	p.limit(p.bytes, MaxRequestBytes, "bytes with its parameters")
	return text
}

// until reads up to the first of some bytes that has no backslash before it, and removes the backslashes.
func (p *parser) until(stop string) (text []byte) {
	for ; p.at < len(p.text) && strings.IndexByte(stop, p.text[p.at]) < 0; p.at++ {
		if p.text[p.at] == '\\' && p.at+1 < len(p.text) {
			p.at++
		}
		text = append(text, p.text[p.at])
	}
	return text
}

// param returns the value of the parameter whose name follows.
func (p *parser) param(stop string) []byte {
	name := p.until(stop)
	value, ok := p.params[string(name)]
	if !ok {
		p.fail(fmt.Errorf("ERR No such parameter %.64q", name))
	}
	return value
}
