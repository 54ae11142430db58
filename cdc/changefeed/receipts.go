package changefeed

// ReceiptWriter is a Writer whose sink can lose records without that showing in Resume.After. Its receipts are saved
// with the checkpoint, and the next writer compares them with the sink.
type ReceiptWriter interface {
	// Receipts describes the last records that the sink has acknowledged, in at most MaxReceiptBytes. It covers the
	// result of every earlier call of Durable. It may be called from any goroutine.
	Receipts() string
}

// MaxReceiptBytes is half of the room that the registry has for a Progress.
const MaxReceiptBytes = 32 << 10
