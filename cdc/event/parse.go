package event

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// ErrLine is wrapped when a line doesn't have the form that the Append functions write.
var ErrLine = errors.New("not a change event's line")

// Parser reads lines of the JSON. It is for one goroutine.
type Parser struct {
	// Names numbers the cluster ids in the order of their first appearance. The numbers are this
	// parser's own, and may differ from the partition's.
	Names Names

	buf                []byte
	elements           []Element
	named              []namedVersion // the elements' versions in prev
	expiries           []fieldExpiry
	sorted             [][]byte
	digests            []Digest
	reencoded          []byte // a Debezium line, encoded again for comparison
	cluster, namespace string
	origin             Origin
}

// Each field has a bit. The bits detect repeated, missing and superfluous fields.
const (
	hasCluster = 1 << iota
	hasNamespace
	hasPartition
	hasPosition
	hasSeq
	hasOf
	hasPrevPosition
	hasTS
	hasOp
	hasType
	hasEnc
	hasTable
	hasKey
	hasValue
	hasStart
	hasEnd
	hasExpireAt
	hasVersion
	hasPrev
	hasGroup
	hasCommand
	hasOrigin
	hasChain
	hasFields
	hasMembers
	hasScores
	hasItems
	hasCount
	hasIndexes
	hasSegments
	hasLength
	hasWhole
	hasRowStrings
	hasDigests
	hasSnapshot
	hasLastPosition
	hasRows
	hasBaseChain
	hasDigest
	hasHistory
	hasTooLarge
	hasBytes
	hasRead
	hasFieldExpiries
	hasExpired
	hasTakesOver
	hasFieldNames // fields as an array
	hasPrevs      // prev as an object

	always = hasCluster | hasNamespace | hasPartition | hasPosition | hasSeq | hasOf | hasPrevPosition | hasTS | hasOp | hasType |
		hasVersion | hasPrev | hasGroup | hasChain
	// alwaysRow are the fields of every row of a snapshot, alwaysLine those of every line.
	alwaysRow  = always&^hasOf | hasSnapshot
	alwaysLine = hasCluster | hasNamespace | hasPartition | hasPosition | hasTS | hasOp | hasChain
)

// lineFields are the required fields of lines without a mutation.
var lineFields = [...]uint64{
	LineFiltered:      alwaysLine | hasSeq | hasOf | hasPrevPosition | hasDigests,
	LineHeartbeat:     alwaysLine | hasLastPosition | hasDigest,
	LineSnapshotBegin: alwaysLine | hasPrevPosition | hasDigest,
	LineSnapshotEnd:   alwaysLine | hasPrevPosition | hasRows | hasBaseChain,
}

var fieldBits = map[string]uint64{
	"cluster": hasCluster, "namespace": hasNamespace, "partition": hasPartition, "position": hasPosition, "seq": hasSeq, "of": hasOf,
	"prev_position": hasPrevPosition, "ts": hasTS, "op": hasOp, "type": hasType, "enc": hasEnc, "table": hasTable, "key": hasKey,
	"value": hasValue, "start": hasStart, "end": hasEnd, "expire_at": hasExpireAt, "version": hasVersion, "prev": hasPrev,
	"group": hasGroup, "command": hasCommand, "origin": hasOrigin, "chain": hasChain,
	"fields": hasFields, "members": hasMembers, "scores": hasScores, "items": hasItems, "count": hasCount, "indexes": hasIndexes,
	"segments": hasSegments, "length": hasLength, "whole": hasWhole, "entries": hasRowStrings,
	"digests": hasDigests, "snapshot": hasSnapshot, "last_position": hasLastPosition, "rows": hasRows, "base_chain": hasBaseChain,
	"digest": hasDigest, "history": hasHistory, "too_large": hasTooLarge, "bytes": hasBytes, "read": hasRead,
	"fields_expire_at": hasFieldExpiries, "expired": hasExpired, "takes_over": hasTakesOver,
}

