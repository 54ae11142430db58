package library

import (
	"bytes"
	"strings"
)

// ValidName reports whether a library or a function may have a name.
func ValidName(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
	return name != "" && strings.Trim(name, allowed) == ""
}

// NameOf returns the name in the first line of a code that FUNCTION LOAD has accepted, as in
// "#!lua name=mylib". The line may have quotes.
func NameOf(code []byte) string {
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
