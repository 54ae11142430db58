package libraries

import (
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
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

// Refusal returns the reason why the target refuses a definition. It wraps ErrNoIndexes.
func (f IndexFormat) Refusal() error {
	if f == 0 {
		return fmt.Errorf("%w: they need database 0, nodes of this release, "+
			"and placedriver ctl upgrade formats in the target", ErrNoIndexes)
	}
	return fmt.Errorf("%w with INDEXMISSING or INDEXEMPTY: they need nodes of this release, "+
		"and placedriver ctl upgrade formats in the target", ErrNoIndexes)
}
