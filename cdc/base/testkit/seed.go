package testkit

import (
	"hash/fnv"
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
	seed := uint64(h.Sum32())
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
