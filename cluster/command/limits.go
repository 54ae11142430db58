package command

import (
	"cmp"
	"time"

	"github.com/zankv/zankv/cdc/event/limits"
)

// Limits bound the arguments of one command, in bytes and counts. They are part of a node's
// configuration.
type Limits struct {
	// Key is the longest logical key, SubKey the longest field or member, and Value the longest
	// string, field value or list item.
	Key, SubKey, Value int
	// Batch is the largest number of keys, fields, members or items in one command.
	Batch int
	// PFAdd is the largest number of elements in one PFADD.
	PFAdd int
	// ScanCount is the largest COUNT of the scans. A larger COUNT is reduced to it.
	ScanCount int
	// BitOffset is the highest bit offset that can be written.
	BitOffset int64
	// Keys is the largest number of keys that KEYS examines in a partition.
	Keys int
	// Event is the largest size of a change that carries a whole key.
	Event int
	// Script is how long a script may run; 0 means DefaultScriptTime.
	Script time.Duration
}

// DefaultScriptTime ends a script, because its partition evaluates nothing else meanwhile. Redis lets other clients
// end a script after the same time.
const DefaultScriptTime = 5 * time.Second

// ScriptTime returns how long a script may run. l may be nil.
func (l *Limits) ScriptTime() time.Duration {
	if l == nil || l.Script == 0 {
		return DefaultScriptTime
	}
	return l.Script
}

// DefaultLimits are the limits of a node that sets none.
var DefaultLimits = func() (l Limits) {
	l.SetDefaults()
	return l
}()

// MostKeys is the default and the highest value of Limits.Keys.
const MostKeys = 1_000_000_000

// SetDefaults replaces limits of 0 by the most that the size of an event allows. ScanCount refuses
// nothing, so its default is a page of moderate size.
func (l *Limits) SetDefaults() {
	l.Event = cmp.Or(l.Event, limits.DefaultEvent)
	l.Key, l.SubKey = cmp.Or(l.Key, limits.Key), cmp.Or(l.SubKey, limits.SubKey)
	l.Value = cmp.Or(l.Value, min(l.Event/2, limits.Value))
	l.BitOffset = cmp.Or(l.BitOffset, 8*int64(l.Value)-1)
	l.Batch, l.PFAdd = cmp.Or(l.Batch, limits.Elements(l.Event)), cmp.Or(l.PFAdd, limits.Elements(l.Event))
	l.ScanCount, l.Keys = cmp.Or(l.ScanCount, scanPageKeys), cmp.Or(l.Keys, MostKeys)
}

// manyElements returns the number of elements above which a removal looks for a cheaper way than to
// name each of them in one mutation.
func (c *Context) manyElements() int { return min(c.limits().Batch, 5000) }

// limits returns the limits for this evaluation.
func (c *Context) limits() *Limits {
	if c.Limits == nil {
		return &DefaultLimits
	}
	return c.Limits
}

// MaxEvent returns the size of the largest event, for commands that other packages implement.
func (c *Context) MaxEvent() int { return c.limits().Event }

// subKeysFit checks the length of fields or members: args[first], args[first+step] and so on. If
// one is too long, it replies an error and returns false. Call it before the first Emit.
func (c *Context) subKeysFit(first, step int) bool {
	most := c.limits().SubKey
	for i := first; i < len(c.Args); i += step {
		if len(c.Args[i]) > most {
			c.Reply.Error(ErrSubKeySize)
			return false
		}
	}
	return true
}

// BatchError is the error for a command with n keys or elements, which are too many.
func (l *Limits) BatchError(n int) string { return batchError(n, l.Batch, "max_batch") }

// batchFits reports whether a command may have n elements. If not, it replies an error.
func (c *Context) batchFits(n int) bool {
	if n > c.limits().Batch {
		c.Reply.Error(c.limits().BatchError(n))
		return false
	}
	return true
}
