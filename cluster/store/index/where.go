package index

import (
	"bytes"
	"slices"
	"strings"
)

// where is the condition of HIDX.FROM: one or two comparisons of one hash field.
type where struct {
	source      string
	comparisons []comparison
}

type comparison struct {
	op      string
	literal []byte
}

// parseFrom reads
//
//	table WHERE condition [LIMIT offset count] [HGET $ field | HMGET $ field... | HGETALL $]
//
// LIMIT may also come last.
func (r *Request) parseFrom(a *arguments) {
	r.Table, r.Content = string(a.next("the table")), NoContent
	r.Limit, r.Unlimited = MaxResults+1, true
	if r.Table == "" || strings.Contains(r.Table, ":") {
		a.fail("table %.64q: want the part of the keys before their first colon", r.Table)
	}
	if !a.take("WHERE") {
		a.fail("syntax error: want WHERE after the table")
	}
	r.where.parse(a, a.next("the condition"))
	if a.take("LIMIT") {
		r.parseLimit(a)
	}
	if a.more() {
		r.parseHashCommand(a)
	}
	if a.take("LIMIT") {
		r.parseLimit(a)
	}
	if a.more() {
		a.fail("unknown argument %q", a.peek())
	}
}

func (r *Request) parseHashCommand(a *arguments) {
	word := a.word("a command")
	r.Content = map[string]Content{"HGETALL": Everything, "HGET": Value, "HMGET": Values}[word]
	if r.Content == 0 || !a.take("$") {
		a.fail("syntax error at %q: want LIMIT offset count, HGET $ field, HMGET $ field... or HGETALL $", word)
	}
	for more := r.Content != Everything; more; {
		r.Return = append(r.Return, Returned{Source: string(a.next("a field"))})
		more = r.Content == Values && a.more() && (len(a.rest) != 3 || a.peek() != "LIMIT")
	}
}

// parse reads "field op value [and field op value]". Clients of the original send the quotes, too.
func (w *where) parse(a *arguments, text []byte) {
	if len(text) > 1 && text[0] == '"' && text[len(text)-1] == '"' {
		text = text[1 : len(text)-1]
	}
	parts := [][]byte{text}
	for i := range text {
		if len(text)-i > len(and) && bytes.EqualFold(text[i:i+len(and)], []byte(and)) {
			if bytes.ContainsAny(text[i:], "<=>") { // otherwise the word belongs to the value
				parts = [][]byte{text[:i], text[i+len(and):]}
			}
			break
		}
	}
	for i, part := range parts {
		source, op, literal := cutComparison(part)
		switch {
		case source == "" || op == "" || bytes.ContainsAny(literal, "<>") && len(parts) > 1:
			a.fail("condition %.64q: want FIELD OP VALUE, or two of them joined by \"and\"; OP is =, <, <=, > or >=", text)
		case i > 0 && source != w.source:
			a.fail("the condition compares %.64q and %.64q: want one field, or use FT.SEARCH", w.source, source)
		}
		w.source, w.comparisons = source, append(w.comparisons, comparison{op, literal})
	}
}

const and = " and "

// cutComparison splits "field op value". op is "" if there is none.
func cutComparison(text []byte) (field, op string, literal []byte) {
	at := bytes.IndexAny(text, "<=>")
	if at < 0 {
		return "", "", nil
	}
	end := len(text) - len(bytes.TrimLeft(text[at:], "<=>"))
	switch op = string(text[at:end]); {
	case at > 0 && text[at-1] == '!':
		op = ""
	case op == "==":
		op = "="
	case !slices.Contains([]string{"<", "<=", "=", ">=", ">"}, op):
		op = ""
	}
	return string(bytes.Trim(text[:at], spaces)), op, bytes.Trim(text[end:], spaces)
}

// field returns the number of an index's field that the condition can use, or -1.
func (w *where) field(d *Definition) int {
	return slices.IndexFunc(d.Fields, func(f Field) bool { return f.Source == w.source && !f.NoIndex })
}

func (w *where) bind(d *Definition, field int) (*Node, error) {
	var all Span
	for _, c := range w.comparisons {
		span, err := d.Fields[field].compare(c.op, c.literal)
		if err != nil {
			return nil, err
		}
		all = all.Intersect(span)
	}
	return leaf(field, all), nil
}
