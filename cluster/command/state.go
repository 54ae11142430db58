package command

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
)

// row is a key's row, and whether the key exists for a command.
type row struct {
	event.Meta
	stored bool // the view has a row, expired or not; a tombstone doesn't count
	live   bool // the key exists: its row is stored and hasn't expired
}

// expiredUntil returns the time in ms up to which keys and fields count as expired.
func (c *Context) expiredUntil() int64 {
	if c.NoExpiry {
		return 0
	}
	return c.Now
}

// look reads a key. The returned row is valid until the next look, and its value until the next
// call on the view or Tx.
func (c *Context) look(key []byte) (*row, error) {
	m, ok, err := c.View.Meta(key)
	if err != nil {
		return nil, err
	}
	r := &c.row
	r.Meta = m
	r.stored = ok && m.Type != event.TypeNone
	r.live = r.stored && !m.Expired(c.expiredUntil())
	if r.live {
		c.Hits++
	} else {
		c.Misses++
	}
	return r, nil
}

// lookString is look for commands on strings. If the key holds another type, it replies WRONGTYPE
// and ok is false. A bitmap counts as a string, and its whole value is built here. Commands that
// don't need the whole value use lookText.
func (c *Context) lookString(key []byte) (r *row, ok bool, err error) {
	r, ok, err = c.lookText(key)
	if ok {
		ok, err = c.loadContent(key, r)
	}
	return r, ok, err
}

// mutation starts a mutation of one of key's registers. prev is the register's version.
func (c *Context) mutation(op event.Op, key []byte, r *row, prev event.Version) *event.Mutation {
	m := &c.out
	*m = event.Mutation{Op: op, Type: event.TypeString, Key: key, Prev: prev, Floor: r.Floor}
	if r.stored {
		m.Before = event.Before{Exists: true, Type: r.Type, ExpireAt: r.ExpireAt, Generation: r.Generation}
	}
	return m
}

// emitSet writes key as a whole. expireAt is ms since 1970, 0 for none.
func (c *Context) emitSet(key, value []byte, r *row, expireAt int64) {
	c.emitOneValue(event.TypeString, key, value, r, expireAt)
}

// emitOneValue is emitSet for a string or a JSON document.
func (c *Context) emitOneValue(t event.Type, key, value []byte, r *row, expireAt int64) {
	m := c.mutation(event.OpSet, key, r, r.Version)
	m.Type, m.Value, m.ExpireAt = t, value, expireAt
	m.Floor, m.ExpiryVersion = Assigned, Assigned
	c.Tx.Emit(m)
}

// emitSetKeepTTL writes the whole key, but keeps the expiry of a live key.
func (c *Context) emitSetKeepTTL(key, value []byte, r *row) {
	if !r.live {
		c.emitSet(key, value, r, 0)
		return
	}
	m := c.mutation(event.OpSet, key, r, r.Version)
	m.Value, m.ExpireAt = value, r.ExpireAt
	m.Floor, m.ExpiryVersion = Assigned, r.ExpiryVersion
	c.Tx.Emit(m)
}

// emitValue gives a string its whole new value, and creates the key if it is absent. An unchanged
// value is only a touch.
func (c *Context) emitValue(key, value []byte, r *row) {
	if r.live && bytes.Equal(value, r.Value) {
		c.touch(event.OpValue, key, r)
		return
	}
	m := c.mutation(event.OpValue, key, r, r.Version)
	m.Value = value
	if r.live {
		m.ExpireAt, m.ExpiryVersion = r.ExpireAt, r.ExpiryVersion
	} else {
		m.ExpiryVersion = c.clearedExpiry(r)
	}
	c.Tx.Emit(m)
}

// clearedExpiry returns the version of the expiry register for a key that is created over r. The
// new key has no expiry. If the old row had one, the version must tell every replica and cluster
// that the write has cleared it. See "Creating a key" in the package comment.
func (c *Context) clearedExpiry(r *row) event.Version {
	switch v := r.ExpiryVersion; {
	case r.ExpireAt != 0:
		return Assigned
	case v.Cluster != 0:
		return v
	default:
		return event.Version{Time: max(v.Time, c.Watermark, c.SyncedUntil)}
	}
}

// mustReplace reports whether the row or tombstone r has expired. Readers of the changes and other
// clusters may still have its content. A write must then replace all of the content.
func (c *Context) mustReplace(r *row) bool { return !r.live && r.Expired(c.expiredUntil()) }

// emitDel removes a key as a write, with a new version.
func (c *Context) emitDel(key []byte, r *row) {
	m := c.mutation(event.OpDel, key, r, r.Version)
	m.Type = r.Type
	m.Floor, m.ExpiryVersion = Assigned, Assigned
	m.Tombstone = c.Replicates
	c.Tx.Emit(m)
}

// emitExpired removes a key that has expired. That isn't a write, so the key's version stays.
func (c *Context) emitExpired(key []byte, r *row) {
	m := c.mutation(event.OpExpire, key, r, r.Version)
	m.Type, m.Version = r.Type, r.Version
	m.ExpiryVersion = r.ExpiryVersion
	c.Tx.Emit(m)
}

// emitExpiry sets a live key's expiry to expireAt, in ms since 1970, or clears it if expireAt is 0.
// An unchanged expiry isn't emitted.
func (c *Context) emitExpiry(key []byte, r *row, expireAt int64) {
	if expireAt == r.ExpireAt {
		if expireAt != 0 {
			c.touch(event.OpExpireAt, key, r)
		}
		return
	}
	op := event.OpExpireAt
	if expireAt == 0 {
		op = event.OpPersist
	}
	prev := r.ExpiryVersion
	if prev.Cluster == 0 { // clearedExpiry's mark for a key that never had an expiry
		prev = event.Version{}
	}
	m := c.mutation(op, key, r, prev)
	m.Type, m.Generation, m.Count = r.Type, r.Generation, r.Count
	m.ExpireAt, m.ExpiryVersion = expireAt, Assigned
	m.Before.Version, m.Before.Value = r.Version, r.Value
	c.Tx.Emit(m)
}

// Expire emits the removal of key if it has expired at Now, and reports whether it did. The leader
// calls it for the keys that the expiry index names. It doesn't use Args, Spec and Reply.
//
// In a namespace that replicates, the caller sets Now to a time in the past. Another cluster may
// have prolonged the key with an EXPIRE while it was still alive, and that EXPIRE needs the content
// when it arrives. The key is also kept until the watermark has passed all its versions. Therefore
// its removal needs no tombstone.
func (c *Context) Expire(key []byte) (bool, error) {
	r, err := c.look(key)
	if err != nil || !r.stored || r.live {
		return false, err
	}
	if c.Replicates && max(r.Version.Time, r.Floor.Time, r.ExpiryVersion.Time) > c.Watermark {
		return false, nil
	}
	c.emitExpired(key, r)
	return true, nil
}
