package command

import (
	"cmp"
	"errors"
	"math/bits"
	"slices"

	"github.com/zankv/zankv/cluster/store"
)

// HRANDFIELD, ZRANDMEMBER, SRANDMEMBER and SPOP draw a few elements of a large collection through the
// view's Sampler. Otherwise they choose elements by their index in byte order, from 0 to Meta.Count-1,
// in one walk. Either way all elements are equally likely. In the walk, a
// large gap between two chosen elements is skipped within the store. A small one is passed by
// visiting its elements.

const (
	// farGap is the gap between two chosen elements from which skipping, which begins a new
	// iteration, is cheaper than visiting.
	farGap = 32
	// sampleCost is the number of elements that a walk skips in the time of one draw.
	sampleCost = 64
	// handfulElements and handfulBytes limit the part of a collection that is held in memory while
	// elements are drawn with repeats.
	handfulElements = 1 << 16
	handfulBytes    = 4 << 20
)

// errFewer reports a collection with fewer elements than its meta row says.
var errFewer = errors.New("command: a collection has fewer elements than its meta row says")

// draw is a source of random numbers: SplitMix64 (Steele, Lea, Flood, Fast Splittable Pseudorandom
// Number Generators).
type draw uint64

// drawing starts a random source for this evaluation. It mixes the caller's number first. Otherwise
// numbers that are close together, or one generator step apart, would start related sequences.
func (c *Context) drawing() *draw {
	d := draw(mix(c.Random + 0x2545F4914F6CDD1D))
	return &d
}

func (d *draw) next() uint64 {
	*d += 0x9E3779B97F4A7C15
	return mix(uint64(*d))
}

// mix makes every bit of the result depend on every bit of z.
func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xBF58476D1CE4E5B9
	z = (z ^ z>>27) * 0x94D049BB133111EB
	return z ^ z>>31
}

// below draws a number from [0, n) with equal chances. n must be positive. (Lemire, Fast Random
// Integer Generation in an Interval)
func (d *draw) below(n uint64) uint64 {
	hi, lo := bits.Mul64(d.next(), n)
	if lo < n {
		for least := -n % n; lo < least; {
			hi, lo = bits.Mul64(d.next(), n)
		}
	}
	return hi
}

// picks yields the chosen elements in order. gap is the number of elements to skip before the next
// one. ok is false if there are no more.
type picks func() (gap uint64, ok bool)

// distinct chooses k of n indexes. All subsets of this size are equally likely (Knuth, volume 2,
// algorithm S).
func (d *draw) distinct(k, n uint64) picks {
	return func() (gap uint64, ok bool) {
		if k == 0 {
			return 0, false
		}
		for d.below(n) >= k {
			n--
			gap++
		}
		n--
		k--
		return gap, true
	}
}

// sortedPicks yields the given indexes, which must be strictly ascending.
func sortedPicks(at []uint64) picks {
	next := uint64(0)
	return func() (gap uint64, ok bool) {
		if len(at) == 0 {
			return 0, false
		}
		gap, next, at = at[0]-next, at[0]+1, at[1:]
		return gap, true
	}
}

// visitPicks shows the chosen elements of the live collection at Args[1] in byte order, until show
// returns false. The elements are borrowed, and show must not call the view.
func (c *Context) visitPicks(r *row, wanted picks, show func(sub []byte, e *Element) bool) error {
	gap, more := wanted()
	in := Range{Skip: int64(gap)}
	for more {
		pass, far, stopped := uint64(0), false, false
		err := c.living(&r.Meta).Elements(c.Args[1], &r.Meta, in, func(sub []byte, e *Element) bool {
			if pass > 0 {
				pass--
				return true
			}
			if stopped = !show(sub, e); stopped {
				return false
			}
			if pass, more = wanted(); more && pass >= farGap {
				far = true
				in = Range{From: append(append(in.From[:0], sub...), 0), Skip: int64(pass)}
			}
			return more && !far
		})
		switch {
		case err != nil:
			return err
		case stopped:
			return nil
		case more && !far:
			return errFewer
		}
	}
	return nil
}

// sampler returns a way to draw k elements of the collection at Args[1] one by one, or nil if a walk is better or
// the only way.
func (c *Context) sampler(r *row, k uint64) store.Sample {
	if view, ok := c.View.(Sampler); ok && k <= r.Count/sampleCost && !r.FieldsExpire() {
		return view.Sampler(c.Args[1], &r.Meta)
	}
	return nil
}

// visitSampled shows k distinct elements, which must be few of the collection's.
func (c *Context) visitSampled(sample store.Sample, k uint64, show func(sub []byte, e *Element) bool) (err error) {
	d, seen := c.drawing(), map[string]bool{}
	for more := true; more && err == nil && uint64(len(seen)) < k; {
		err = sample(d.below, func(sub []byte, e *Element) {
			if !seen[string(sub)] {
				seen[string(sub)], more = true, c.Reply.Hold(len(sub)) && show(sub, e)
			}
		})
	}
	return cmp.Or(err, c.Reply.Err())
}

