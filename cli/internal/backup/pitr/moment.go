package pitr

import (
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/perpartition"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

// Moment is a time on the partitions' hybrid clocks, or a position in each partition's log. The zero
// Moment is the end of the archive.
type Moment struct {
	Time      time.Time                 `json:"time,omitzero"`
	Positions map[uint32]event.Position `json:"positions,omitempty"` // by partition
	// Libraries is the time for function libraries and indexes, in ns, if Positions shouldn't decide. Their changes
	// have no positions of their own.
	Libraries int64 `json:"libraries,omitempty,string"`

	histories map[uint32]event.History // of Positions; zero where none was named
}

// ParseMoment reads "latest", a time, or a list of positions such as "0=2-1041,1=2-99".
func ParseMoment(s string, now time.Time) (m Moment, err error) {
	if s == "latest" {
		return m, nil
	}
	if m.Time, err = program.Moment(s, now); !errors.Is(err, program.ErrNoTime) {
		return m, err
	}
	wrong := fmt.Errorf("want a time as 2026-12-18T10:00:00Z, a position for each partition as 0=2-1041,1=2-99, or latest, not %.80q", s)
	m = Moment{Positions: map[uint32]event.Position{}, histories: map[uint32]event.History{}}
	if !perpartition.IsList(s) {
		return Moment{}, wrong
	}
	all, err := perpartition.Parse(program.WholeEvents(s))
	for n, position := range all {
		if m.Positions[n], m.histories[n], err = event.ParsePositionOf(position); err != nil {
			return Moment{}, wrong
		}
	}
	return m, err
}

// Latest reports whether the moment is the end of the archive.
func (m *Moment) Latest() bool { return m.Time.IsZero() && m.Positions == nil }

// Follows reports whether the changes behind a cut lead to the moment.
func (m *Moment) Follows(c *backupfmt.Cut) bool {
	if m.Positions != nil {
		return c.Position.Compare(m.Positions[c.Partition]) <= 0
	}
	return m.Latest() || c.Clock <= m.Time.UnixNano()
}

// check returns an error if a backup can't be brought to the moment.
func (m *Moment) check(base *backupfmt.Manifest) error {
	if m.Positions != nil && len(m.Positions) != len(base.Cuts) {
		return failure.Misuse(fmt.Errorf("the backup has %d partitions: name a position for each, or a time", len(base.Cuts)))
	}
	for i := range base.Cuts {
		c := &base.Cuts[i]
		to, known := m.Positions[c.Partition]
		switch {
		case m.Positions != nil && !known:
			return failure.Misuse(fmt.Errorf("the position of partition %d is missing", c.Partition))
		case m.histories[c.Partition].Differs(c.History):
			return failure.New(failure.Invalid, "name a time", "position %s@%s is of another history: partition %d "+
				"has %s in the backup", to, m.histories[c.Partition], c.Partition, c.History)
		case m.Follows(c):
		case known:
			return failure.New(failure.Invalid, "take an earlier backup", "the backup of partition %d is from %s, which is after %s", c.Partition, c.Position, to)
		default:
			return failure.New(failure.Invalid, "take an earlier backup", "the backup is from %s, which is after %s", time.Unix(0, c.Clock).UTC().Format(time.RFC3339Nano), m.Time.UTC().Format(time.RFC3339Nano))
		}
	}
	return nil
}

// isAt reports whether the moment is a cut's position, so that it needs no further event.
func (m *Moment) isAt(c *backupfmt.Cut) bool {
	to, ok := m.Positions[c.Partition]
	return ok && to == c.Position
}

// before reports whether the moment is before an item of a partition's archive.
func (m *Moment) before(partition uint32, item *changefeed.Item) bool {
	switch {
	case m.Latest():
		return false
	case item.Event == nil: // a bookmark: nothing happened up to its time
		return m.Positions == nil && item.Time > m.Time.UnixNano()
	case m.Positions != nil:
		return item.Stamp.Position.Compare(m.Positions[partition]) > 0
	}
	return item.Event.Time > m.Time.UnixNano()
}
