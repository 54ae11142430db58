package replay

import (
	"context"

	"github.com/zankv/zankv/cdc/base/wait"
)

// throttle waits until both the changefeed's limit and the sink's allow n more bytes.
func (w *Writer) throttle(ctx context.Context, n int) error {
	d := max(w.limit.Delay(int64(n)), w.sink.limit.Delay(int64(n)))
	if d == 0 {
		return nil
	}
	w.meter.WaitQuota.Add(int64(d))
	w.limited.Add(1)
	defer w.limited.Add(-1)
	if wait.For(ctx, d) != nil {
		return ctx.Err()
	}
	return nil
}
