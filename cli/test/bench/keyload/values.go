package keyload

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
)

// corpusBytes is so large that two values in one of RocksDB's blocks hardly ever overlap.
const corpusBytes = 32 << 20

// corpus is a sequence of JSON records: the names repeat, and the contents are random.
var corpus = sync.OnceValue(func() []byte {
	r := rand.New(rand.NewPCG(1, 1))
	words := strings.Fields("amber basket copper delta ember forest garden harbour island jacket kettle lantern " +
		"meadow needle orchard pepper quarry river saddle timber umbrella valley window yellow")
	word := func() string { return words[r.IntN(len(words))] }
	text := make([]byte, 0, corpusBytes+1024)
	for len(text) < corpusBytes {
		text = fmt.Appendf(text, `{"id":%d,"token":"%016x","title":"%s %s %s","email":"%s%d@example.com",`+
			`"price":%d.%02d,"active":%t,"tags":["%s","%s"],"updated":"2026-%02d-%02dT%02d:%02d:%02dZ"}`,
			r.IntN(1e9), r.Uint64(), word(), word(), word(), word(), r.IntN(1e4), r.IntN(1e3), r.IntN(100),
			r.IntN(2) == 0, word(), word(), 1+r.IntN(12), 1+r.IntN(28), r.IntN(24), r.IntN(60), r.IntN(60))
	}
	return text
})

// value returns a random piece of the corpus. The caller must not change it.
func value(size int) []byte {
	text := corpus()
	return text[rand.IntN(len(text)-size):][:size]
}