// Parse reads one line of any kind, with or without its line feed, in the format of AppendJSON or
// in Debezium's envelope. The fields may stand in any order. Lines of older programs have no
// history.
//
// A missing, unknown or repeated field is an error, and so is a table that isn't the key's. So a
// line has no content that escapes the chain or a digest, except the history, a Predecessor, and what a line
// without content (Large) tells of its key.
//
// l's byte fields, digests and origin belong to the parser and are valid until its next Parse. An
// error wraps ErrLine.
func (p *Parser) Parse(line []byte, l *Line) error {
	*l = Line{}
	p.reset()
	line = bytes.TrimRight(line, "\r\n")
	parse := p.parseLine
	if isEnvelope(line) {
		parse = p.parseDebezium
	}
	if err := parse(line, l); err != nil {
		return fmt.Errorf("event: parse: %w: %w", ErrLine, err)
	}
	return nil
}

func (p *Parser) parseLine(line []byte, l *Line) error {
	s := lineScanner{b: line}
	var c content
	err := s.object(func(name []byte) error {
		bit := fieldBits[string(name)]
		return p.once(&s, name, bit, l, &c)
	})
	if err == nil && len(s.b) > 0 {
		err = fmt.Errorf("%d bytes after the object", len(s.b))
	}
	if err != nil {
		return err
	}
	return p.finish(l, &c, c.seen|c.forms)
}

// once parses a field's value. It refuses a field that came before.
func (p *Parser) once(s *lineScanner, name []byte, bit uint64, l *Line, c *content) error {
	if bit == 0 || c.seen&bit != 0 {
		return fmt.Errorf("field %q is unknown, or there twice", name)
	}
	c.seen |= bit
	if err := p.field(s, bit, l, c); err != nil {
		return fmt.Errorf("field %q: %w", name, err)
	}
	return nil
}

// content holds the texts that may be base64, until all fields are known.
type content struct {
	base64                        bool
	table, key, value, start, end []byte

	seen, forms    uint64 // fields that came; forms that came (hasFieldNames, hasPrevs)
	items, indexes int    // number of elements with an item, with an index
}

func (p *Parser) field(s *lineScanner, bit uint64, l *Line, c *content) (err error) {
	m := &l.Mutation
	switch bit {
	case hasPartition:
		l.Stamp.Partition, err = s.uint32()
	case hasSeq:
		l.Seq, err = s.uint32()
	case hasOf:
		l.Of, err = s.uint32()
	case hasGroup:
		m.Group, err = s.uint32()
	case hasExpireAt:
		m.ExpireAt, err = s.int64()
	case hasRows:
		l.Rows, err = s.uint64()
	case hasSnapshot:
		l.Kind, m.Row = LineSnapshotRow, true
		err = s.truth()
	case hasDigests:
		err = s.array(func() error { return p.digest(s) })
	case hasOrigin:
		m.Origin = &p.origin
		err = p.parseOrigin(s)
	case hasTakesOver:
		l.TakesOver, err = p.predecessor(s)
	case hasTooLarge, hasBytes, hasRead:
		err = p.large(s, bit, l)
	case hasFields, hasMembers, hasScores, hasItems, hasCount, hasIndexes, hasSegments, hasLength, hasWhole, hasRowStrings, hasFieldExpiries, hasExpired:
		err = p.collection(s, bit, m, c)
	default:
		if bit == hasPrev && s.next('{') {
			c.forms |= hasPrevs
			return p.prevs(s)
		}
		var text []byte
		if text, err = s.string(&p.buf); err == nil {
			err = p.text(text, bit, l, c)
		}
	}
	return err
}

