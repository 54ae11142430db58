package conformance

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"
)

// node is a parsed reply.
type node struct {
	kind  byte   // RESP's first byte
	text  string // of a reply without parts
	parts []node // of an array, set, map (alternating keys and values) or push
}

// parseReply parses the first reply in b and returns the rest.
func parseReply(b []byte) (n node, rest []byte) {
	line, rest, _ := bytes.Cut(b, []byte("\r\n"))
	if len(line) == 0 {
		return node{}, nil
	}
	n = node{kind: line[0], text: string(line[1:])}
	size, _ := strconv.Atoi(n.text)
	switch n.kind {
	case '$', '=', '!':
		if size >= 0 && size+2 <= len(rest) {
			n.text, rest = string(rest[:size]), rest[size+2:]
		}
	case '%':
		size *= 2
		fallthrough
	case '*', '~', '>':
		for range size {
			var part node
			part, rest = parseReply(rest)
			n.parts = append(n.parts, part)
		}
	}
	return n, rest
}

// String returns equal texts only for equal nodes.
func (n node) String() string {
	if n.parts == nil {
		return string(n.kind) + strconv.Quote(n.text)
	}
	parts := make([]string, len(n.parts))
	for i, p := range n.parts {
		parts[i] = p.String()
	}
	return string(n.kind) + "[" + strings.Join(parts, " ") + "]"
}

// comparison reports whether two replies to args are equivalent.
type comparison func(args [][]byte, got, want []byte) bool

// unordered compares the parts of an array without their order, in groups of the given size. Redis
// returns the elements of a hash table in any order.
func unordered(by int) comparison {
	return func(_ [][]byte, got, want []byte) bool {
		a, _ := parseReply(got)
		b, _ := parseReply(want)
		return a.kind == b.kind && slices.Equal(a.groups(by), b.groups(by))
	}
}

func (n node) groups(by int) []string {
	if n.parts == nil {
		return []string{n.String()}
	}
	var all []string
	for group := range slices.Chunk(n.parts, by) {
		all = append(all, node{kind: '*', parts: group}.String())
	}
	slices.Sort(all)
	return all
}

// shortFloats compares the numbers in two replies by value. Redis 7.0 writes them with 17 digits.
// 7.2, which ZanKV follows, writes the fewest digits that give the same number.
func shortFloats(_ [][]byte, got, want []byte) bool {
	a, _ := parseReply(got)
	b, _ := parseReply(want)
	return sameNumbers(a, b)
}

func sameNumbers(a, b node) bool {
	if a.kind != b.kind || len(a.parts) != len(b.parts) {
		return false
	}
	for i := range a.parts {
		if !sameNumbers(a.parts[i], b.parts[i]) {
			return false
		}
	}
	if a.text == b.text || a.parts != nil {
		return true
	}
	x, err := strconv.ParseFloat(a.text, 64)
	y, err2 := strconv.ParseFloat(b.text, 64)
	return err == nil && err2 == nil && math.Float64bits(x) == math.Float64bits(y)
}
