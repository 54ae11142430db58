package message

import (
	"context"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// Auditor notices that a sink has lost state records, where the end of the stream can't show that.
type Auditor interface {
	changefeed.ReceiptWriter
	// Watch runs beside the appends. It returns an error when ctx ends, or when the stream must be opened again.
	Watch(ctx context.Context) error
}

// Receipts implements changefeed.ReceiptWriter.
func (w *Writer) Receipts() string {
	if w.auditor != nil {
		return w.auditor.Receipts()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.receipt.IsZero() {
		return ""
	}
	return w.mu.receipt.String()
}

// watch fails the writer when its auditor finds a problem.
func (w *Writer) watch(ctx context.Context) {
	if err := w.auditor.Watch(ctx); ctx.Err() == nil {
		w.fail(err)
	}
}

// checkReceipt tells a loss from the usual lag of state records outside Kafka. Their receipt is the position that
// the last line names as complete.
func (w *Writer) checkReceipt() {
	if !w.resume.Lags {
		return
	}
	w.mu.receipt = w.resume.After
	if receipt, err := event.ParsePosition(w.target.Receipts); err == nil {
		w.resume.Lags = w.resume.After.Compare(receipt) >= 0
	}
}

// keepReceiptLocked takes the receipt of a durable batch: see checkReceipt.
func (w *Writer) keepReceiptLocked(b *batch) {
	if n := len(b.Messages); n > 0 && b.Messages[n-1].Kind.OfStates() {
		w.mu.receipt = b.Messages[n-1].Prev
	}
}
