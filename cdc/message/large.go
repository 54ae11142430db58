package message

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// oversized is the length of a line that must not be split, but doesn't fit into a message.
type oversized uint64

func (n oversized) Error() string { return fmt.Sprintf("a line of %d bytes", uint64(n)) }

// appendMutation appends the line of a change or of a snapshot's row, with chain in it. If the line
// is too large for a message, the changefeed's definition says what becomes of it.
func (w *Writer) appendMutation(ctx context.Context, m *Message, key []byte, mutation *event.Mutation, chain *event.Chain, p *eventProgress, names event.Names, encode func([]byte) []byte) error {
	// A range names no key that could be read instead. A tombstone can only follow a line that is
	// complete, or a writer that resumes would leave the tombstone out.
	p.undivided = w.large != changefeed.Split && mutation.Op != event.OpRange && !(w.tombstones && m.Kind == Change && mutation.RemovesKey())
	err := w.out.appendLine(ctx, m, key, mutation.Op == event.OpRange, w.estimate(mutation), p, encode)
	p.undivided = false
	size, ok := err.(oversized)
	if !ok {
		return err
	}
	if w.large == changefeed.Fail {
		return tooLarge(mutation.Key, uint64(size), w.out.maxBytes, m.Position)
	}
	w.target.Meter.TooLarge.Add(1)
	line := event.Line{Seq: m.Seq, Of: m.Of, Time: m.Time, Mutation: *mutation, Check: event.DigestOf(mutation, names, &w.scratch),
		Large: event.Large{Bytes: uint64(size), Read: w.large == changefeed.Reference},
		Stamp: event.Stamp{Cluster: w.target.Cluster, Namespace: w.target.Spec.Namespace, Partition: w.target.Partition, History: m.History,
			Position: m.Position, Prev: m.Prev, Chain: *chain}}
	return w.out.appendLine(ctx, m, key, false, int64(w.fixed+20*len(mutation.Key)), p,
		func(dst []byte) []byte { return event.AppendLine(dst, &line, names) })
}

// tooLarge returns the error that stops a changefeed at a large value.
func tooLarge(key []byte, size uint64, limit int, at event.Position) error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeMessageTooLarge, Final: true,
		What: fmt.Sprintf("key %.80q at %s takes at least %d bytes, and a message of the sink at most %d",
			key, at, size, limit),
		Action: "raise the sink's limit (for Kafka the topic's max.message.bytes) and resume; or create the changefeed with --large " +
			string(changefeed.SkipValue) + " or " + string(changefeed.Reference)}
}
