package s3

import (
	"context"
	"net/http"
	"sync"
)

// mostStalls is how often one request may end in silence before its operation fails.
const mostStalls = 4

// stalls counts the silent attempts of an operation's requests. The library's number of attempts suits
// failures that come at once. With a silent server, they would take hours.
type stalls struct {
	giveUp context.CancelCauseFunc
	mu     struct {
		sync.Mutex
		byURL map[string]int
	}
}

type stallsKey struct{}

// limitStalls returns the context for an operation. It ends with the cause errSilent after mostStalls.
func limitStalls(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	s := &stalls{giveUp: cancel}
	s.mu.byURL = map[string]int{}
	return context.WithValue(ctx, stallsKey{}, s), func() { cancel(nil) }
}

func noteStall(r *http.Request) {
	s, ok := r.Context().Value(stallsKey{}).(*stalls)
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	url := r.URL.String()
	if s.mu.byURL[url]++; s.mu.byURL[url] == mostStalls {
		s.giveUp(errSilent)
	}
}
