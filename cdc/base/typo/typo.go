// Package typo finds the word that a user probably meant.
package typo

import (
	"strings"

	"github.com/xrash/smetrics"
)

// Nearest returns the known word that is most like a mistyped one, or "" if none is similar. Case
// doesn't count, nor does the difference between _ and -.
func Nearest(word string, known []string) (nearest string) {
	const longest = 64 // bounds the cost, which is the product of two lengths
	if len(word) > longest {
		return ""
	}
	// Two swapped letters are two edits. A short word would be like any other with as many.
	least := min(len(word)/2, 2+len(word)/10) + 1
	for _, candidate := range known {
		a, b := plain(word), plain(candidate)
		edits := smetrics.WagnerFischer(a, b, 1, 1, 1)
		if len(a) >= 4 && strings.HasPrefix(b, a) {
			edits = min(edits, 2) // an abbreviation
		}
		if edits < least {
			nearest, least = candidate, edits
		}
	}
	return nearest
}

func plain(word string) string { return strings.ReplaceAll(strings.ToLower(word), "_", "-") }
