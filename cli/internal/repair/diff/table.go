package diff

import (
	"bytes"
	"context"
	"math"
	"time"

	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cluster/store"
)

// TableRange returns the range of the keys of a table.
func TableRange(table string) (from, to []byte) { return []byte(table + ":"), []byte(table + ";") }

// HasTable reports whether clients see a key of a table. It reads up to the first range that has one.
func HasTable(ctx context.Context, side contents.Side, table string) (bool, error) {
	from, end := TableRange(table)
	scope := contents.Scope{To: from, Content: true, Watermark: math.MaxInt64, Wall: time.Now().UnixMilli()}
	count := rangeOf(side.Partitions())
	next, err := side.Ahead(ctx, from, perBucket)
	for err == nil && !bytes.Equal(scope.To, end) {
		scope.From, scope.To = scope.To, lower(next, end)
		var sums []store.Sum
		if sums, next, err = side.Digests(ctx, scope, 1, count); err == nil && sums[0] != (store.Sum{}) {
			return true, nil
		}
	}
	return false, err
}
