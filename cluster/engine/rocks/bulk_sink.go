package rocks

import (
	"context"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/layer"
)

// layerSink gives RocksDB the layers of one bulk load, as table files or through the memtable.
type layerSink struct {
	e    *Engine
	ends familyEnds
	// spare is the number of small layers that may still become files. Each large layer allows one, so the files
	// follow the data's size. Without that, each flush during a restore would write a file that overlaps all others.
	spare int
	// flushed says that the memtable is empty.
	flushed bool
}

// store takes the next sealed layer.
func (s *layerSink) store(ctx context.Context, l layer.Layer) error {
	// The bound suits a large database, whose replica asks for a flush before half a layer is full.
	large := min(s.e.layerBytes(s.e.shared.loads.Load())/2, usualMemtable)
	switch {
	case l.Bytes() >= large:
		s.spare++
	case s.spare > 0:
		s.spare--
	default:
		return s.insert(l)
	}
	if !s.flushed { // a layer in a file would be durable before the older rows in the memtable
		if err := s.e.flushMemtables(); err != nil {
			return err
		}
		s.flushed = true
	}
	return s.e.ingest(ctx, l, s.ends)
}

// insert writes a layer into the memtable. It is one batch, because a part of a layer is no prefix of the batches.
func (s *layerSink) insert(l layer.Layer) error {
	var b engine.Batch
	for c := range l.All() {
		addChange(&b, c)
	}
	if b.Count() == 0 {
		return nil
	}
	s.flushed = false
	return s.e.insert(&b)
}