func (p *Parser) text(text []byte, bit uint64, l *Line, c *content) (err error) {
	m := &l.Mutation
	ok := true
	switch bit {
	case hasCluster:
		l.Stamp.Cluster = keep(&p.cluster, text)
	case hasNamespace:
		l.Stamp.Namespace = keep(&p.namespace, text)
	case hasPosition:
		l.Stamp.Position, err = ParsePosition(string(text))
	case hasPrevPosition, hasLastPosition:
		l.Stamp.Prev, err = ParsePosition(string(text))
	case hasHistory:
		l.Stamp.History, ok = parseHistory(text)
	case hasTS:
		l.Time, err = parseTime(text)
	case hasOp:
		if m.Op, ok = parseOp(text); !ok {
			l.Kind, ok = parseLineOp(text)
		}
	case hasType:
		m.Type, ok = parseType(text)
	case hasEnc:
		c.base64, m.PlainKey = true, string(text) == "base64-content"
		ok = m.PlainKey || string(text) == "base64"
	case hasTable:
		c.table = text
	case hasKey:
		c.key = text
	case hasValue:
		c.value = text
	case hasStart:
		c.start = text
	case hasEnd:
		c.end = text
	case hasVersion:
		m.Version, err = p.version(text)
	case hasPrev:
		m.Prev, err = p.version(text)
	case hasCommand:
		m.Command, ok = intern(text), len(text) > 0
	case hasChain:
		l.Stamp.Chain, err = parseChain(text)
	case hasBaseChain:
		l.Stamp.PrevChain, err = parseChain(text)
	case hasDigest:
		var check Chain
		check, err = parseChain(text)
		l.Check = Digest(check)
	}
	if !ok {
		return fmt.Errorf("unknown: %q", text)
	}
	return err
}

// finish decodes the content and checks that the fields fit together.
func (p *Parser) finish(l *Line, c *content, seen uint64) error {
	m := &l.Mutation
	if m.Op == 0 {
		return p.finishLine(l, seen)
	}
	if !m.Row && l.Seq >= l.Of {
		return fmt.Errorf("seq %d of %d", l.Seq, l.Of)
	}
	if l.Large.Bytes != 0 {
		return p.finishLarge(l, c, seen)
	}
	always := uint64(always)
	if m.Row {
		always = alwaysRow
	}
	want := always | ops[m.Op].shows
	free := uint64(hasHistory | hasEnc | hasTable | hasExpireAt | hasCommand | hasOrigin)
	if m.Op != OpRange {
		want |= hasKey
	}
	if m.Op.OnElements() {
		free |= hasWhole
	}
	switch m.Op {
	case OpHSet:
		free |= hasFieldExpiries
	case OpHDel:
		free |= hasExpired
	}
	if m.versionsElements() {
		want |= hasPrevs
	}
	if lacks, extra := want&^seen, seen&^(want|free); lacks|extra != 0 {
		return fmt.Errorf("op %s: lacks fields %s, has also %s", m.Op, fieldNames(lacks), fieldNames(extra))
	}
	if err := p.finishKey(l, c, seen); err != nil || !m.Op.OnElements() {
		return err
	}
	return p.finishElements(m, c)
}

// finishKey decodes the texts that may be base64, and checks the fields that tell of the key.
func (p *Parser) finishKey(l *Line, c *content, seen uint64) error {
	m := &l.Mutation
	if seen&hasExpireAt != 0 && m.ExpireAt == 0 {
		return errors.New("expire_at 0")
	}
	texts := []*[]byte{&c.table, &c.key, &c.value, &c.start, &c.end}
	if m.PlainKey {
		texts = texts[2:]
	}
	for _, text := range texts {
		if err := c.decode(text); err != nil {
			return err
		}
	}
	m.Key, m.Value = c.key, c.value
	if m.Op == OpRange {
		m.Key, m.Value = c.start, c.end
	}
	if table, ok := Table(c.key); ok != (seen&hasTable != 0) || !bytes.Equal(table, c.table) && ok {
		return fmt.Errorf("table %q doesn't belong to key %q", c.table, c.key)
	}
	m.impliedVersions()
	return nil
}

// finishLine checks a line without a mutation.
func (p *Parser) finishLine(l *Line, seen uint64) error {
	if int(l.Kind) >= len(lineFields) || lineFields[l.Kind] == 0 {
		return errors.New("no op")
	}
	want, free := lineFields[l.Kind], uint64(hasHistory)
	if l.Kind == LineHeartbeat || l.Kind == LineSnapshotBegin {
		free |= hasTakesOver
	}
	if lacks, extra := want&^seen, seen&^(want|free); lacks|extra != 0 {
		return fmt.Errorf("op %s: lacks fields %s, has also %s", l.Kind, fieldNames(lacks), fieldNames(extra))
	}
	l.Digests = p.digests
	if n := uint64(len(p.digests)); l.Kind == LineFiltered && (n == 0 || uint64(l.Seq)+n > uint64(l.Of)) {
		return fmt.Errorf("%d digests from seq %d of %d on", n, l.Seq, l.Of)
	}
	return nil
}

