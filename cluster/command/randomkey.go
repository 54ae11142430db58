package command

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
)

const (
	// randomLeaf is the number of keys under one prefix from which one is chosen with equal
	// chances.
	randomLeaf = 64
	// randomBranches is the number of next bytes that are found one by one. If there are more, they
	// are dense, and one is drawn from their range.
	randomBranches = 32
	// randomLevels is the greatest depth of a descent, counting both chosen bytes and skipped
	// common prefixes.
	randomLevels = 24
	// randomTries is the number of descents to try before giving up on them. A descent fails if its
	// leaf has no live key.
	randomTries = 4
	// randomWalk is the number of keys to examine from the start if no descent found a live key.
	randomWalk = 20000
	// randomAhead is the number of next bytes whose keys a slow disk reads side by side. It covers the digits.
	randomAhead = 10
)

// BranchPreloader is a View whose seeks may wait for a disk.
type BranchPreloader interface {
	// PreloadBranches announces a seek for prefix with each next byte from first to last.
	PreloadBranches(prefix []byte, first, last byte)
}

// runRandomKey replies a live key, or null. It descends the tree of prefixes until at most
// randomLeaf keys are left. At each level it chooses among the existing next bytes with equal
// chances. So every live key can be returned, but keys under sparse prefixes are more likely. A
// level costs one seek per next byte, and at most randomBranches and nine seeks.
func runRandomKey(c *Context) error {
	random := c.Random
	for range randomTries {
		key, err := c.randomDescent(&random)
		if err != nil {
			return err
		}
		if key != nil {
			c.Reply.Bulk(key)
			return nil
		}
	}
	return c.firstLive()
}

// firstLive replies the first live key among the first randomWalk keys, or null.
func (c *Context) firstLive() error {
	left, found := randomWalk, false
	err := c.View.Keys(Range{}, func(key []byte, m *event.Meta) bool {
		left--
		if found = m.Type != event.TypeNone && !m.Expired(c.Now); found {
			c.Reply.Bulk(key)
		}
		return !found && left > 0
	})
	if err == nil && !found {
		c.Reply.Null()
	}
	return err
}

// randomDescent returns a live key, or nil if the leaf that it reached has none.
func (c *Context) randomDescent(random *uint64) ([]byte, error) {
	prefix := make([]byte, 0, 64)
	for level := 0; ; level++ {
		leaf, whole, err := c.leaf(prefix, random)
		if err != nil || whole || level == randomLevels {
			return leaf.chosen, err
		}
		if jump, err := c.common(prefix, leaf.shared); err != nil {
			return nil, err
		} else if jump {
			prefix = leaf.shared
			continue
		}
		if leaf.exact && next(random)%(randomLeaf+1) == 0 {
			return prefix, nil
		}
		b, err := c.branch(prefix, random)
		if err != nil {
			return nil, err
		}
		prefix = append(prefix, b)
	}
}

// common reports whether shared is longer than prefix and all keys under prefix begin with it.
// shared is what the first of these keys have in common.
func (c *Context) common(prefix, shared []byte) (bool, error) {
	if len(shared) == len(prefix) {
		return false, nil
	}
	after := append([]byte{}, shared...) // the first key after all those that begin with shared
	for len(after) > len(prefix) && after[len(after)-1] == 0xff {
		after = after[:len(after)-1]
	}
	if len(after) == len(prefix) {
		return true, nil
	}
	after[len(after)-1]++
	key, err := c.seek(after)
	return !under(key, prefix), err
}

func commonLength(a, b []byte) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// branch chooses one of the bytes that follow prefix in the keys.
func (c *Context) branch(prefix []byte, random *uint64) (byte, error) {
	var found [randomBranches]byte
	n, preloaded := 0, 0
	for b := 0; b <= 255; b++ {
		if v, ok := c.View.(BranchPreloader); ok && b > preloaded {
			preloaded = min(b+randomAhead-1, 255)
			v.PreloadBranches(prefix, byte(b), byte(preloaded))
		}
		key, err := c.seek(append(prefix, byte(b)))
		if err != nil {
			return 0, err
		}
		if !under(key, prefix) {
			return found[next(random)%uint64(n)], nil
		}
		if n == len(found) {
			return c.drawBranch(prefix, found[0], random)
		}
		b = int(key[len(prefix)])
		found[n] = byte(b)
		n++
	}
	return found[next(random)%uint64(n)], nil
}

// drawBranch draws a byte from the range of the bytes that follow prefix, and returns the next one
// that occurs. low is the lowest of them.
func (c *Context) drawBranch(prefix []byte, low byte, random *uint64) (byte, error) {
	high, err := c.highest(prefix, low)
	if err != nil {
		return 0, err
	}
	drawn := low + byte(next(random)%(uint64(high-low)+1))
	key, err := c.seek(append(prefix, drawn))
	if err != nil {
		return 0, err
	}
	return key[len(prefix)], nil
}

// under reports whether key begins with prefix and is longer.
func under(key, prefix []byte) bool {
	return len(key) > len(prefix) && bytes.HasPrefix(key, prefix)
}

// keyLeaf describes the first keys under a prefix.
type keyLeaf struct {
	n, live int
	shared  []byte // the longest common prefix of the keys
	exact   bool   // the prefix itself is a live key
	chosen  []byte // a live key, chosen with equal chances; nil if there is none
}

// add adds a key to the leaf.
func (l *keyLeaf) add(key []byte, live bool, random *uint64) {
	if l.n++; l.n == 1 {
		l.shared = append(l.shared, key...)
	} else {
		l.shared = l.shared[:commonLength(l.shared, key)]
	}
	if !live {
		return
	}
	if l.live++; next(random)%uint64(l.live) == 0 {
		l.chosen = append(l.chosen[:0], key...)
		if l.chosen == nil {
			l.chosen = []byte{}
		}
	}
}

// leaf reads up to randomLeaf keys under prefix. whole says that there are no more.
func (c *Context) leaf(prefix []byte, random *uint64) (l keyLeaf, whole bool, err error) {
	whole = true
	err = c.View.Keys(withPrefix(Range{}, prefix), func(key []byte, m *event.Meta) bool {
		if l.n == randomLeaf {
			whole = false
			return false
		}
		live := m.Type != event.TypeNone && !m.Expired(c.Now)
		l.exact = l.exact || live && len(key) == len(prefix)
		l.add(key, live, random)
		return true
	})
	return l, whole, err
}

// highest returns the highest byte that follows prefix in a key. low is known to occur.
func (c *Context) highest(prefix []byte, low byte) (byte, error) {
	lo, hi := int(low), 255 // lo occurs, and no byte above hi does
	for lo < hi {
		mid := (lo + hi + 1) / 2
		key, err := c.seek(append(prefix, byte(mid)))
		if err != nil {
			return 0, err
		}
		if under(key, prefix) {
			lo = int(key[len(prefix)])
		} else {
			hi = mid - 1
		}
	}
	return byte(lo), nil
}

// seek returns a copy of the first key ≥ from, or nil if there is none.
func (c *Context) seek(from []byte) (key []byte, err error) {
	err = c.View.Keys(Range{From: from}, func(k []byte, _ *event.Meta) bool {
		key = append([]byte{}, k...)
		return false
	})
	return key, err
}

// next returns the next random number (splitmix64).
func next(state *uint64) uint64 {
	*state += 0x9E3779B97F4A7C15
	z := *state
	z = (z ^ z>>30) * 0xBF58476D1CE4E5B9
	z = (z ^ z>>27) * 0x94D049BB133111EB
	return z ^ z>>31
}
