package imports

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/term"
)

// reporter tells the operator and the cluster how far the shards are.
type reporter struct {
	target *target
	shards []*shard
	say    func(string)
	line   atomic.Pointer[string]

	// mu is held during a call to the cluster, so that records arrive in order.
	mu       sync.Mutex
	record   record
	estimate estimate
	followed bool
}

// run reports every second, and removes from the spools what the stored record has passed.
func (r *reporter) run(ctx context.Context) error {
	for wait.For(ctx, time.Second) == nil {
		soon, cancel := context.WithTimeout(ctx, callWithin)
		stored, err := r.store(soon, false)
		late := soon.Err() != nil
		if cancel(); late {
			continue // the senders tell of the partition's trouble
		}
		for i := 0; err == nil && i < len(stored); i++ {
			s, at := r.shards[i], stored[i].progress
			if at.Loaded {
				err = s.spool.Trim(at.Copy, min(at.Offset, cmp.Or(s.state.get().pinned, at.Offset)))
			}
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (r *reporter) report(ctx context.Context) error {
	_, err := r.store(ctx, false)
	return err
}

// store stores the current record, and returns its shards.
func (r *reporter) store(ctx context.Context, finished bool) ([]shardRecord, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, err := r.target.mark(ctx, home, replaypb.ImportClient.Note, r.statusLocked(), finished)
	return r.record.Shards, err
}

// stopped stores why the importer exits.
func (r *reporter) stopped(ctx context.Context, why string) error {
	r.mu.Lock()
	r.record.Stopped, r.record.Problem = true, "it has stopped: "+why
	r.mu.Unlock()
	return r.report(ctx)
}

// statusLocked brings the record and the progress line up to date, and returns the encoded record.
func (r *reporter) statusLocked() []byte {
	rec := &r.record
	rec.Reported, rec.Shards, rec.KeysLeft, rec.LagBytes, rec.LagSeconds = time.Now(), nil, 0, 0, 0
	var copying copyState
	problem := r.target.problem()
	for _, s := range r.shards {
		now := s.state.get()
		_, end := s.spool.State()
		rec.Shards = append(rec.Shards, shardRecord{s.master.Shard(), now.progress, now.fence, now.heard})
		if now.Offset > 0 || now.Loaded {
			rec.LagBytes += max(end, now.sourceOffset, now.Offset) - now.Offset
		}
		if !now.oldest.IsZero() {
			rec.LagSeconds = max(rec.LagSeconds, time.Since(now.oldest).Seconds())
		}
		copying.add(&now, s.state.received.Load())
		problem = cmp.Or(problem, now.problem)
	}
	if !rec.Stopped {
		rec.Problem = problem
	}
	rec.KeysLeft = copying.keys - copying.loaded
	rec.Progress = r.describe(copying)
	line := rec.Progress
	if problem != "" {
		line += fmt.Sprintf("; waiting: %.100s", problem)
	}
	r.line.Store(&line)
	status, _ := json.Marshal(rec) // it has only plain values
	return status
}

// copyState sums up the first copies of all shards.
type copyState struct {
	receiving, loading     bool
	received, keys, loaded int64
}

func (c *copyState) add(s *shardStatus, received int64) {
	c.receiving = c.receiving || s.replacing || !s.Loaded && s.dumpKeys == 0
	c.loading = c.loading || s.replacing || !s.Loaded
	c.received, c.keys, c.loaded = c.received+received, c.keys+max(s.dumpKeys, s.Keys), c.loaded+s.Keys
}

func (r *reporter) describe(c copyState) string {
	rec := &r.record
	if !c.loading && !r.followed && !rec.Stopped {
		r.say(fmt.Sprintf("the first copy of %s is loaded; following %s", term.Count(c.keys, "key"), rec.Source))
	}
	r.followed = !c.loading
	switch {
	case c.receiving:
		return "receiving and checking the dump: " + bytesize.Text(c.received)
	case c.loading:
		return fmt.Sprintf("copying: %d of %s%s; %s of commands wait", c.loaded, term.Count(c.keys, "key"),
			r.estimate.left("keys", rec.KeysLeft, rec.Reported), bytesize.Text(rec.LagBytes))
	}
	text := fmt.Sprintf("following: %s and %s behind", bytesize.Text(rec.LagBytes), term.Seconds(rec.LagSeconds))
	if left := r.estimate.left("bytes", rec.LagBytes, rec.Reported); rec.LagSeconds >= 1 || rec.Problem != "" {
		return text + cmp.Or(left, ", not catching up")
	}
	return text + ", ready for --cutover"
}

// estimate finds the remaining time from the recent decrease of a quantity.
type estimate struct {
	unit    string
	samples []sample
}

type sample struct {
	at   time.Time
	left int64
}

const mostSamples = 30

// left adds a sample, and returns the remaining time as the end of a sentence. It returns "" if there is no
// decrease.
func (e *estimate) left(unit string, left int64, now time.Time) string {
	if e.unit != unit {
		*e = estimate{unit: unit}
	}
	e.samples = append(e.samples[max(len(e.samples)+1-mostSamples, 0):], sample{now, left})
	first := e.samples[0]
	if first.left <= left {
		return ""
	}
	return ", " + term.Seconds(now.Sub(first.at).Seconds()*float64(left)/float64(first.left-left)) + " left"
}
