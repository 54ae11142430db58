package command

import (
	"bytes"
	"encoding/base64"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
)

// tableScans are ZanKV's scans of a table. The client's first argument is table:cursor, on the
// shared port with the namespace in front, and one cursor covers all partitions. The front end
// splits it, so that Run receives the arguments for one partition:
//
//	name table cursor [KV|HASH|LIST|SET|ZSET] [MATCH pattern] [COUNT n]
//
// Only some of the commands have the type. For clients that aren't bound to a namespace, SCAN is
// ADVSCAN with KV. A partition's cursor is "" at the start and at the end, and otherwise the last
// key in base64. FULLSCAN's cursor may have a colon and an element's subkey in base64 after it.
// Keys are replied without their table.
var tableScans = []*Spec{
	tableScan("revscan", scanReverse, "Iterates over the strings of a table from the last key, a page a call."),
	tableScan("advscan", scanTyped, "Iterates over a table's keys of one type, a page a call."),
	tableScan("advrevscan", scanTyped|scanReverse, "Iterates over a table's keys of one type from the last, a page a call."),
	tableScan("fullscan", scanTyped|scanFull, "Iterates over a table's keys of one type with all that they hold, a page a call."),
}

// Flags that distinguish the table scans.
const (
	scanTyped = 1 << iota
	scanReverse
	scanFull
)

func tableScan(name string, kind int, summary string) *Spec {
	syntax, arity := "table:cursor [MATCH pattern] [COUNT count]", -2
	if kind&scanTyped != 0 {
		syntax, arity = "table:cursor type=(KV|HASH|LIST|SET|ZSET) [MATCH pattern] [COUNT count]", -3
	}
	return &Spec{
		Name: name, Syntax: syntax, Arity: arity, Scope: ScopeNamespace, Gather: GatherOwn,
		// Scripts and transactions would give Run the client's arguments, which aren't split.
		Flags:   ReadOnly | ManyRows | TableScan | NoScript | NoMulti,
		Run:     func(c *Context) error { return c.scanTable(kind) },
		Summary: summary + " A command of ZanKV's own.", Since: "1.0.0", Group: "generic", Complexity: "O(N), N being COUNT",
	}
}

const (
	defaultTableCount = 100
	errScanCursor     = "ERR invalid scan cursor"
)

// tablePage is one partition's page while it is built.
type tablePage struct {
	c       *Context
	kind    int
	prefix  []byte // the table and a colon
	types   [2]event.Type
	pattern []byte
	left    int64 // keys or elements that may still be examined
	size    int   // bytes found so far

	after, sub []byte // the page begins after this key, or within it after the element sub
	keys       [][]byte
	metas      []event.Meta
	last       []byte
	more       bool
}

var scanTypes = map[string][2]event.Type{
	"kv": {event.TypeString, event.TypeBitmap}, "hash": {event.TypeHash}, "list": {event.TypeList}, "set": {event.TypeSet}, "zset": {event.TypeZSet},
}

func (c *Context) scanTable(kind int) error {
	p := tablePage{c: c, kind: kind, types: scanTypes["kv"]}
	if problem := p.parse(); problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	if err := p.collect(); err != nil {
		return err
	}
	if kind&scanFull != 0 {
		return p.replyFull()
	}
	c.Reply.Array(2)
	c.Reply.BulkString(p.cursor(nil))
	c.Reply.Array(len(p.keys))
	for _, key := range p.keys {
		c.Reply.Bulk(key[len(p.prefix):])
	}
	return nil
}

func (p *tablePage) parse() (problem string) {
	args := p.c.Args
	if len(args) < 3 { // Arity is that of the client's form, which has one argument less
		return ErrSyntax
	}
	p.prefix = append(append([]byte(nil), args[1]...), ':')
	if problem = p.parseCursor(args[2]); problem != "" {
		return problem
	}
	options := args[3:]
	if p.kind&scanTyped != 0 {
		if len(options) == 0 {
			return ErrSyntax
		}
		types, ok := scanTypes[string(bytes.ToLower(options[0]))]
		if !ok {
			return ErrSyntax
		}
		p.types, options = types, options[1:]
	}
	q, problem := ParseScan(options)
	if problem != "" {
		return problem
	}
	if q.Type != nil {
		return ErrSyntax // only Redis's SCAN has the option TYPE
	}
	p.pattern, p.left = q.Pattern, min(q.Count, int64(p.c.limits().ScanCount))
	if !q.Counted {
		p.left = defaultTableCount
	}
	return ""
}

func (p *tablePage) parseCursor(cursor []byte) (problem string) {
	if len(cursor) == 0 {
		return ""
	}
	key, sub, within := bytes.Cut(cursor, []byte{':'})
	var err, err2 error
	p.after, err = base64.StdEncoding.AppendDecode(nil, key)
	if within {
		p.sub, err2 = base64.StdEncoding.AppendDecode([]byte{}, sub)
	}
	if err != nil || err2 != nil || within && p.kind&scanFull == 0 {
		return errScanCursor
	}
	p.after = append(append([]byte(nil), p.prefix...), p.after...)
	return ""
}

