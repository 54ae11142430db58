package index

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
)

// Limits of requests.
const (
	// MaxRequestBytes bounds the arguments, and the texts of a query with its parameters filled in.
	MaxRequestBytes = 1 << 20
	// MaxResults bounds the offset and the length of a page together.
	MaxResults = 100_000
	// MaxReturned bounds the fields that a request names for its reply.
	MaxReturned = 1024
	// DefaultTimeout and MaxTimeout bound a partition's time for a query. Nodes wait ten seconds for
	// each other.
	DefaultTimeout = 2 * time.Second
	MaxTimeout     = 8 * time.Second
)

// Content says what a reply has for each key.
type Content uint8

// The kinds of content.
const (
	NoContent Content = iota + 1
	Everything
	Pairs  // names and values of those in Request.Return that the key has
	Value  // the value of the one in Request.Return, or null
	Values // the same for several
)

// Returned is a part of a key for the reply. Source is the name of an index's field, a hash field or a
// JSON path.
type Returned struct{ Source, As string }

// Request is a parsed FT.SEARCH or HIDX.FROM. It borrows the command's arguments.
type Request struct {
	// Name is the index of FT.SEARCH. HIDX.FROM has a Table instead.
	Name, Table string
	// Keys are the only keys to consider, unless it is nil.
	Keys [][]byte
	// The reply has Limit hits after the first Offset. With Unlimited, it has to have all of them.
	Offset, Limit int
	Unlimited     bool
	Descending    bool
	// Counted says that the reply has the number of all matches.
	Counted bool
	Content Content
	Return  []Returned
	// Arrays says that the reply has all values of a JSON path, as an array (DIALECT 3).
	Arrays  bool
	Timeout time.Duration

	text    []byte // the query of FT.SEARCH
	params  map[string][]byte
	filters [][3][]byte // field, lower and upper bound
	sortBy  string
	where   where // of HIDX.FROM
}

// Parse reads a command line of FT.SEARCH or HIDX.FROM. The table of HIDX.FROM has no namespace in front.
func Parse(args [][]byte) (*Request, error) {
	a := &arguments{rest: args}
	if size(args) > MaxRequestBytes {
		a.fail("the query is too long: the limit is %d bytes", MaxRequestBytes)
	}
	r := &Request{Timeout: DefaultTimeout}
	if a.word("the command") == "HIDX.FROM" {
		r.parseFrom(a)
	} else {
		r.parseSearch(a)
	}
	if len(r.Return) > MaxReturned {
		a.fail("%d fields for the reply: the limit is %d", len(r.Return), MaxReturned)
	}
	return r, a.err
}

func (r *Request) parseSearch(a *arguments) {
	r.Name, r.text = string(a.next("the index")), a.next("the query")
	r.Limit, r.Counted, r.Content = 10, true, Everything
	for a.more() {
		switch word := a.word("an option"); word {
		case "NOCONTENT":
			r.Content = NoContent
		case "RETURN":
			r.parseReturn(a)
		case "SORTBY":
			r.sortBy = string(a.next("the field after SORTBY"))
			r.Descending = !a.take("ASC") && a.take("DESC")
		case "LIMIT":
			r.parseLimit(a)
		case "PARAMS":
			r.parseParams(a)
		case "INKEYS":
			r.Keys = append([][]byte{}, a.list(word)...)
		case "FILTER":
			r.filters = append(r.filters, [3][]byte{a.next("a field"), a.next("a lower bound"), a.next("an upper bound")})
		case "DIALECT":
			r.Arrays = a.number(word, 1, 4) >= 3
		case "TIMEOUT":
			r.Timeout = min(time.Duration(a.number(word, 0, math.MaxInt32))*time.Millisecond, MaxTimeout)
			r.Timeout = cmp.Or(r.Timeout, MaxTimeout)
		case "VERBATIM", "NOSTOPWORDS", "WITHCOUNT", "WITHOUTCOUNT": // they change no answer
		case "WITHSCORES", "WITHPAYLOADS", "WITHSORTKEYS", "GEOFILTER", "INFIELDS", "SUMMARIZE", "HIGHLIGHT", "SLOP",
			"INORDER", "LANGUAGE", "EXPANDER", "SCORER", "EXPLAINSCORE", "PAYLOAD":
			a.unsupported(word)
		default:
			a.fail("unknown argument %q", word)
		}
	}
}

