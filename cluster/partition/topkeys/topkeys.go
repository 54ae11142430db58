// Package topkeys finds a partition's outstanding keys in bounded memory: the hot keys, which are
// written most often, and the largest collections.
//
// A replica shows its Tracker each event that it applies. The tracker stores nothing on disk and
// changes no state, so replicas may have different results.
//
// # Invariants
//
//  1. A hot key was written at least as often as its count says, within the last two windows.
//  2. A reported collection exists with the reported size, however keys were removed: Largest reads
//     each one from the store.
//  3. If Largest says that its list is complete, no other collection is larger than the last one.
//
// Concurrency: any goroutine may call any method. The lock isn't held while the store is read.
package topkeys

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

const (
	// shown is the length of the lists.
	shown = 16
	// window is the time after which the counting of writes begins again.
	window = 5 * time.Minute
	// keyBytes is how much of a key the lists show.
	keyBytes = 256
)

// Key is an entry of a list.
type Key struct {
	// Name is the key, or its beginning if that is shorter than Length.
	Name   string
	Length int
	// Count is the number of writes of a hot key, or of elements of a collection.
	Count uint64
	Type  event.Type // of a collection
}

// Top sorts keys by their counts, the highest first, and cuts the list to its length.
func Top[K any](keys []K, key func(*K) *Key) []K {
	slices.SortFunc(keys, func(a, b K) int {
		return cmp.Or(cmp.Compare(key(&b).Count, key(&a).Count), strings.Compare(key(&a).Name, key(&b).Name))
	})
	return keys[:min(len(keys), shown)]
}

func top(keys []Key) []Key { return Top(keys, func(k *Key) *Key { return k }) }

// Tracker tracks the keys of one replica. The zero value knows nothing of its store.
type Tracker struct {
	mu    sync.Mutex
	hot   hot
	large large
}

// Note counts the changes of the event with an index in the log. Removals of ranges and of expired
// data aren't writes of a key.
func (t *Tracker) Note(ev *event.Event, index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		if m.Op.OnElements() && isLarge(m.Type, m.Count) {
			t.large.offer(m.Key, collection{m.Count, m.Type, index})
		}
		if (m.Op.WritesString() || m.Op.OnElements() || m.Op.ChangesExpiry() || m.Op == event.OpDel) && !m.Expires() {
			t.hot.count(m.Key)
		}
	}
}

// Age begins a new window if one is due. Call it every few seconds.
func (t *Tracker) Age(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hot.age(now)
}

// Reset forgets all keys. empty says that the store has none, so that it needs no search.
func (t *Tracker) Reset(empty bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hot = hot{}
	t.large = large{search: t.large.search + 1, searched: empty}
}

// Hot returns the keys with the most writes in this window and the one before.
func (t *Tracker) Hot() []Key {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.hot.list()
}
