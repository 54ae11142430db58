package rocks

// #include "shim.h"
import "C"

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cluster/engine"
)

var _ engine.Compacter = (*Engine)(nil)

// Pieces implements engine.Compacter. Pieces end where table files end, so that few files are
// rewritten twice.
func (e *Engine) Pieces(r engine.Range, size uint64) ([]engine.Piece, error) {
	if err := e.enter(); err != nil {
		return nil, err
	}
	defer e.leave()
	files := e.db.GetLiveFilesMetaData()
	slices.SortFunc(files, func(a, b grocksdb.LiveFileMetadata) int {
		return bytes.Compare(a.LargestKey, b.LargestKey)
	})
	var cuts []grocksdb.Range
	lower, sum := r.Lower, uint64(0)
	for _, f := range files {
		end := append(f.LargestKey, 0)
		if bytes.Compare(end, lower) <= 0 || bytes.Compare(end, r.Upper) >= 0 {
			continue
		}
		if sum += uint64(f.Size); sum >= size {
			cuts = append(cuts, grocksdb.Range{Start: lower, Limit: end})
			lower, sum = end, 0
		}
	}
	cuts = append(cuts, grocksdb.Range{Start: lower, Limit: r.Upper})
	sizes, err := e.db.GetApproximateSizes(cuts)
	if err != nil {
		return nil, e.failure("measure", err)
	}
	pieces := make([]engine.Piece, len(cuts))
	for i, cut := range cuts {
		pieces[i] = engine.Piece{Range: engine.Range{Lower: cut.Start, Upper: cut.Limit}, Bytes: sizes[i]}
	}
	return pieces, nil
}

// Compact implements engine.Compacter.
func (e *Engine) Compact(ctx context.Context, r engine.Range) error {
	if err := e.enter(); err != nil {
		return err
	}
	defer e.leave()
	if err := cmp.Or(e.handOver(), e.bulk.flush()); err != nil {
		return err
	}
	options := grocksdb.NewCompactRangeOptions()
	defer options.Destroy()
	options.SetExclusiveManualCompaction(false) // the database's own compactions keep writes going
	options.SetAllowWriteStall(true)            // or its flush waits for them, and ctx can't end that
	// A file may have reached the last level with its deletions, by a move or under a snapshot.
	options.SetBottommostLevelCompaction(grocksdb.KForceOptimized)

	e.dropper.placing.RLock()
	defer e.dropper.placing.RUnlock()
	disabled := make(chan struct{})
	keep := context.AfterFunc(ctx, func() {
		e.db.DisableManualCompaction()
		close(disabled)
	})
	e.db.CompactRangeOpt(grocksdb.Range{Start: r.Lower, Limit: r.Upper}, options)
	if !keep() {
		<-disabled
		e.db.EnableManualCompaction()
	}
	if cause := fromC(C.zankv_health_error(e.health)); cause != nil { // the call itself reports nothing
		return e.fail("compact", cause)
	}
	return ctx.Err()
}
