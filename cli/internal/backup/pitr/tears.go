package pitr

import (
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
)

// tear is a span of time in which a full sync leaves an archive without consistent moments.
type tear struct {
	Syncing
	first event.Stamp // of the event that opened it
	// until is zero if neither the archive nor a backup shows the sync's end.
	until time.Time
}

// tears collects those of all partitions and databases.
type tears []tear

// add notes the next event of a partition, whose present tear is t.
func (all *tears) add(t *tear, item *changefeed.Item) {
	open := t.Open()
	if t.Add(item); !open {
		t.first = *item.Stamp
	} else if !t.Open() {
		t.until = time.Unix(0, item.Event.Time)
		*all, *t = append(*all, *t), tear{}
	}
}

// leave ends the reading of a partition, or goes on from a later backup.
func (all *tears) leave(t *tear) {
	if t.Open() {
		*all, *t = append(*all, *t), tear{}
	}
}

// endAt ends the tears that began before a backup, because backup doesn't succeed during a sync.
func (all tears) endAt(m *backupfmt.Manifest) {
	for i, t := range all {
		later := func(c backupfmt.Cut) bool {
			return c.Partition == t.first.Partition && c.Position.Compare(t.first.Position) >= 0
		}
		if t.until.IsZero() && slices.ContainsFunc(m.Cuts, later) {
			all[i].until = begin(m)
		}
	}
}

// cut returns the full seconds of some ranges that lie outside of the tears.
func (all tears) cut(ranges []Moments) []Moments {
	for _, t := range all {
		var rest []Moments
		began := time.Unix(0, t.Began)
		for _, m := range ranges {
			if began.After(m.To) && began.After(m.From) || !t.until.IsZero() && !t.until.After(m.From) {
				rest = append(rest, m)
				continue
			}
			before, after := m, m
			if before.To = began.Add(-1).Truncate(time.Second); !before.To.Before(m.From) {
				rest = append(rest, before)
			}
			if after.From = nextSecond(t.until); !t.until.IsZero() && !after.From.After(m.To) {
				rest = append(rest, after)
			}
		}
		ranges = rest
	}
	return ranges
}

// problem returns an error if the latest moments may be inconsistent.
func (all tears) problem() error {
	for _, t := range all {
		if t.until.IsZero() {
			return failure.New(failure.Error, "take a backup when the sync has ended",
				"%s, and the archive doesn't show its end, so later moments may be inconsistent", &t.Syncing)
		}
	}
	return nil
}
