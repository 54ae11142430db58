package index

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
)

// condition reads what follows an at sign:
//
//	name ":" "{" tag { "|" tag } "}"
//	name ":" "[" bound [ bound ] "]"
//	name ( "==" | "!=" | "<" | "<=" | ">" | ">=" ) number
func (p *parser) condition() *Node {
	field, f := p.field(string(p.until(":<=>!" + spaces)))
	if f == nil {
		return nil
	}
	for _, op := range [...]string{"==", "!=", "<=", ">=", "<", ">"} {
		if !p.take(op) || !p.needs(f, true) {
			continue
		}
		n := leaf(field, p.span(f.compare(op, p.number())))
		if op == "!=" {
			n = negate(n)
		}
		return n
	}
	p.expect(":")
	switch {
	case p.take("{") && p.needs(f, false):
		return p.tags(field, f)
	case p.take("[") && p.needs(f, true):
		return leaf(field, p.numbers(f))
	}
	p.syntax("TEXT search is not supported: want {tag} or [min max]")
	return nil
}

// missing reads what follows the word ismissing.
func (p *parser) missing() *Node {
	p.expect("(")
	p.expect("@")
	field, f := p.field(string(p.until(")" + spaces)))
	if f != nil && !f.IndexMissing {
		p.fail(fmt.Errorf("ERR 'ismissing' requires defining the field with 'INDEXMISSING' (field %.64q)", f.Name))
	}
	p.expect(")")
	p.count(nil)
	return &Node{Op: Missing, Field: field}
}

// field looks a field up that can be in a condition. f is nil after an error.
func (p *parser) field(name string) (number int, f *Field) {
	switch number = p.index.Field(name); {
	case number < 0:
		p.fail(fmt.Errorf("ERR Unknown field %.64q in index %.64q", name, p.index.Name))
	case p.index.Fields[number].NoIndex:
		p.fail(fmt.Errorf("ERR field %.64q has NOINDEX, so it can't be searched", name))
	default:
		f = &p.index.Fields[number]
	}
	return number, f
}

// needs fails unless a field holds numbers, or unless it holds texts.
func (p *parser) needs(f *Field, number bool) bool {
	if f.Type.Number() != number {
		form := map[bool]string{true: "[min max]", false: "{tag}"}[f.Type.Number()]
		p.fail(fmt.Errorf("ERR field %.64q is %s: want %s", f.Name, f.Type, form))
	}
	return p.err == nil
}

// span counts a span, or takes its error.
func (p *parser) span(s Span, err error) Span {
	if err != nil {
		p.fail(err)
	}
	p.count(s.From)
	return s
}

func (p *parser) numbers(f *Field) Span {
	low := p.bound()
	high := low
	if p.take(",") || p.peek() != ']' {
		high = p.bound()
	}
	if next := p.peek(); next != ']' && next != end {
		p.syntax("want ] after two bounds; GEO queries are not supported")
	}
	p.expect("]")
	return p.span(f.between(low, high))
}

func (p *parser) bound() []byte {
	if p.take("(") {
		return append([]byte("("), p.number()...)
	}
	return p.number()
}

func (p *parser) number() []byte {
	const stop = "]),|@(" + spaces
	negated := p.take("-$")
	if !negated && !p.take("$") {
		return p.until(stop)
	}
	value := p.param(stop)
	value = value[:min(len(value), longestNumber+1)]
	switch positive, negative := bytes.CutPrefix(value, []byte("-")); {
	case !negated:
		return value
	case negative:
		return positive
	}
	return append([]byte("-"), bytes.TrimPrefix(value, []byte("+"))...)
}

func (p *parser) tags(field int, f *Field) *Node {
	n := &Node{Op: Leaf, Field: field}
	for more := true; more; more = p.take("|") {
		starBefore := p.take("*")
		text := append([]byte{}, f.fold(p.count(p.tag(f)))...)
		switch starAfter := p.take("*"); {
		case starBefore:
			p.patterns++
			p.limit(p.patterns, MaxPatterns, "tags that begin with *")
			n.Patterns = append(n.Patterns, Pattern{Text: text, Anywhere: starAfter})
		case starAfter:
			n.Spans = append(n.Spans, WithPrefix(text))
		default:
			n.Spans = append(n.Spans, Span{text, successor(text)})
		}
	}
	p.expect("}")
	n.Spans = Union(n.Spans)
	return n
}

// tag reads a tag without its stars: a parameter, a text in quotes, or a text up to the next mark.
func (p *parser) tag(f *Field) (text []byte) {
	const marks = "{}|*"
	switch {
	case p.take("$"):
		return p.param(marks + spaces)
	case p.take(`"`):
		text = p.until(`"`)
		p.expect(`"`)
		return text
	case f.IndexEmpty && p.take("''"): // in other fields, apostrophes are part of the tag
		return nil
	case p.take("w'"):
		p.fail(errors.New("ERR wildcard patterns are not supported: use a * before or after the tag"))
	}
	for gap := ""; ; { // spaces count only between words
		word := p.until(marks + spaces)
		if len(word) == 0 {
			break
		}
		text = append(append(text, gap...), word...)
		from := p.at
		if next := p.peek(); next == end || strings.IndexByte(marks, byte(next)) >= 0 {
			break
		}
		gap = string(p.text[from:p.at])
	}
	if len(text) == 0 {
		p.syntax("want a tag")
	}
	return text
}
