package imports

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// shardState is how far a shard is. Any goroutine may call its methods.
type shardState struct {
	received byteCount // of the dump

	mu      sync.Mutex
	now     shardStatus
	changed chan struct{} // closed when the progress changes; nil if nobody waits
}

// shardStatus is a shardState at one moment.
type shardStatus struct {
	progress
	dumpKeys     int64     // 0 until the dump is checked
	oldest       time.Time // when the oldest command that isn't applied has arrived; zero if there is none
	sourceOffset int64
	heard        time.Time // when the master last answered
	replacing    bool      // a dump is arriving
	problem      string    // of the link
	broken       time.Time // since when the link has a problem
	failures     int       // of the link, in a row
	// pinned is an offset from which a cutover needs the spool; 0 if there is none.
	pinned int64
	fence  *fence
}

// byteCount is an io.Writer that counts.
type byteCount struct{ atomic.Int64 }

func (c *byteCount) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

func (s *shardState) get() shardStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

func (s *shardState) update(change func(*shardStatus)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.now)
}

func (s *shardState) waiting(arrived time.Time) {
	s.update(func(now *shardStatus) { now.oldest = arrived })
}

func (s *shardState) applied(p progress) {
	s.update(func(now *shardStatus) {
		now.progress, now.oldest = p, time.Time{}
		if s.changed != nil {
			close(s.changed)
			s.changed = nil
		}
	})
}

// abandon notes that the current copy has no future, because the master with an id has sent another one.
func (s *shardState) abandon(id string) {
	s.update(func(now *shardStatus) { now.dumpKeys, now.sourceOffset = 0, 0 })
	s.applied(progress{Copy: s.get().Copy, ID: id})
}

// setProblem notes a failure of the link, or with "" that it works. It reports whether the text is new.
func (s *shardState) setProblem(text string) (changed bool) {
	s.update(func(now *shardStatus) {
		if now.problem == "" {
			now.broken = time.Now()
		}
		changed, now.problem, now.failures = now.problem != text, text, now.failures+1
		if text == "" {
			now.failures = 0
		}
	})
	return changed
}

// pause returns the time before the next attempt to connect. The first ones are short, because the master's
// backlog may be.
func (s *shardState) pause() time.Duration {
	return wait.Backoff{First: 5 * time.Millisecond, Longest: time.Second}.Pause(s.get().failures)
}

// await returns when the progress is as wanted.
func (s *shardState) await(ctx context.Context, wanted func(progress) bool) (progress, error) {
	for {
		s.mu.Lock()
		if s.changed == nil {
			s.changed = make(chan struct{})
		}
		at, changed := s.now.progress, s.changed
		s.mu.Unlock()
		if wanted(at) {
			return at, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return at, context.Cause(ctx)
		}
	}
}
