package pitr

import (
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/failure"
)

// TooLate is the error for a time behind the end of an archive.
type TooLate struct {
	// Latest is the last time that all partitions have reached.
	Latest time.Time
	// Damage is what makes a partition's archive end early, or nil.
	Damage error
}

func (e *TooLate) Error() string {
	return "the archive ends before that time: the latest possible one is " +
		e.Latest.UTC().Format(time.RFC3339Nano) + because(e.Damage)
}

// because returns the end of a message about an archive that ends too early.
func because(damage error) string {
	if damage == nil {
		return ""
	}
	return " (" + damage.Error() + ")"
}

// Reaches returns an error unless a backup is from before the moment, and its archive ends at the
// moment or later in all partitions. It reads only the archive's end.
func (m *Moment) Reaches(base *backupfmt.Manifest, archive *backupfmt.Archive) error {
	eras, err := m.eras(base, archive)
	if err != nil {
		return err
	}
	last := eras[len(eras)-1]
	if err := m.check(last.Manifest); err != nil || archive == nil || m.Latest() {
		return err
	}
	latest := m.Time
	var damage error
	for _, c := range last.Cuts {
		if m.isAt(&c) {
			continue
		}
		r, err := last.read(archive, c.Partition)
		if err != nil {
			return err
		}
		if r == nil {
			return failure.New(failure.Refused, tooLateAction, "%w", &TooLate{Latest: c.Time.Add(-1)})
		}
		if to, ok := m.Positions[c.Partition]; ok && r.Newest().Compare(to) < 0 {
			return failure.New(failure.Refused, tooLateAction,
				"the archive of partition %d ends before %s: the latest possible position is %s%s",
				c.Partition, to, r.Newest(), because(r.Damage()))
		}
		until, _, err := r.End()
		if err != nil {
			return err
		}
		if until.Before(latest) {
			latest, damage = until, r.Damage()
		}
	}
	if latest.Before(m.Time) {
		return failure.New(failure.Refused, tooLateAction, "%w", &TooLate{latest, damage})
	}
	return nil
}

const tooLateAction = "wait if the changefeed still runs, or use --to latest for all that each partition's archive has"
