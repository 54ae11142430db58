package glob_test

import (
	"bytes"
	"testing"

	"github.com/zankv/zankv/cdc/event/glob"
)

// FuzzMatch compares Match with a recursive implementation.
func FuzzMatch(f *testing.F) {
	f.Add([]byte("a*[^b-d]?\\*"), []byte("axyz*"))
	f.Add([]byte("**a"), []byte(""))
	f.Add([]byte("[a-"), []byte("-"))
	f.Add([]byte(`a\b]\`), []byte(`ab]\`))
	f.Fuzz(func(t *testing.T, pattern, s []byte) {
		if len(pattern) > 24 || len(s) > 24 {
			return
		}
		want := len(pattern) == 0
		if len(s) > 0 {
			want = matches(pattern, s)
		}
		if got := glob.Match(pattern, s); got != want {
			t.Errorf("Match(%q, %q) = %v", pattern, s, got)
		}
		if prefix := glob.Prefix(pattern); want && !bytes.HasPrefix(s, prefix) {
			t.Errorf("Prefix(%q) = %q, but %q matches", pattern, prefix, s)
		}
		name, ok := glob.Literal(pattern)
		if ok && (want != (string(name) == string(s)) || !glob.Match(pattern, name)) {
			t.Errorf("Literal(%q) = %q", pattern, name)
		}
	})
}

func TestPrefix(t *testing.T) {
	for pattern, want := range map[string]string{
		"": "", "*a": "", "ab": "ab", "ab*c": "ab", "a?b": "a", "\x00\xff*": "\x00\xff",
		`a\*b*`: "a*b", `a\`: `a\`, "a[*][[]b*": "a*[b", "a[-]b": "a-b",
		"a[bc]d": "a", "a[^]b": "a", `a[\]]`: "a", "a[]]": "a", "a[b": "a",
	} {
		if got := glob.Prefix([]byte(pattern)); string(got) != want {
			t.Errorf("Prefix(%q) = %q, want %q", pattern, got, want)
		}
	}
}

// matches tries every length for every star. For a single element it calls Match with one byte.
func matches(pattern, s []byte) bool {
	if len(pattern) == 0 {
		return len(s) == 0
	}
	if pattern[0] == '*' {
		for i := 0; i <= len(s); i++ {
			if matches(pattern[1:], s[i:]) {
				return true
			}
		}
		return false
	}
	width := element(pattern)
	return len(s) > 0 && glob.Match(pattern[:width], s[:1]) && matches(pattern[width:], s[1:])
}

func element(pattern []byte) int {
	switch {
	case pattern[0] == '\\' && len(pattern) > 1:
		return 2
	case pattern[0] != '[':
		return 1
	}
	i := 1
	if i < len(pattern) && pattern[i] == '^' {
		i++
	}
	for i < len(pattern) {
		switch {
		case pattern[i] == '\\' && i+1 < len(pattern):
			i += 2
		case pattern[i] == ']':
			return i + 1
		case i+2 < len(pattern) && pattern[i+1] == '-':
			i += 3
		default:
			i++
		}
	}
	return i
}