// cursor returns the cursor for the next page. It continues after the last examined key, or within
// it after the element sub.
func (p *tablePage) cursor(sub []byte) string {
	if !p.more {
		return ""
	}
	text := base64.StdEncoding.EncodeToString(p.last[len(p.prefix):])
	if sub != nil {
		text += ":" + base64.StdEncoding.EncodeToString(sub)
	}
	return text
}

// collect gathers the keys of the page.
func (p *tablePage) collect() error {
	in := Range{Reverse: p.kind&scanReverse != 0}
	switch {
	case in.Reverse:
		in.To = p.after
	case p.after != nil && p.sub == nil:
		in.From = append(bytes.Clone(p.after), 0)
	default:
		in.From = p.after
	}
	return p.c.View.Keys(withPrefix(in, slices.Concat(p.prefix, glob.Prefix(p.pattern))), p.visit)
}

// canEndPage reports whether a page may end after the last key. It may not if the key is only the
// table's prefix, because its cursor would be "", which means the end of the scan.
func (p *tablePage) canEndPage() bool { return len(p.last) > len(p.prefix) }

func (p *tablePage) visit(key []byte, m *event.Meta) bool {
	if (p.left <= 0 || p.size > scanPageBytes) && p.canEndPage() {
		p.more = true
		return false
	}
	p.last = append(p.last[:0], key...)
	p.left--
	if m.Expired(p.c.Now) || m.Type != p.types[0] && m.Type != p.types[1] || m.Type == event.TypeNone {
		return true
	}
	if p.pattern != nil && !glob.Match(p.pattern, key[len(p.prefix):]) {
		return true
	}
	p.keys = append(p.keys, p.c.hold(key))
	p.size += len(key)
	if p.kind&scanFull != 0 {
		meta := *m
		meta.Value = p.c.hold(m.Value)
		p.size += len(m.Value)
		p.metas = append(p.metas, meta)
	}
	return true
}

// replyFull replies the keys with their contents. It ends the page early after COUNT examined
// elements, or when the page is large.
func (p *tablePage) replyFull() error {
	budget := min(p.left+int64(len(p.keys)), int64(p.c.limits().ScanCount))
	body := Reply{RESP3: p.c.Reply.RESP3}
	n, sub, seen := 0, []byte(nil), p.last
	for i, key := range p.keys {
		if i > 0 && (budget <= 0 || len(body.Buf) > scanPageBytes) && p.canEndPage() {
			p.more, seen = true, p.last
			break
		}
		p.last, n = key, n+1
		begin := p.sub
		if !bytes.Equal(key, p.after) {
			begin = nil
		}
		taken, rest, err := p.replyKey(&body, key, &p.metas[i], begin, max(budget, 1))
		if err != nil {
			return err
		}
		budget -= max(taken, 1)
		if rest != nil {
			p.more, sub, seen = true, rest, p.last
			break
		}
	}
	// If all found keys were replied, continue after the last examined key, even if that one didn't
	// match.
	p.last = seen
	p.c.Reply.Array(2)
	p.c.Reply.BulkString(p.cursor(sub))
	p.c.Reply.Array(n)
	p.c.Reply.Raw(body.Buf)
	return nil
}

// replyKey replies a key with at most budget elements after begin. If there are more elements, rest
// is the subkey of the last one replied.
func (p *tablePage) replyKey(out *Reply, key []byte, m *event.Meta, begin []byte, budget int64) (taken int64, rest []byte, err error) {
	name := key[len(p.prefix):]
	if m.Type.OneValue() {
		out.Array(2)
		out.Bulk(name)
		out.Bulk(m.Value)
		return 1, nil, nil
	}
	if m.Type == event.TypeBitmap {
		r, _, err := p.c.lookString(key)
		if err != nil {
			return 0, nil, err
		}
		out.Array(2)
		out.Bulk(name)
		out.Bulk(r.Value)
		return 1, nil, nil
	}
	in := Range{}
	if begin != nil {
		in.From = append(append([]byte(nil), begin...), 0)
	}
	var parts []scanPart
	size, more := 0, false
	err = p.c.living(m).Elements(key, m, in, func(sub []byte, e *Element) bool {
		if int64(len(parts)) >= budget || size > scanPageBytes {
			more = true
			return false
		}
		parts = append(parts, scanPart{sub: p.c.hold(sub), value: p.c.hold(e.Value), score: e.Score})
		size += len(sub) + len(e.Value)
		return true
	})
	out.Array(1 + len(parts))
	out.Bulk(name)
	for i := range parts {
		replyPart(out, m.Type, &parts[i])
	}
	if more {
		rest = parts[len(parts)-1].sub
	}
	return int64(len(parts)), rest, err
}

func replyPart(out *Reply, t event.Type, part *scanPart) {
	switch t {
	case event.TypeHash:
		out.Array(2)
		out.Bulk(part.sub)
		out.Bulk(part.value)
	case event.TypeZSet:
		out.Array(2)
		out.Bulk(part.sub)
		out.Bulk(appendDouble(nil, part.score))
	case event.TypeList:
		out.Bulk(part.value)
	default:
		out.Bulk(part.sub)
	}
}
