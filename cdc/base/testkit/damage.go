package testkit

import (
	"slices"
	"strings"
)

// DamagedLines returns copies of a text, by the name of their damage. It hits the first line with a word,
// which must not be the last line. An altered line has that word in upper case.
func DamagedLines(text, word string) map[string]string {
	lines := strings.SplitAfter(text, "\n")
	i := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, word) })
	before, line, next, rest := strings.Join(lines[:i], ""), lines[i], lines[i+1], strings.Join(lines[i+2:], "")
	return map[string]string{
		"cut":       before + line,
		"missing":   before + next + rest,
		"doubled":   before + line + line + next + rest,
		"reordered": before + next + line + rest,
		"altered":   before + strings.Replace(line, word, strings.ToUpper(word), 1) + next + rest,
	}
}
