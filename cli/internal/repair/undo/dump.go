package undo

import (
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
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
	fold := &c.body.fold
	meta, _ := fold.Get(nil)
	if c.kind == event.TypeStream {
		return dumpStream(meta.Value, fold)
	}
	w := rdb.Begin(nil, c.kind, max(meta.Count, 1))
	switch meta.Type {
	case event.TypeList:
		for e := range fold.Elements(nil) {
			w.String(e.Value)
		}
	case event.TypeBitmap:
		w.String(pitr.Bitmap(fold, nil, meta.Count))
	default:
		w.Value(c.kind, meta.Value)
	}
	return w.End(), fold.Err()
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

func dumpStream(state []byte, fold *event.Fold) ([]byte, error) {
	w, stream, err := rdb.BeginStream(nil, state)
	if err != nil {
		return nil, err
	}
	for e := range fold.Elements(nil) {
		if err := stream.Row(e.Sub, e.Value); err != nil {
			return nil, err
		}
	}
	err = stream.End()
	return w.End(), err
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
