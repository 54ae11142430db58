package feed

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// A replica that is cut off has an old state, and gets no events. Only that replica knows so. A reader therefore asks
// each replica to refuse if it lacks a leader, and returns to those that have refused when no other serves.

// ledOnlyKey is the metadata of such a call. Release 1.3.0 ignores it.
const ledOnlyKey = "zankv-led-only"

var errUnled = status.Error(codes.Unavailable, "feed: this replica hears from no leader")

// checkLed returns errUnled if the caller wants a replica with a leader, and this one has none.
func checkLed(ctx context.Context, src Source) error {
	if len(metadata.ValueFromIncomingContext(ctx, ledOnlyKey)) > 0 && !led(src) {
		return errUnled
	}
	return nil
}

// callContext returns the context for a stream from a replica.
func (s *search) callContext(address string) context.Context {
	if slices.Contains(s.unled, address) {
		return s.ctx
	}
	return metadata.AppendToOutgoingContext(s.ctx, ledOnlyKey, "1")
}

// postpone moves the current replica to the end of the round.
func (s *search) postpone() {
	s.unled, s.queue = append(s.unled, s.current), append(s.queue, s.current)
}
