package loss

import (
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// replayed reports whether a key is as Replay leaves it: its last write was of the whole key, and it has the effects
// of all missing writes. proven is false if any other content would fit too, as after a pop.
func replayed(key []byte, is *contents.State, now *apply.Content, writes []*Write) (fits, proven bool) {
	if is.Floor != is.Version && !is.Type.OneValue() {
		return false, false
	}
	var v rdb.Value
	var has apply.Content
	last := &writes[len(writes)-1].Line.Mutation
	if now.Dump != nil {
		var err error
		if v, err = rdb.Decode(now.Dump, apply.MaxPayload); err != nil {
			return false, false
		}
		if v.Type == event.TypeStream { // Replay sends only one that its missing writes have created
			sent, err := after(key, &apply.Content{}, writes)
			return err == nil && sent.Equal(now), true
		}
		var fold event.Fold
		fold.Apply(row(key, &v, now.ExpireAt, last.Type))
		if has.Dump, err = apply.Dump(&fold, key); err != nil {
			return false, false
		}
		has.ExpireAt = now.ExpireAt
	}
	if _, partial := decisive(writes); partial && last.Type == event.TypeList {
		fits, proven = hasEnds(v.Items, writes)
		return fits && (now.Dump == nil || v.Type == event.TypeList && now.ExpireAt == last.ExpireAt), proven
	}
	again, err := after(key, now, writes) // only a list's writes have another effect the second time
	return err == nil && again.Equal(&has), true
}

// hasEnds reports whether a list ends on both sides with the items that some writes have left there. Its content
// before them is unknown. compared says that there was such an item to look for.
func hasEnds(items []rdb.Item, writes []*Write) (fits, compared bool) {
	var head, tail [][]byte // the outermost item comes last
	grown := 0
	for _, w := range writes {
		m := &w.Line.Mutation
		end := &tail
		if m.Op == event.OpLPush || m.Op == event.OpLPop {
			end = &head
		}
		switch n := len(m.Elements); m.Op {
		case event.OpLPush, event.OpRPush:
			for i := range m.Elements {
				*end = append(*end, m.Elements[i].Value)
			}
			grown += n
		case event.OpLPop, event.OpRPop:
			*end, grown = (*end)[:max(len(*end)-n, 0)], grown-n
		case event.OpLRem:
			head, tail, grown = nil, nil, grown-n
		case event.OpLSet, event.OpLInsert:
			head, tail = nil, nil
		}
	}
	for i := range items {
		if i < len(head) && !slices.Equal(items[i].Name, head[len(head)-1-i]) ||
			i < len(tail) && !slices.Equal(items[len(items)-1-i].Name, tail[len(tail)-1-i]) {
			return false, true
		}
	}
	return len(items) >= grown, len(items) > 0 && len(head)+len(tail) > 0
}
