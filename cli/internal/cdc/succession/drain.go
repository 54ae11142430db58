package succession

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/event"
)

// Unready returns the changefeed or a child of it that can't be drained, or nil.
func (m *Move) Unready(ctx context.Context, from *admin.Client) (*admin.Status, error) {
	family, err := m.family(ctx, from)
	for _, s := range family {
		if s.State == changefeed.Paused || s.State == changefeed.Failed {
			return &s, nil
		}
	}
	return nil, err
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

// Check returns an error if the switch that moves a changefeed isn't where the caller left it.
type Check func(context.Context) error

// ErrBehind is wrapped by Drain if the sink hasn't got the last changes in time. The changefeed is paused then.
var ErrBehind = errors.New("a changefeed hasn't delivered its last changes")

// Drain pauses the changefeed when its sink has the events up to ends, which are by namespace and partition.
// Only a pause saves the checkpoints at once, so it pauses, looks, and resumes while some are behind.
//
// Another run may commit or abort the switch meanwhile, but it pauses or resumes the changefeed for that. Each
// call here names the definition's generation, so that a late one changes nothing.
func (m *Move) Drain(ctx context.Context, from *admin.Client, ends map[string][]event.Position, within time.Duration,
	current Check,
) error {
	m.Drained = false
	if m.Spec.Paused {
		return nil
	}
	deadline := time.Now().Add(within)
	for run := firstRun; ; run = min(2*run, longestRun) {
		paused, err := m.change(ctx, from, from.PauseIf, current)
		if err != nil {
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
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: %s", ErrBehind, lag)
		}
		if _, err = from.ResumeIf(ctx, m.Spec.ID, paused.Spec.Generation); err == nil || isStale(err) {
			err = wait.For(ctx, run)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", lag, err)
		}
	}
}

// change pauses or resumes the changefeed. It reads the generation before it checks the switch, so the call is
// refused if someone has gone on with both since the check.
func (m *Move) change(ctx context.Context, from *admin.Client,
	call func(context.Context, string, uint64) (admin.Status, error), current Check,
) (admin.Status, error) {
	for {
		s, err := from.Get(ctx, m.Spec.ID)
		if err == nil {
			err = current(ctx)
		}
		if err == nil {
			s, err = call(ctx, m.Spec.ID, s.Spec.Generation)
		}
		if !isStale(err) {
			return s, err
		}
		if err := wait.For(ctx, firstRun/10); err != nil { // the node that answered Get may be behind
			return s, err
		}
	}
}

func isStale(err error) bool {
	e, ok := errors.AsType[*admin.Error](err)
	return ok && e.Code == admin.Stale
}

// behind describes a partition whose checkpoint is before its end; "" if there is none.
func behind(family []admin.Status, ends map[string][]event.Position) string {
	for _, s := range family {
		for n, end := range ends[s.Spec.Namespace] {
			p := s.Progress[uint32(n)]
			if s.Spec.Rework(&p) != nil {
				return fmt.Sprintf("partition %d of changefeed %s hasn't finished an update's backfill", n, s.Spec.ID)
			}
			if p.InSnapshot || p.Position.Compare(end) < 0 {
				return fmt.Sprintf("partition %d of changefeed %s is at %s, and its last change at %s",
					n, s.Spec.ID, p.Position, end)
			}
		}
	}
	return ""
}

// Resume undoes Drain.
func (m *Move) Resume(ctx context.Context, from *admin.Client, current Check) error {
	if m.Drained = false; m.Spec.Paused {
		return nil
	}
	if _, err := m.change(ctx, from, from.ResumeIf, current); !isMissing(err) {
		return err
	}
	return nil
}
