package admin

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/worker"
)

// measureWithin bounds the time that one request spends on asking for the ends of logs.
const measureWithin = 2 * time.Second

// measured returns f with the present lag of each partition that no worker measures. Its saved figures stand
// still while the log grows. A partition whose log doesn't answer in time keeps them.
func (s *Server) measured(ctx context.Context, f *changefeed.Feed) *changefeed.Feed {
	partitions, _ := s.opts.Partitions(f.Spec.Namespace)
	if f.Spec.Inbound() { // its positions are those of another cluster
		return s.aged(f)
	}
	var mu sync.Mutex
	shown, now := *f, s.now()
	shown.Progress = maps.Clone(f.Progress)
	eachPartition(partitions, func(n uint32) {
		p, begun := f.Progress[n]
		if !begun || !unmeasured(f, n, now) {
			return
		}
		head, err := s.opts.Source.Head(ctx, f.Spec.Namespace, n)
		if err != nil || head.Last.Index <= p.Position.Index {
			return
		}
		lag := &p.Figures
		lag.LagEntries, lag.ETASeconds = head.Last.Index-p.Position.Index, -1
		lag.LagBytes = uint64(float64(lag.LagEntries) * head.BytesPerEntry)
		if p.Time != 0 {
			lag.LagSeconds = max(now.Sub(time.Unix(0, p.Time)).Seconds(), 0)
		}
		// In a quiet partition, the next change may be much younger than the checkpoint.
		if age, ok := head.Lag(p.Position); ok && (p.Time == 0 || age.Seconds() < lag.LagSeconds) {
			lag.LagSeconds = age.Seconds()
		}
		mu.Lock()
		defer mu.Unlock()
		shown.Progress[n] = p
	})
	return &shown
}

// aged is measured without a log to ask. The lag is then at most the age of the checkpoint.
func (s *Server) aged(f *changefeed.Feed) *changefeed.Feed {
	shown, now := *f, s.now()
	shown.Progress = maps.Clone(f.Progress)
	for n, p := range f.Progress {
		if p.Time != 0 && unmeasured(f, n, now) {
			p.Figures.LagSeconds = max(now.Sub(time.Unix(0, p.Time)).Seconds(), p.Figures.LagSeconds)
			shown.Progress[n] = p
		}
	}
	return &shown
}

// unmeasured reports whether a partition has changes to deliver in the future, and no worker that reports.
func unmeasured(f *changefeed.Feed, n uint32, now time.Time) bool {
	state, trouble := worker.Standing(f, n, now)
	return state == changefeed.Paused || state == changefeed.Failed ||
		trouble != nil && trouble.Stage == changefeed.StageOwner
}
