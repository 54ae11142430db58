package testkit

import (
	"os"
	"strconv"
	"testing"
)

// Rounds returns the number of rounds of a random test: usual, times ZANKV_EFFORT if that is set.
// Choose usual so that the test takes a few seconds.
func Rounds(t testing.TB, usual int) int {
	t.Helper()
	text := os.Getenv("ZANKV_EFFORT")
	if text == "" {
		return usual
	}
	factor, err := strconv.Atoi(text)
	if err != nil || factor < 1 {
		t.Fatalf("ZANKV_EFFORT=%q: want a whole number above 0", text)
	}
	return usual * factor
}
