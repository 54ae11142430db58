package worker

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

const (
	// VerifyWithin is how long a request for figures should wait for VerifyLags.
	VerifyWithin = 3 * time.Second
	// verifyAtOnce bounds its parallel calls. The source may be far away.
	verifyAtOnce = 256
)

// LastEvent returns the position of a partition's last event, as of a moment during the call.
type LastEvent func(ctx context.Context, namespace string, partition uint32) (event.Position, event.History, error)

// VerifyLags leaves a lag of 0 only where the sink has every event from before the call. A worker's own figure is
// up to ten seconds old. A lag that can't be measured becomes 1 entry.
func VerifyLags(ctx context.Context, all []*Running, lastEvent LastEvent) {
	var group errgroup.Group
	group.SetLimit(verifyAtOnce)
	for _, r := range all {
		p := &r.Progress
		if p.Figures.LagEntries > 0 {
			continue
		}
		group.Go(func() error {
			last, history, err := lastEvent(ctx, r.Namespace, r.Partition)
			if err != nil || history.Differs(p.History) || !vouches(p) || p.Position.Compare(last) < 0 {
				p.Figures.LagEntries = max(last.Index-min(last.Index, p.Position.Index), 1)
				p.Figures.ETASeconds = -1
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no errors
}

// vouches reports whether a checkpoint tells what the sink has.
func vouches(p *changefeed.Progress) bool {
	if p.Trouble != nil {
		switch p.Trouble.Code {
		case changefeed.CodeHistory, changefeed.CodeNeedsSync, changefeed.CodeTargetGap:
			return false
		}
	}
	return !p.InSnapshot && !p.Forced
}
