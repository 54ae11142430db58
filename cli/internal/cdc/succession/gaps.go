package succession

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
)

// KeepGaps adds the open gaps of the changefeed's partitions to the definition that moves. Otherwise Retire would
// remove their only record.
func (m *Move) KeepGaps(ctx context.Context, from *admin.Client) error {
	family, err := m.family(ctx, from)
	for _, gap := range partitionGaps(family) {
		m.Spec.AddMissed(fmt.Sprintf("in %s, %s", m.From, gap), time.Now().UnixNano())
	}
	return err
}

// Gaps describes the open gaps of a successor that has started. complete is false if a partition has yet to find out
// whether it has one.
func (m *Move) Gaps(ctx context.Context, to *admin.Client) (gaps []string, complete bool, err error) {
	family, err := m.family(ctx, to)
	for began := time.Now(); err == nil && awaitsSnapshot(family) && time.Since(began) < startWithin; {
		if err = wait.For(ctx, firstRun); err == nil {
			family, err = m.family(ctx, to)
		}
	}
	for _, s := range family {
		for _, missed := range s.Spec.OpenMissed() {
			gaps = append(gaps, missed.What)
		}
	}
	return append(gaps, partitionGaps(family)...), !awaitsSnapshot(family), err
}

// awaitsSnapshot reports whether a partition has yet to begin the snapshot that its user has asked for. Only that
// snapshot's position tells whether it takes the place of changes.
func awaitsSnapshot(family []admin.Status) bool {
	for _, s := range family {
		if s.Spec.Paused || s.Spec.Seamless() || s.Spec.ContinuesFromLog() || s.Spec.SnapshotEndsGap() {
			continue
		}
		for n := range s.Partitions {
			p := s.Progress[n]
			if p.Gap == nil && p.Figures.Messages == 0 && p.Position.IsZero() && p.State != changefeed.Failed {
				return true
			}
		}
	}
	return false
}

// partitionGaps describes the open gaps that workers have recorded, except those that end by themselves.
func partitionGaps(family []admin.Status) (gaps []string) {
	for _, s := range family {
		for n := range s.Partitions {
			if g := s.Spec.OpenGap(new(s.Progress[n])); g != nil && !s.Spec.SnapshotEndsGap() {
				gaps = append(gaps, fmt.Sprintf("%s-%d: %s", s.Spec.Namespace, n, g.Trouble(&s.Spec).Reason))
			}
		}
	}
	return gaps
}
