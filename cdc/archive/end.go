package archive

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// End returns the time up to which the archive has everything: that of its last event, or of a
// later heartbeat. It also returns the history there. Both are zero if the archive has no lines.
func (r *Reader) End() (until time.Time, h event.History, err error) {
	if r.last == nil {
		return until, h, nil
	}
	l, err := r.lastLine()
	if err != nil {
		return until, h, err
	}
	return time.Unix(0, l.Time), l.Stamp.History, nil
}

// LastEvent returns the position of the partition's last event at the archive's end. The archive
// lacks that event if it began later, or if a snapshot took its place.
func (r *Reader) LastEvent() (event.Position, error) {
	if r.last == nil {
		return event.Position{}, nil
	}
	l, err := r.lastLine()
	if l.Kind == event.LineHeartbeat {
		return l.Stamp.Prev, err
	}
	return l.Stamp.Position, err
}

func (r *Reader) lastLine() (l event.Line, err error) {
	var parser event.Parser
	if err := parser.Parse(r.last, &l); err != nil {
		return l, corrupt("the last line in %s: %v", r.folder.path, err)
	}
	return l, nil
}

// EndError is wrapped by the error of Open if an archive has segments, but its end can't be read.
type EndError struct {
	// Modified is when the newest segment was written, by the storage's clock.
	Modified time.Time
	Err      error
}

func (e *EndError) Error() string { return e.Err.Error() }
func (e *EndError) Unwrap() error { return e.Err }
