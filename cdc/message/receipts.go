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
	if _, receipt := w.sender.acknowledged(); !receipt.IsZero() {
		return receipt.String()
	}
	return ""
}

// checkReceipt tells a loss from the usual lag of state records outside Kafka, and corrects r.Lags. Their receipt is
// the position that the last line names as complete. It returns the sink's present one.
func checkReceipt(r *changefeed.Resume, stored string) event.Position {
	if !r.Lags {
		return event.Position{}
	}
	if receipt, err := event.ParsePosition(stored); err == nil {
		r.Lags = r.After.Compare(receipt) >= 0
	}
	return r.After
}
