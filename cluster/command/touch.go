package command

import "github.com/zankv/zankv/cdc/event"

// Toucher is a Tx that learns of touches. A touch changes nothing, but counts as a write in Redis: for WATCH, keyspace
// notifications and client-side caches. HSET of an equal value is one, whereas SADD of an existing member isn't.
type Toucher interface {
	// Touch gets the mutation that a change would have been, without content and versions. The mutation and its key
	// are borrowed. Its Elements never change.
	Touch(m *event.Mutation)
}

// touch reports a touch of a live key, whose row is r.
func (c *Context) touch(op event.Op, key []byte, r *row, elements ...event.Element) {
	if tx, ok := c.Tx.(Toucher); ok {
		m := c.mutation(op, key, r, event.Version{})
		m.Type, m.Count, m.Elements = r.Type, r.Count, elements
		tx.Touch(m)
	}
}

// emitFields is emitChange for a command that has written fields of a hash. Without a change, it reports a touch.
// when is the expiry that the command gives them, or 0.
func (c *Context) emitFields(m *event.Mutation, r *row, when int64) {
	if len(m.Elements) == 0 && r.live {
		c.touch(m.Op, m.Key, r, event.Element{Score: float64(when)})
		return
	}
	c.emitChange(m)
}
