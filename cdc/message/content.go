package message

import (
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// StateContent makes the content that a changefeed's record of state has for a key, for a program that checks a sink.
// It is for one goroutine.
type StateContent struct {
	matcher *Matcher
	masks   *masks
	flat    bool
	rows    event.Fold
}

// NewStateContent returns that of a changefeed in a cluster.
func NewStateContent(spec *changefeed.Spec, cluster string) (*StateContent, error) {
	matcher, err := Compile(spec.Filter, cluster)
	if err != nil {
		return nil, err
	}
	masks, err := compileMasks(spec)
	return &StateContent{matcher: matcher, masks: masks, flat: spec.Schemas}, err
}

// Add takes the next row of a key in a snapshot.
func (c *StateContent) Add(row *event.Mutation, names event.Names) {
	if c.matcher.Match(row, names) && !c.masks.drops(row.Key) {
		c.rows.Apply(c.masks.hide(row))
	}
}

// Take returns the key's content as event.Fold.AppendState writes it, or nil if the changefeed leaves the key out. It
// forgets the rows.
func (c *StateContent) Take(key []byte) []byte {
	defer c.rows.Begin()
	content, _ := c.rows.AppendState(nil, key, c.flat)
	return content
}
