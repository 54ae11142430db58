package apply

import (
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// Dump returns the very bytes that DUMP gives for a key which a fold has.
func Dump(fold *event.Fold, key []byte) ([]byte, error) {
	meta, _ := fold.Get(key)
	switch meta.Type {
	case event.TypeString, event.TypeJSON:
		w := rdb.Begin(nil, meta.Type, 0)
		w.Value(meta.Type, meta.Value)
		return w.End(), nil
	case event.TypeBitmap:
		w := rdb.Begin(nil, event.TypeString, 0)
		w.String(pitr.Bitmap(fold, key, meta.Count))
		return w.End(), nil
	}
	all := slices.Collect(fold.Elements(key))
	if meta.Type == event.TypeStream {
		return dumpStream(meta.Value, all)
	}
	w := rdb.Begin(nil, meta.Type, uint64(len(all)))
	if meta.Type == event.TypeHash && slices.ContainsFunc(all, func(e event.Folded) bool { return e.Score != 0 }) {
		w = rdb.BeginFields(nil, uint64(len(all)))
	}
	for _, e := range all {
		if meta.Type == event.TypeList {
			w.String(e.Value)
		} else {
			w.Item(meta.Type, e.Sub, e.Value, e.Score)
		}
	}
	return w.End(), nil
}

func dumpStream(state []byte, rows []event.Folded) ([]byte, error) {
	w, stream, err := rdb.BeginStream(nil, state)
	if err != nil {
		return nil, err
	}
	for _, e := range rows {
		if err := stream.Row(e.Sub, e.Value); err != nil {
			return nil, err
		}
	}
	err = stream.End()
	return w.End(), err
}