func (p *Parser) digest(s *lineScanner) error {
	text, err := s.plainString()
	if err != nil {
		return err
	}
	d, err := parseChain(text)
	p.digests = append(p.digests, Digest(d))
	return err
}

// decode replaces base64 by its bytes, in place.
func (c *content) decode(text *[]byte) error {
	if !c.base64 {
		return nil
	}
	n, err := base64.StdEncoding.Strict().Decode(*text, *text)
	*text = (*text)[:n:n]
	return err
}

func (m *Mutation) impliedVersions() {
	switch {
	case m.WritesWhole():
		m.Floor, m.ExpiryVersion = m.Version, m.Version
	case m.Op.ChangesExpiry():
		m.ExpiryVersion = m.Version
	}
}

func (p *Parser) parseOrigin(s *lineScanner) error {
	p.origin = Origin{}
	seen := 0
	err := s.object(func(name []byte) (err error) {
		var text []byte
		switch string(name) {
		case "cluster":
			if text, err = s.string(&p.buf); err == nil {
				p.origin.Cluster, err = p.number(text)
			}
		case "partition":
			p.origin.Partition, err = s.uint32()
		case "position":
			if text, err = s.string(&p.buf); err == nil {
				p.origin.Position, err = ParsePosition(string(text))
			}
		default:
			return fmt.Errorf("unknown field %q", name)
		}
		seen++
		return err
	})
	if err == nil && seen != 3 {
		err = errors.New("want cluster, partition and position")
	}
	return err
}

func (p *Parser) version(text []byte) (Version, error) {
	if string(text) == "absent" {
		return Version{}, nil
	}
	digits, id, ok := bytes.Cut(text, []byte{'@'})
	t, err := strconv.ParseInt(string(digits), 10, 64)
	if !ok || err != nil {
		return Version{}, fmt.Errorf("%q, want time@cluster or absent", text)
	}
	c, err := p.number(id)
	return Version{Time: t, Cluster: c}, err
}

func (p *Parser) number(id []byte) (ClusterNumber, error) {
	if len(id) == 0 {
		return 0, errors.New("a cluster without an id")
	}
	if len(p.Names) > maxClusters {
		return 0, fmt.Errorf("more than %d cluster ids", maxClusters)
	}
	return p.Names.Number(id), nil
}

func parseChain(text []byte) (Chain, error) {
	var c Chain
	if len(text) != hex.EncodedLen(len(c)) {
		return Chain{}, fmt.Errorf("%d characters, want %d hexadecimal digits", len(text), hex.EncodedLen(len(c)))
	}
	if i := bytes.IndexAny(text, "ABCDEF"); i >= 0 {
		return Chain{}, fmt.Errorf("digit %c, want small letters", text[i])
	}
	_, err := hex.Decode(c[:], text)
	return c, err
}

func parseTime(text []byte) (int64, error) {
	t, err := time.Parse(time.RFC3339Nano, string(text))
	if err != nil {
		return 0, err
	}
	ns := t.UnixNano()
	if back := time.Unix(0, ns); !back.Equal(t) {
		return 0, fmt.Errorf("%s is out of range", text)
	}
	return ns, nil
}

// keep returns text as a string. It reuses the last string if that is equal.
func keep(last *string, text []byte) string {
	if *last != string(text) {
		*last = string(text)
	}
	return *last
}

func fieldNames(bits uint64) string {
	var names []byte
	for name, bit := range fieldBits {
		if bits&bit != 0 {
			names = append(append(names, ' '), name...)
		}
	}
	if bits&(hasFieldNames|hasPrevs) != 0 {
		names = append(names, " of another form"...)
	}
	if len(names) == 0 {
		return "none"
	}
	return string(names[1:])
}
