package topkeys

import (
	"slices"
	"time"

	"github.com/zeebo/xxh3"
)

// The table of counters. A bucket takes one cache line.
const (
	buckets = 32
	ways    = 4
)

// hot counts writes by a variant of Misra and Gries's algorithm. A key's hash chooses a bucket. A key
// that has a counter there raises it. Any other key lowers the bucket's lowest counter, and takes it
// over at zero. So rare keys displace each other, and leave the counters of frequent ones alone.
type hot struct {
	table  *table // nil until the window's first write
	began  time.Time
	before []hotKey // the previous window's result
}

type table struct {
	counters [buckets][ways]counter
	// names has a counter's key from the second write on. Most keys are gone by then, so the usual
	// write copies nothing.
	names [buckets][ways]name
}

type counter struct{ hash, count uint64 }

type name struct {
	start  []byte
	length int
}

type hotKey struct {
	Key
	hash uint64
}

func (h *hot) count(key []byte) {
	if h.table == nil {
		h.table = new(table)
	}
	hash := xxh3.Hash(key)
	bucket, lowest := &h.table.counters[hash%buckets], 0
	for i := range bucket {
		c := &bucket[i]
		if c.hash == hash {
			if c.count++; c.count == 2 {
				n := &h.table.names[hash%buckets][i]
				n.start, n.length = append(n.start[:0], key[:min(len(key), keyBytes)]...), len(key)
			}
			return
		}
		if c.count < bucket[lowest].count {
			lowest = i
		}
	}
	if c := &bucket[lowest]; c.count > 1 {
		c.count--
	} else {
		*c = counter{hash, 1}
	}
}

// age also begins a window if the clock was set back.
func (h *hot) age(now time.Time) {
	switch age := now.Sub(h.began); {
	case h.began.IsZero():
		h.began = now
	case age >= window || age < 0:
		*h = hot{began: now, before: slices.Clone(Top(h.counted(), func(k *hotKey) *Key { return &k.Key }))}
	}
}

// counted returns the keys of this window that were written more than once.
func (h *hot) counted() (all []hotKey) {
	if h.table == nil {
		return nil
	}
	for b := range h.table.counters {
		for i, c := range h.table.counters[b] {
			if n := &h.table.names[b][i]; c.count > 1 {
				all = append(all, hotKey{Key{Name: string(n.start), Length: n.length, Count: c.count}, c.hash})
			}
		}
	}
	return all
}

func (h *hot) list() []Key {
	var all []Key
	at := map[uint64]int{}
	for _, k := range append(h.counted(), h.before...) {
		if i, ok := at[k.hash]; ok {
			all[i].Count += k.Count
			continue
		}
		at[k.hash], all = len(all), append(all, k.Key)
	}
	return top(all)
}
