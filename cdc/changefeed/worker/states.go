package worker

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// states reads keys for the sink.
func (a *attempt) states(ctx context.Context, keys [][]byte, atLeast event.Position) (changefeed.Rows, error) {
	w, want := a.w, changefeed.Want{AtLeast: atLeast, Keys: keys, MostBytes: a.writer.Resume().MostBytes}
	rows, err := w.o.Source.Snapshot(ctx, w.spec.Namespace, w.partition, want)
	if err != nil {
		return nil, ended(ctx, w.sourceError(err))
	}
	return rows, nil
}

// saveInSnapshot makes sure that a snapshot in records of state is finished, by this owner or a later
// one. Its readers drop their keys at the start, and the sink may be unable to tell that the rest is
// missing. Without this, the next owner could continue from an archive that has grown meanwhile.
func (a *attempt) saveInSnapshot() error {
	w := a.w
	if w.spec.Records != changefeed.States {
		return nil
	}
	after := a.at.After
	if a.grown { // the sink reaches the growth's position only with this snapshot, and may never get a later one
		after.Index--
	}
	w.mu.Lock()
	w.mu.progress.InSnapshot, w.mu.snapshotAfter = true, &after
	w.mu.Unlock()
	w.wake()
	return w.awaitSaved(a.read, func(p *changefeed.Progress) bool { return p.InSnapshot })
}

// leftovers implements Target.Leftovers. It waits for the save, because the next owner continues at
// the sink's end and wouldn't see the cause again. Keys from before a changefeed's first snapshot
// aren't its concern.
func (a *attempt) leftovers(ctx context.Context, why string) error {
	if a.begins {
		return nil
	}
	w := a.w
	w.mu.Lock()
	w.mu.progress.Leftovers = why
	w.mu.Unlock()
	w.wake()
	return w.awaitSaved(ctx, func(p *changefeed.Progress) bool { return p.Leftovers != "" })
}

// leftoversError returns the warning for Progress.Leftovers, or nil.
func leftoversError(id, why string) *changefeed.Error {
	if why == "" {
		return nil
	}
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkBehind,
		What: why + ": readers may keep keys that are gone",
		Action: fmt.Sprintf("have the changefeed write into a new topic, best a compacted one; or remove the keys "+
			"from the readers' tables, and set the checkpoint to where it is (zankv-cdc checkpoint set -c %s)", id)}
}
