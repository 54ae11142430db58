package succession

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
)

// startWithin is how long a successor may take to open its topic. A worker reports a lasting failure after 10 s.
const startWithin = 20 * time.Second

// AwaitStart waits until each partition of the successor and of its children has opened the topic. Otherwise it
// returns the reason. A successor that is paused or gone has nothing to wait for.
func (m *Move) AwaitStart(ctx context.Context, to *admin.Client) (why string, err error) {
	for began := time.Now(); ; {
		family, err := m.family(ctx, to)
		if err != nil {
			return "", err
		}
		why, final := unstarted(family)
		if why == "" || final || time.Since(began) > startWithin {
			return why, nil
		}
		if err := wait.For(ctx, firstRun); err != nil {
			return why, err
		}
	}
}

func unstarted(family []admin.Status) (why string, final bool) {
	for _, s := range family {
		for n := range s.Partitions {
			p := s.Progress[n]
			opened := p.Store != "" || p.Figures.Messages > 0 || !p.Position.IsZero() && p.Began == ""
			if final = p.State == changefeed.Failed; s.Spec.Paused || opened && !final {
				continue
			}
			why = fmt.Sprintf("partition %d of changefeed %s hasn't started", n, s.Spec.ID)
			if p.Trouble != nil {
				why += ": " + p.Trouble.Reason
			}
			return why, final
		}
	}
	return "", false
}
