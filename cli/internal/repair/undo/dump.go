package undo

import (
	"cmp"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// dump returns the very bytes that DUMP gives for a known value, or nil if the key is absent. apply compares them.
func (c *content) dump() ([]byte, error) {
	switch {
	case !c.exists():
		return nil, nil
	case divided(c.kind):
		return c.dumpElements(), nil
	case c.body.dump != nil:
		return c.body.dump, nil
	}
	dump, err := apply.Dump(&c.body.fold, nil)
	return dump, cmp.Or(err, c.body.fold.Err())
}

func (c *content) dumpElements() []byte {
	names := slices.Sorted(maps.Keys(c.elements))
	w := rdb.Begin(nil, c.kind, uint64(len(names)))
	if c.kind == event.TypeHash && slices.ContainsFunc(names, func(n string) bool { return c.elements[n].score != 0 }) {
		w = rdb.BeginFields(nil, uint64(len(names)))
	}
	for _, name := range names {
		w.Item(c.kind, []byte(name), []byte(c.elements[name].value), c.elements[name].score)
	}
	return w.End()
}

// contentOf decodes a key that was read from the cluster.
func contentOf(read *apply.Content) (*content, error) {
	if read.Dump == nil {
		return &content{}, nil
	}
	v, err := rdb.Decode(read.Dump, apply.MaxPayload)
	c := &content{kind: v.Type, expireAt: read.ExpireAt}
	if !divided(v.Type) {
		c.body = &body{dump: read.Dump}
		return c, err
	}
	for _, item := range v.Items {
		c.set(string(item.Name), element{exists: true, value: string(item.Value), score: item.Score})
	}
	return c, err
}
