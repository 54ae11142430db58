package intake

import (
	"bytes"
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
)

// NoteProfile stores the profile of another cluster's namespace. Errors are Replay's.
func (r *Receiver) NoteProfile(ctx context.Context, cluster string, profile []byte) error {
	return r.putRows(ctx, event.OwnProfile, map[string][]byte{cluster: profile})
}

// AddScripts stores scripts by their names, even while the partition is closed to clients. Errors are Replay's.
func (r *Receiver) AddScripts(ctx context.Context, codes map[string][]byte) error {
	return r.putRows(ctx, event.OwnScript, codes)
}

// putRows writes the own rows that differ. It is a barrier, so they have an event to themselves.
func (r *Receiver) putRows(ctx context.Context, kind event.OwnKind, rows map[string][]byte) error {
	size := 0
	for id, value := range rows {
		size += ownSize(&event.OwnChange{ID: []byte(id), Value: value})
	}
	if size > r.opts.MaxEventBytes {
		return fmt.Errorf("%w: %d bytes of scripts or of a profile: want at most %d",
			ErrMalformed, size, r.opts.MaxEventBytes)
	}
	return r.core.Run(ctx, &Task{Kind: Barrier, Run: func() (Ending, error) {
		var changes []event.OwnChange
		for id, value := range rows {
			stored, _, err := r.core.Store().OwnValue(nil, kind, []byte(id))
			if err != nil {
				return 0, err
			}
			if !bytes.Equal(stored, value) {
				changes = append(changes, event.OwnChange{Kind: kind, ID: []byte(id), Value: value})
			}
		}
		if len(changes) == 0 {
			return Unchanged, nil
		}
		for _, change := range changes {
			r.core.Open().Put(change)
		}
		return Written, nil
	}})
}
