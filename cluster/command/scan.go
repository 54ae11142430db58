package command

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
)

// The limits of one page, whatever its COUNT: the number of examined keys, and the total bytes of
// matching ones.
const (
	scanPageKeys  = 5000
	scanPageBytes = 1 << 20
)

// defaultScanCount is SCAN's default COUNT.
const defaultScanCount = 10

const errNoValues = "ERR NOVALUES option can only be used in HSCAN"

// Scan holds the options of a SCAN.
type Scan struct {
	Count   int64
	Counted bool   // COUNT was given
	Pattern []byte // nil matches all keys
	Type    []byte // nil matches all types

	noValues bool
}

// ParseCursor parses a numeric cursor as Redis does with strtoul: "" is 0, and "-1" is the largest
// cursor. problem is the error to reply, or "".
func ParseCursor(b []byte) (cursor uint64, problem string) {
	digits, negative := b, false
	if len(b) > 0 && (b[0] == '-' || b[0] == '+') {
		digits, negative = b[1:], b[0] == '-'
		if len(digits) == 0 {
			return 0, ErrCursor
		}
	}
	for _, d := range digits {
		next := cursor*10 + uint64(d-'0')
		if d < '0' || d > '9' || cursor > (1<<64-1)/10 || next < cursor {
			return 0, ErrCursor
		}
		cursor = next
	}
	if negative {
		cursor = -cursor
	}
	return cursor, ""
}

// ScanPosition is what a numeric cursor stands for within one partition.
type ScanPosition struct {
	Text  []byte // the cursor that the partition's command takes; empty at the beginning
	Again bool   // the scan has lost a cursor, and has begun again
}

// ParseScan parses the options of SCAN, which are the arguments after the cursor. The slices of the
// result share memory with args. problem is the error to reply, or "".
func ParseScan(args [][]byte) (q Scan, problem string) { return parseScan(args, event.TypeNone) }

// parseScan is ParseScan for the elements of a type, or for keys with TypeNone.
func parseScan(args [][]byte, of event.Type) (q Scan, problem string) {
	q.Count = defaultScanCount
	for len(args) > 0 {
		if equalFold(args[0], "novalues") {
			if of != event.TypeHash {
				return q, errNoValues
			}
			q.noValues, args = true, args[1:]
			continue
		}
		if equalFold(args[0], "noscores") {
			if of != event.TypeZSet {
				return q, "ERR NOSCORES option can only be used in ZSCAN"
			}
			q.noValues, args = true, args[1:]
			continue
		}
		if len(args) == 1 {
			return q, ErrSyntax
		}
		opt, value := args[0], args[1]
		args = args[2:]
		switch {
		case equalFold(opt, "count"):
			n, ok := ParseInt(value)
			if !ok {
				return q, ErrNotInteger
			}
			if n < 1 {
				return q, ErrSyntax
			}
			q.Count, q.Counted = n, true
		case equalFold(opt, "match"):
			q.Pattern = value
			if string(value) == "*" {
				q.Pattern = nil
			}
		case equalFold(opt, "type") && of == event.TypeNone:
			q.Type = value
		default:
			return q, ErrSyntax
		}
	}
	return q, ""
}

// ScanPage examines up to q.Count keys from a key on, but at most scanPageKeys keys and
// scanPageBytes of matching ones. It examines only keys with the pattern's literal prefix, and calls
// take for each matching one that is live at now. The key is borrowed for that call. next is the key
// to continue from, or nil if none is left. The caller owns it. A key that exists during the whole
// scan is returned exactly once.
func ScanPage(
	view View, now int64, q *Scan, from []byte, take func(key []byte),
) (next []byte, examined int64, err error) {
	most, size := min(q.Count, scanPageKeys), 0
	err = view.Keys(withPrefix(Range{From: from}, glob.Prefix(q.Pattern)), func(key []byte, m *event.Meta) bool {
		if examined == most || size > scanPageBytes {
			next = bytes.Clone(key)
			if next == nil {
				next = []byte{}
			}
			return false
		}
		examined++
		if m.Type != event.TypeNone && !m.Expired(now) && q.matches(key, m.Type) {
			size += len(key)
			take(key)
		}
		return true
	})
	return next, examined, err
}

func (q *Scan) matches(key []byte, t event.Type) bool {
	name := TypeName(t) // equal lengths keep Unicode's case folding out
	ofType := q.Type == nil || len(q.Type) == len(name) && bytes.EqualFold(q.Type, []byte(name))
	return ofType && (q.Pattern == nil || glob.Match(q.Pattern, key))
}

// runScan does a partition's part of SCAN. Args[1] isn't a numeric cursor but the key to start
// from, which is "" at first. The reply is an array of two: the key to continue from, and the array
// of keys. The front end translates numeric cursors.
//
// In the last page, the number of examined keys takes the place of the key, so that the front end can
// spend the rest of COUNT on further partitions. Releases up to 1.5.0 reply a null there, and their
// front ends take anything but a string for the end.
func runScan(c *Context) error {
	q, problem := ParseScan(c.Args[2:])
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	var page Reply
	n := 0
	next, examined, err := ScanPage(c.View, c.Now, &q, c.Args[1], func(key []byte) {
		page.Bulk(key)
		n++
	})
	if err != nil {
		return err
	}
	c.Reply.Array(2)
	if next == nil {
		c.Reply.Int(examined)
	} else {
		c.Reply.Bulk(next)
	}
	c.Reply.Array(n)
	c.Reply.Raw(page.Buf)
	return nil
}