func (r *Request) parseLimit(a *arguments) {
	r.Offset = a.number("the offset after LIMIT", 0, math.MaxInt)
	r.Limit, r.Unlimited = a.number("the count after LIMIT", 0, math.MaxInt), false
	if r.Offset > MaxResults || r.Limit > MaxResults-r.Offset {
		a.fail("LIMIT %d %d reaches past result %d: narrow the query, for example to values after the last page",
			r.Offset, r.Limit, MaxResults)
	}
}

func (r *Request) parseReturn(a *arguments) {
	list := &arguments{rest: a.list("RETURN")}
	if !list.more() {
		r.Content = NoContent
	} else if r.Content == Everything {
		r.Content = Pairs
	}
	for list.more() {
		source := string(list.next("a field"))
		as := source
		if list.take("AS") {
			as = string(list.next("the name after AS"))
		}
		r.Return = append(r.Return, Returned{source, as})
	}
	if list.err != nil {
		a.err, a.rest = list.err, nil
	}
}

func (r *Request) parseParams(a *arguments) {
	list := a.list("PARAMS")
	if len(list)%2 != 0 {
		a.fail("PARAMS has %d arguments: want pairs of name and value", len(list))
	}
	r.params = make(map[string][]byte, len(list)/2)
	for ; len(list) > 1; list = list[2:] {
		r.params[string(list[0])] = list[1]
	}
}

// Choose returns the index for the request, or nil. all are sorted by name, so that each partition
// chooses the same.
func (r *Request) Choose(all []*Definition) (chosen *Definition) {
	for _, d := range all {
		switch {
		case r.Table == "" && d.Name == r.Name:
			return d
		case r.Table == "" || d.JSON || !d.Covers([]byte(r.Table+":")) || r.where.field(d) < 0:
		case chosen == nil:
			chosen = d
		case strings.HasPrefix(d.Name, r.Table+":") && !strings.HasPrefix(chosen.Name, r.Table+":"):
			chosen = d // the table's own
		}
	}
	return chosen
}

// ErrUnknown has the text by which Redis's libraries tell that an index doesn't exist.
var ErrUnknown = errors.New("Unknown index name")

// Unknown returns the error for a request without an index.
func (r *Request) Unknown() error {
	if r.Table == "" {
		return ErrUnknown
	}
	return fmt.Errorf("ERR table %.64q has no index on the field %.64q", r.Table, r.where.source)
}

// Bind returns the query for an index that Choose has returned.
func (r *Request) Bind(d *Definition) (*Query, error) {
	q := &Query{Request: r, Index: d, Sort: -1}
	var err error
	if r.Table != "" {
		q.Sort = r.where.field(d)
		q.Root, err = r.where.bind(d, q.Sort)
		return q, err
	}
	if r.sortBy != "" {
		if q.Sort = d.Field(strings.TrimPrefix(r.sortBy, "@")); q.Sort < 0 {
			return nil, fmt.Errorf("ERR can't sort by %.64q: the index has no such field", r.sortBy)
		}
	}
	q.Root, err = parseQuery(r, d)
	return q, err
}

// KeySpans returns the keys that the query covers, in order.
func (q *Query) KeySpans() []Span {
	if q.Table != "" {
		return []Span{WithPrefix([]byte(q.Table + ":"))}
	}
	return q.Index.KeySpans()
}

// KeySpans returns the keys that the index covers, in order.
func (d *Definition) KeySpans() []Span {
	spans := make([]Span, len(d.Prefixes))
	for i, p := range d.Prefixes {
		spans[i] = WithPrefix([]byte(p))
	}
	return spans
}
