package library

import (
	"bytes"
	"strconv"
	"strings"
)

// ValidName reports whether a library or a function may have a name.
func ValidName(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
	return name != "" && strings.Trim(name, allowed) == ""
}

// indexPrefix begins the names of definitions of indexes. No library of functions has a colon in its name.
const indexPrefix = "index:"

// ForIndex returns the name under which the definition of a secondary index is kept and carried.
func ForIndex(index string) string { return indexPrefix + index }

// IndexOf is the reverse of ForIndex. ok is false for a library of functions.
func IndexOf(name string) (index string, ok bool) { return strings.CutPrefix(name, indexPrefix) }

// IsIndex reports whether a name is that of an index's definition.
func IsIndex(name string) bool { return strings.HasPrefix(name, indexPrefix) }

// Kind returns the word by which users know what a name stands for, and the name that they know.
func Kind(name string) (word, plain string) {
	if index, ok := IndexOf(name); ok {
		return "index", index
	}
	return "library", name
}

// NameOf returns the name in the first line of a code that FUNCTION LOAD has accepted, as in
// "#!lua name=mylib". The line may have quotes. It also knows the code of an index's definition.
func NameOf(code []byte) string {
	if rest, ok := bytes.CutPrefix(code, []byte("FT.CREATE ")); ok {
		quoted, _ := strconv.QuotedPrefix(string(rest))
		index, _ := strconv.Unquote(quoted) // a damaged code gets an empty name, which no index has
		return ForIndex(index)
	}
	line, _, _ := bytes.Cut(code, []byte{'\n'})
	_, name, _ := bytes.Cut(line, []byte{'='})
	return strings.Trim(string(name), " \t\r\v\f\"'")
}

// SetOf returns the versions of codes whose times aren't known.
func SetOf(codes [][]byte) Set {
	s := Set{}
	for _, code := range codes {
		s[NameOf(code)] = Version{Digest: DigestOf(code)}
	}
	return s
}
