package command

import (
	"github.com/zankv/zankv/cdc/event"
)

// The limits of one page of FLUSHDB: the number of keys, and their total length in bytes.
const (
	flushPageKeys  = 5000
	flushPageBytes = 1 << 20
	// pageValueBytes bounds the values that are read with the keys of a page.
	pageValueBytes = 8 << 20
)

// runFlushDB removes all keys of a partition. In a namespace that doesn't replicate, it emits one
// OpRange over all keys. Count is the number of removed rows, and Before.Expiring the number of
// those with an expiry. In a namespace that replicates, it emits a delete for each key, one page
// per call (see Context.More).
func runFlushDB(c *Context) error {
	c.More = nil
	if !FlushArguments(c.Args) {
		c.Reply.Error(ErrSyntax)
		return nil
	}
	var err error
	if c.Replicates {
		_, c.More, err = c.deleteKeys(c.Resume, nil, flushPageKeys)
	} else {
		err = c.flushRange()
	}
	if err == nil {
		c.Reply.OK()
	}
	return err
}

// FlushArguments reports whether a command line of FLUSHDB or FLUSHALL is valid.
func FlushArguments(args [][]byte) bool {
	return len(args) == 1 || len(args) == 2 && (equalFold(args[1], "async") || equalFold(args[1], "sync"))
}

func (c *Context) flushRange() error {
	n := c.View.Len()
	if n == 0 {
		return nil
	}
	expiring, err := c.expiring()
	if err != nil {
		return err
	}
	c.out = event.Mutation{Op: event.OpRange, Count: uint64(n), Before: event.Before{Expiring: uint64(expiring)}}
	c.Tx.Emit(&c.out)
	return nil
}

// expiring returns the number of rows with an expiry. If the view doesn't know it, it counts them.
func (c *Context) expiring() (n int64, err error) {
	if v, ok := c.View.(ExpiringCounter); ok {
		return v.Expiring(), nil
	}
	err = c.View.Keys(Range{}, func(_ []byte, m *event.Meta) bool {
		if m.ExpireAt != 0 {
			n++
		}
		return true
	})
	return n, err
}

// deleteKeys emits the deletes of at most so many keys in [from, end). An empty end is after all keys.
// It returns their number and the key that follows, or nil. It collects the keys first, because the
// view must not change during its own iteration.
func (c *Context) deleteKeys(from, end []byte, most int) (n int64, next []byte, err error) {
	var arena []byte
	var ends []int
	values, in := 0, Range{From: from}
	if len(end) > 0 {
		in.To = end
	}
	err = c.View.Keys(in, func(key []byte, m *event.Meta) bool {
		if len(ends) == most || len(arena) > flushPageBytes || values > pageValueBytes {
			next = append([]byte{}, key...)
			return false
		}
		arena, values = append(arena, key...), values+len(m.Value)
		ends = append(ends, len(arena))
		return true
	})
	if err != nil {
		return 0, nil, err
	}
	start := 0
	for _, end := range ends {
		if err := c.flushKey(arena[start:end]); err != nil {
			return 0, nil, err
		}
		start = end
	}
	return int64(len(ends)), next, nil
}

func (c *Context) flushKey(key []byte) error {
	r, err := c.look(key)
	switch {
	case err != nil || !r.stored:
	default: // expired keys too: an EXPIRE from another cluster might still prolong them
		c.emitDel(key, r)
	}
	return err
}
