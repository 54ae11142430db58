package libraries

import (
	"context"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/store/index"
)

// ErrNoIndexes is wrapped if the source has indexes that the target doesn't accept. Its other indexes and
// its libraries of functions have been carried.
var ErrNoIndexes = errors.New("the target takes no indexes")

// IndexFormat is the event format up to which a target accepts definitions of indexes. With 0 it accepts none.
type IndexFormat uint32

func indexFormatOf(resp *replaypb.ReadLibrariesResponse) IndexFormat {
	if !resp.GetTakesIndexes() {
		return 0
	}
	return IndexFormat(max(resp.GetIndexFormat(), event.IndexFormat)) // an earlier release names no format
}

// Takes reports whether the target accepts a definition. An empty code is a deletion.
func (f IndexFormat) Takes(code []byte) bool { return f >= IndexFormat(index.FormatOf(code)) }

// Refusal returns the reason why Takes is false. It wraps ErrNoIndexes.
func (f IndexFormat) Refusal() error {
	if f == 0 {
		return fmt.Errorf("%w: they need database 0, nodes of this release, and placedriver ctl upgrade formats",
			ErrNoIndexes)
	}
	return fmt.Errorf("%w with INDEXMISSING or INDEXEMPTY: they need nodes of this release, "+
		"and placedriver ctl upgrade formats", ErrNoIndexes)
}

// Takes reports whether all partitions accept the latest version that from has of a library or an index.
func (s *State) Takes(ctx context.Context, from *State, name string) (bool, error) {
	switch {
	case !library.IsIndex(name), s.IndexFormat >= event.IndexOptionsFormat:
		return true, nil
	case s.IndexFormat == 0:
		return false, nil
	}
	l, _, err := from.Library(ctx, name) // if it has changed meanwhile, its present code decides
	return s.IndexFormat.Takes(l.Code), err
}
