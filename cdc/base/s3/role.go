package s3

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/zankv/zankv/cdc/base/wait"
)

// renewRefusedAfter keeps a missing permission from causing a login for each request.
const renewRefusedAfter = 10 * time.Second

// role keeps the temporary keys of an IAM role for all buckets of the process. The first request in the second half
// of their life begins the next login. Requests wait for a login only if there are no valid keys.
type role struct {
	endpoint *roleEndpoint // for the running attempt
	mu       struct {
		sync.Mutex
		keys    credentials.Value
		expiry  time.Time
		due     time.Time // of the next attempt
		backoff wait.Backoff
		running *loginAttempt
	}
}

// loginAttempt has its result when done is closed.
type loginAttempt struct {
	done chan struct{}
	keys credentials.Value
	err  *loginError
}

func newRole(endpoint *roleEndpoint) *role {
	r := &role{endpoint: endpoint}
	r.mu.backoff = wait.Backoff{First: pause, Longest: 5 * time.Second, Jitter: true}
	return r
}

func (r *role) keys(ctx context.Context, patience time.Duration) (credentials.Value, error) {
	began := time.Now()
	for attempts := 1; ; attempts++ {
		keys, a := r.keysOrAttempt()
		if a == nil {
			return keys, nil
		}
		select {
		case <-ctx.Done():
			return keys, ctx.Err()
		case <-a.done:
		}
		if a.err == nil {
			return a.keys, nil
		}
		exhausted := attempts >= firstAttempts && (a.err.kind == loginAbsent || time.Since(began) >= patience)
		if exhausted || a.err.kind == loginRefused {
			return keys, a.err
		}
	}
}

// keysOrAttempt returns valid keys, or else the attempt to wait for.
func (r *role) keysOrAttempt() (credentials.Value, *loginAttempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	valid, delay := time.Now().Before(r.mu.expiry), time.Until(r.mu.due)
	if r.mu.running == nil && (!valid || delay <= 0) {
		a := &loginAttempt{done: make(chan struct{})}
		r.mu.running = a
		// The attempt serves all callers, so none of their contexts ends it. Its requests have time limits.
		wait.Then(delay, func() { r.logIn(a) })
	}
	if valid {
		return r.mu.keys, nil
	}
	return credentials.Value{}, r.mu.running
}

func (r *role) logIn(a *loginAttempt) {
	defer close(a.done)
	a.keys, a.err = r.endpoint.logIn()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.running = nil
	if a.err != nil {
		r.mu.due = time.Now().Add(r.mu.backoff.Next())
		return
	}
	r.mu.backoff.Reset()
	now := time.Now().Round(0) // the monotonic clock stops while a machine is suspended
	// Keys that seem to have expired get a minute: our clock may be wrong, and the server decides.
	life := cmp.Or(max(0, a.keys.Expiration.Sub(now)), time.Minute)
	margin := min(life/10, time.Minute) // for a signed request to arrive
	r.mu.keys, r.mu.due, r.mu.expiry = a.keys, now.Add(life/2), now.Add(life-margin)
}

// noteRefusal brings the renewal forward. The session may have been revoked, or the machine given another role.
func (r *role) noteRefusal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if soon := time.Now().Add(renewRefusedAfter); soon.Before(r.mu.due) {
		r.mu.due = soon
	}
}
