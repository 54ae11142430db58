package tablestats

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/duration"
)

// Cursor is the key at which a page begins: a key without a table, or a table's name with its colon.
// Its text is base64 for URLs.
type Cursor string

var errCursor = errors.New(`want the "next" of an earlier answer`)

// MarshalText implements encoding.TextMarshaler.
func (c Cursor) MarshalText() ([]byte, error) {
	return base64.RawURLEncoding.AppendEncode(nil, []byte(c)), nil
}

// UnmarshalText implements encoding.TextUnmarshaler. It refuses a key within a table.
func (c *Cursor) UnmarshalText(text []byte) error {
	key, err := base64.RawURLEncoding.AppendDecode(nil, text)
	if _, rest, _ := strings.Cut(string(key), ":"); err != nil || rest != "" {
		return errCursor
	}
	*c = Cursor(key)
	return nil
}

// earlier returns the first of two ends of lists. "" is the last end.
func (c Cursor) earlier(other Cursor) Cursor {
	if c == "" || other != "" && other < c {
		return other
	}
	return c
}

// Bounds of a query.
const (
	DefaultTimeout = 3 * time.Second
	maxTimeout     = time.Minute
	defaultLimit   = 1000
	maxLimit       = 10_000
	// nameBytes is the length that the names of a full page may have on average.
	nameBytes = 1 << 10
)

// Query selects tables.
type Query struct {
	Table string // "" for all tables
	From  Cursor
	Limit int // of the tables in a list; at least 1
	// Timeout is the time after which a node stops counting, and estimates.
	Timeout time.Duration
}

// Whole reports whether the query asks for all keys.
func (q *Query) Whole() bool { return q.Table == "" && q.From == "" }

// Full reports whether a list with so many tables, and bytes of their names, may take no further one.
func (q *Query) Full(tables, names int) bool { return tables >= q.Limit || names >= q.Limit*nameBytes }

// ParseQuery reads the parameters table, from, limit and timeout.
func ParseQuery(v url.Values) (q Query, err error) {
	q = Query{Table: v.Get("table"), Limit: defaultLimit}
	if strings.Contains(q.Table, ":") {
		return q, fmt.Errorf("table %.40q: a table's name ends before the first colon", q.Table)
	}
	if err := q.From.UnmarshalText([]byte(v.Get("from"))); err != nil {
		return q, fmt.Errorf("parameter from: got %.40q, %w", v.Get("from"), err)
	}
	if q.Table != "" && q.From != "" {
		return q, errors.New("parameter from continues a list of all tables: leave out the table")
	}
	if text := v.Get("limit"); text != "" {
		if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 1 || q.Limit > maxLimit {
			return q, fmt.Errorf("parameter limit: got %.40q, want 1 to %d", text, maxLimit)
		}
	}
	q.Timeout, err = ParseTimeout(v)
	return q, err
}

// ParseTimeout reads the parameter timeout.
func ParseTimeout(v url.Values) (time.Duration, error) {
	text := v.Get("timeout")
	if text == "" {
		return DefaultTimeout, nil
	}
	d, err := duration.Parse(text)
	if err != nil || d < 0 || d > maxTimeout {
		return 0, fmt.Errorf("parameter timeout: got %.40q, want 0s to %.0fs", text, maxTimeout.Seconds())
	}
	return d, nil
}

// Values is the inverse of ParseQuery.
func (q *Query) Values() url.Values {
	from, _ := q.From.MarshalText() // it never fails
	return url.Values{
		"table": {q.Table}, "from": {string(from)}, "limit": {strconv.Itoa(q.Limit)}, "timeout": {q.Timeout.String()},
	}
}
