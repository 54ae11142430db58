package password

import (
	"crypto/subtle"
	"sync"
)

// maxKnown bounds each of the two tables of verdicts. Together they take under 4 MiB.
const maxKnown = 8192

// known holds the results of this process's slow hashes. They depend on nothing but their arguments, so
// all nodes of a process can share them.
var known verdicts

type attempt struct {
	stored string
	given  digest
}

// verdicts is a cache of checks. Wrong passwords have a table of their own, so that guesses can't push
// the right ones out. The order of locks is hashing, mu.
type verdicts struct {
	hashing sync.Mutex // held during a slow hash
	mu      struct {
		sync.RWMutex
		right map[string]digest
		wrong map[attempt]struct{}
	}
}

// verdict says whether a password is right. ok is false if only the slow hash can tell.
func (v *verdicts) verdict(stored string, given digest) (right, ok bool) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if want, ok := v.mu.right[stored]; ok {
		return equal(want, given), true
	}
	_, ok = v.mu.wrong[attempt{stored, given}]
	return false, ok
}

// learn checks a password with the slow hash, and remembers the result.
func (v *verdicts) learn(stored string, h hash, given digest) bool {
	v.hashing.Lock()
	defer v.hashing.Unlock()
	if right, ok := v.verdict(stored, given); ok {
		return right // another connection brought it meanwhile
	}
	right := subtle.ConstantTimeCompare(h.derive(given), h.key) == 1
	v.mu.Lock()
	defer v.mu.Unlock()
	if right {
		put(&v.mu.right, stored, given)
	} else {
		put(&v.mu.wrong, attempt{stored, given}, struct{}{})
	}
	return right
}

// put adds an entry to a table. A full table loses an arbitrary one.
func put[K comparable, V any](table *map[K]V, key K, value V) {
	if *table == nil {
		*table = map[K]V{}
	}
	for old := range *table {
		if len(*table) < maxKnown {
			break
		}
		delete(*table, old)
	}
	(*table)[key] = value
}
