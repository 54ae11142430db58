package succession

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/event"
)

// Unready returns why the changefeed can't be drained, or "".
func (m *Move) Unready(ctx context.Context, from *admin.Client) (string, error) {
	family, err := m.family(ctx, from)
	for _, s := range family {
		if s.State == changefeed.Paused || s.State == changefeed.Failed {
			return fmt.Sprintf("changefeed %s of %s is %s", s.Spec.ID, m.From, s.State), nil
		}
	}
	return "", err
}

// family returns the changefeed and its children.
func (m *Move) family(ctx context.Context, from *admin.Client) (family []admin.Status, err error) {
	all, err := from.List(ctx, "")
	for _, s := range all {
		if s.Spec.ID == m.Spec.ID || s.Spec.Parent == m.Spec.ID {
			family = append(family, s)
		}
	}
	return family, err
}

// The first and the longest time for which a changefeed that is behind runs before the next look.
const (
	firstRun   = 100 * time.Millisecond
	longestRun = 2 * time.Second
)

// Drain pauses the changefeed when its sink has the events up to ends, which are by namespace and partition.
// Only a pause saves the checkpoints at once, so it pauses, looks, and resumes while some are behind.
func (m *Move) Drain(ctx context.Context, from *admin.Client, ends map[string][]event.Position) error {
	m.Drained = false
	if m.Spec.Paused {
		return nil
	}
	for run := firstRun; ; run = min(2*run, longestRun) {
		if _, err := from.Pause(ctx, m.Spec.ID); err != nil {
			return err
		}
		family, err := m.family(ctx, from)
		if err != nil {
			return err
		}
		lag := behind(family, ends)
		if m.Drained = lag == ""; m.Drained {
			return nil
		}
		if err = m.Resume(ctx, from); err == nil {
			err = wait.For(ctx, run)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", lag, err)
		}
	}
}

// behind describes a partition whose checkpoint is before its end; "" if there is none.
func behind(family []admin.Status, ends map[string][]event.Position) string {
	for _, s := range family {
		for n, end := range ends[s.Spec.Namespace] {
			if p := s.Progress[uint32(n)]; p.InSnapshot || p.Position.Compare(end) < 0 {
				return fmt.Sprintf("partition %d of changefeed %s is at %s, and its last change at %s",
					n, s.Spec.ID, p.Position, end)
			}
		}
	}
	return ""
}

// Resume undoes Drain.
func (m *Move) Resume(ctx context.Context, from *admin.Client) error {
	if m.Drained = false; m.Spec.Paused {
		return nil
	}
	if _, err := from.Resume(ctx, m.Spec.ID); !isMissing(err) {
		return err
	}
	return nil
}