// visitOne shows one random element. It counts from the nearer end.
func (c *Context) visitOne(r *row, show func(sub []byte, e *Element)) error {
	if sample := c.sampler(r, 1); sample != nil {
		return sample(c.drawing().below, show)
	}
	at, last := c.drawing().below(r.Count), r.Count-1
	in := Range{Skip: int64(at)}
	if at > last/2 {
		in = Range{Reverse: true, Skip: int64(last - at)}
	}
	err := errFewer
	failed := c.living(&r.Meta).Elements(c.Args[1], &r.Meta, in, func(sub []byte, e *Element) bool {
		show(sub, e)
		err = nil
		return false
	})
	return cmp.Or(failed, err)
}

// visitSome shows k distinct random elements, for 0 < k ≤ Count.
func (c *Context) visitSome(r *row, k uint64, show func(sub []byte, e *Element) bool) error {
	switch {
	case k >= r.Count:
		return c.living(&r.Meta).Elements(c.Args[1], &r.Meta, Range{}, show)
	case k == 1:
		return c.visitOne(r, func(sub []byte, e *Element) { show(sub, e) })
	}
	if sample := c.sampler(r, k); sample != nil {
		return c.visitSampled(sample, k, show)
	}
	return c.visitPicks(r, c.drawing().distinct(k, r.Count), show)
}

// handful is a copy of some elements of a collection.
type handful struct {
	indexes []uint64 // their indexes, ascending
	buf     []byte
	ends    []int // the ends in buf of each element's subkey and value
}

// gather copies the elements at the indexes h.places, with their values if values is set. ok is
// false if they exceed the memory limit together. A single element never does.
func (c *Context) gather(h *handful, r *row, values bool) (ok bool, err error) {
	h.buf, h.ends = h.buf[:0], h.ends[:0]
	c.Reply.spent.held = 0 // an earlier handful is garbage
	ok = true
	err = c.visitPicks(r, sortedPicks(h.indexes), func(sub []byte, e *Element) bool {
		h.buf = append(h.buf, sub...)
		h.ends = append(h.ends, len(h.buf))
		if values {
			h.buf = append(h.buf, e.Value...)
		}
		h.ends = append(h.ends, len(h.buf))
		ok = len(h.buf) <= handfulBytes || len(h.indexes) == 1
		return ok
	})
	c.Reply.Hold(len(h.buf))
	return ok, cmp.Or(err, c.Reply.Err())
}

// at returns the i-th element of the handful.
func (h *handful) at(i int) (sub, value []byte) {
	start := 0
	if i > 0 {
		start = h.ends[2*i-1]
	}
	return h.buf[start:h.ends[2*i]], h.buf[h.ends[2*i]:h.ends[2*i+1]]
}

// visitRepeatedly shows n random elements, each drawn from the whole collection. values says
// whether show needs their values. After each element it sends the reply if a part is complete. The
// memory that it uses is bounded for any n.
func (c *Context) visitRepeatedly(r *row, n uint64, values bool, show func(sub, value []byte)) error {
	d := c.drawing()
	if sample := c.sampler(r, n); sample != nil {
		return c.repeatSampled(sample, n, func(sub []byte, e *Element) { show(sub, e.Value) })
	}
	if r.Count <= handfulElements && n >= r.Count/4 {
		h := &handful{indexes: make([]uint64, r.Count)}
		for i := range h.indexes {
			h.indexes[i] = uint64(i)
		}
		if ok, err := c.gather(h, r, values); ok || err != nil {
			return c.drawFrom(h, d, n, show, err)
		}
	}
	fits := handfulElements
	for n > 0 {
		drawn := make([]uint64, min(n, handfulElements))
		for i := range drawn {
			drawn[i] = d.below(r.Count)
		}
		n -= uint64(len(drawn))
		for len(drawn) > 0 {
			some := drawn[:min(fits, len(drawn))]
			ok, err := c.showDrawn(r, some, values, show)
			switch {
			case err != nil:
				return err
			case ok:
				drawn = drawn[len(some):]
			default:
				fits = len(some) / 2
			}
		}
	}
	return nil
}

// repeatSampled shows n elements, each drawn from the whole collection.
func (c *Context) repeatSampled(sample store.Sample, n uint64, show func(sub []byte, e *Element)) (err error) {
	for d := c.drawing(); n > 0 && err == nil; n-- {
		err = cmp.Or(sample(d.below, show), c.Reply.Part())
	}
	return err
}

// drawFrom draws n elements from a handful that holds the whole collection.
func (c *Context) drawFrom(h *handful, d *draw, n uint64, show func(sub, value []byte), err error) error {
	for ; n > 0 && err == nil; n-- {
		show(h.at(int(d.below(uint64(len(h.indexes))))))
		err = c.Reply.Part()
	}
	return err
}

// showDrawn reads the elements at the drawn indexes in one pass, and shows them in the order of the
// draw. If they exceed the memory limit together, it shows none and ok is false.
func (c *Context) showDrawn(r *row, drawn []uint64, values bool, show func(sub, value []byte)) (ok bool, err error) {
	sorted := slices.Clone(drawn)
	slices.Sort(sorted)
	h := &handful{indexes: slices.Compact(sorted)}
	if ok, err = c.gather(h, r, values); !ok || err != nil {
		return false, err
	}
	for _, place := range drawn {
		i, _ := slices.BinarySearch(h.indexes, place)
		show(h.at(i))
		if err := c.Reply.Part(); err != nil {
			return false, err
		}
	}
	return true, nil
}
