package testkit

import (
	"hash/fnv"
	"iter"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed returns ZANKV_SEED, a new seed if that is "random", or a fixed one for each test. It logs the
// seed, so that a failure can be repeated. Fixed seeds tie a failure to a change of the code.
func Seed(t testing.TB) uint64 {
	t.Helper()
	h := fnv.New32a()
	_, _ = h.Write([]byte(t.Name()))
	return seedOr(t, uint64(h.Sum32()))
}

// Seeds yields a seed for each of a test's Rounds. They count up from ZANKV_SEED, or from 0. So with the seed of a
// failed round in ZANKV_SEED, that round comes first.
func Seeds(t testing.TB, usual int) iter.Seq[uint64] {
	t.Helper()
	first, rounds := seedOr(t, 0), uint64(Rounds(t, usual))
	return func(yield func(uint64) bool) {
		for i := range rounds {
			if !yield(first + i) {
				return
			}
		}
	}
}

// seedOr logs and returns the seed that ZANKV_SEED asks for, or else the given one.
func seedOr(t testing.TB, seed uint64) uint64 {
	t.Helper()
	switch text := os.Getenv("ZANKV_SEED"); text {
	case "":
	case "random":
		seed = rand.Uint64()
	default:
		given, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("ZANKV_SEED=%q: want a number or random", text)
		}
		seed = given
	}
	t.Logf("ZANKV_SEED=%d", seed)
	return seed
}
