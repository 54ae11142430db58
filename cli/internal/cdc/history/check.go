package history

import (
	"cmp"
	"fmt"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/event"
)

// chainCheck finds lines of an archive that are missing, moved or altered.
type chainCheck struct {
	since     int64 // ns; earlier lines aren't printed, so their damage doesn't count
	hole      error // archive.Reader.Hole
	validator event.Validator
	history   event.History
	damage    error // the first
}

func (c *chainCheck) add(l *event.Line, names event.Names, at archive.Where) {
	if l.Time <= c.since {
		c.hole = nil
	}
	if c.damage != nil {
		return
	}
	if l.Stamp.History.Differs(c.history) {
		c.validator = event.Validator{}
	}
	c.history = cmp.Or(l.Stamp.History, c.history)
	c.validator.AllowReplays = true // a changefeed that was rewound repeats events
	if last, _ := c.validator.Last(); last.IsZero() && l.Kind == event.LineChange && l.Stamp.Prev.IsZero() {
		c.validator.From(event.Position{}, event.Chain{})
	}
	switch err := c.validator.Line(l, names); {
	case err == nil:
	case l.Time < c.since:
		c.validator = event.Validator{}
	default:
		c.damage = fmt.Errorf("%s: %w", at, err)
	}
}

// result returns the first damage among the lines so far, or nil.
func (c *chainCheck) result() error { return cmp.Or(c.hole, c.damage) }
