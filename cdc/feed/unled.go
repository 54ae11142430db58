package feed

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// A replica that is cut off gets no events, and a slow one gets them late. Only that replica knows so. A reader
// therefore asks each replica to refuse in these cases, and returns to those that have refused when no other serves.

// ledOnlyKey is the metadata of such a call. Release 1.3.0 ignores it.
const ledOnlyKey = "zankv-led-only"

var errUnled = status.Error(codes.Unavailable, "feed: this replica is slow, or hears from no leader")

// checkLed returns errUnled if the caller wants a quick replica with a leader, and this is none.
func checkLed(ctx context.Context, src Source) error {
	if len(metadata.ValueFromIncomingContext(ctx, ledOnlyKey)) > 0 && (!led(src) || slow(src)) {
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

// postpone moves the current replica to the end of the round. If one has served in this round, the rest of it
// may be empty, so a new one begins.
func (s *search) postpone() {
	if s.served {
		s.queue = nil
		return
	}
	s.unled, s.queue = append(s.unled, s.current), append(s.queue, s.current)
}
