package acl

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cdc/event/glob"
)

// Rights are the rights to a key.
type Rights uint8

// The rights of %R~ and %W~.
const (
	Read Rights = 1 << iota
	Write
)

// pattern is a glob-style pattern for keys or channels.
type pattern struct {
	text   []byte
	rights Rights // 0 for channels
	// literal is the text before the first special character. Most names differ in it already.
	literal []byte
	// prefix says that only a star follows literal.
	prefix bool
}

// withPattern adds a pattern to a list, or adds rights to the same pattern there.
func withPattern(list []pattern, text string, rights Rights) []pattern {
	if i := slices.IndexFunc(list, func(p pattern) bool { return string(p.text) == text }); i >= 0 {
		list[i].rights |= rights
		return list
	}
	p := pattern{text: []byte(text), rights: rights}
	p.literal = p.text
	if i := bytes.IndexAny(p.text, `*?[\`); i >= 0 {
		p.literal, p.prefix = p.text[:i], text[i:] == "*"
	}
	return append(list, p)
}

func (p *pattern) matches(name []byte) bool {
	return bytes.HasPrefix(name, p.literal) && (p.prefix || glob.Match(p.text, name))
}
