package meta

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"
)

// maxRestoresBytes bounds a namespace's Restores. The positions of 16 databases of 1024 partitions fit in.
const maxRestoresBytes = 512 << 10

// ErrTooManyRestores means that a namespace has no room for the record of a restore.
var ErrTooManyRestores = errors.New("too many restores are unfinished")

// Restores are the restores into a namespace or its databases that have begun and not finished, by id.
// Earlier releases keep and ignore them.
type Restores map[string]Restore

// Restore is the record of an unfinished restore.
type Restore struct {
	// Run names the process that may change the record.
	Run string `json:"Run"`
	// Began is when the first run began, in ns since 1970.
	Began int64 `json:"Began"`
	// Plan is what a later run must know. Only the program restore reads it.
	Plan string `json:"Plan"`
}

// RestoreChange sets the record of a restore, or removes it if Run is empty.
type RestoreChange struct {
	ID, Run, Plan string
	// After is the Run that the caller has last seen in the record; "" if there was no record.
	After string
}

// With returns the restores after a change, which may be repeated. If another run has changed the record, the
// error is ErrStale.
func (all Restores) With(c RestoreChange, now time.Time) (Restores, error) {
	r, exists := all[c.ID]
	if r.Run != c.After && r.Run != c.Run {
		return all, fmt.Errorf("%w: another run has taken over or ended the restore", ErrStale)
	}
	if c.Run == "" {
		rest := maps.Clone(all)
		if delete(rest, c.ID); len(rest) == 0 {
			return nil, nil
		}
		return rest, nil
	}
	if r.Run, r.Plan = c.Run, c.Plan; !exists {
		r.Began = now.UnixNano()
	}
	next := with(all, c.ID, r)
	if data, _ := json.Marshal(next); len(data) > maxRestoresBytes { // strings and numbers can't fail
		return all, ErrTooManyRestores
	}
	return next, nil
}

// Began returns when the oldest restore began, or the zero time if there is none.
func (all Restores) Began() (oldest time.Time) {
	for _, r := range all {
		if began := time.Unix(0, r.Began).UTC(); oldest.IsZero() || began.Before(oldest) {
			oldest = began
		}
	}
	return oldest
}
