package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// continuity makes sure that an owner continues the archive that its changefeed has written. A file
// system that isn't mounted looks like an empty directory, and nobody would find a new archive there.
type continuity struct {
	target *changefeed.Target
	folder *folder
}

// place identifies the folder in checkpoints.
func (c continuity) place() string {
	sum := sha256.Sum256([]byte(c.folder.path))
	return fmt.Sprintf("%x", sum[:8])
}

// moved reports whether the operator has given the changefeed another place since its checkpoint.
func (c continuity) moved() bool { return c.target.Store != "" && c.target.Store != c.place() }

// expected reports whether the folder must have the stream. An idle changefeed has begun one
// without acknowledging anything, and the checkpoint of an earlier release names no place.
func (c continuity) expected() bool {
	t := c.target
	return (t.Store != "" || !t.Acknowledged.Position.IsZero()) && !t.Rewind && !c.moved()
}

// resume checks the stream's end, and describes it for the writer.
func (c continuity) resume(ctx context.Context, end *tail) (message.Tail, error) {
	if err := c.checkEnd(end); err != nil {
		return message.Tail{}, err
	}
	if err := noteGrowth(ctx, c.target, c.folder, end); err != nil {
		return message.Tail{}, err
	}
	last, err := c.folder.tailMessage(end)
	// An archive that was moved with its content has no id for one life. A new one would cause a snapshot.
	if !c.moved() || end.position.IsZero() {
		last.Store = c.place()
	}
	return last, err
}

// checkFolder returns an error if an expected folder is missing, so that it isn't created again.
func (c continuity) checkFolder() error {
	if !c.expected() {
		return nil
	}
	if _, err := c.folder.fs.List(c.folder.path); notExist(err) {
		return c.refusal("is missing")
	}
	return nil
}

// checkEnd returns an error unless the stream is the expected one. It may end before the checkpoint if a
// filter has left out the rest, or if its end is damaged. The log repairs that.
func (c continuity) checkEnd(end *tail) error {
	want, spec := &c.target.Acknowledged, c.target.Spec
	var parser event.Parser
	var last event.Line
	switch {
	case !c.expected():
	case len(end.parts) == 0:
		return c.refusal("is missing")
	case c.passedGrowth(end): // after the checkpoint was saved
	case end.line != nil && parser.Parse(end.line, &last) == nil && last.Stamp.History.Differs(want.History):
		return c.refusal("was replaced by the archive of another cluster or namespace")
	case end.position.Compare(want.Position) < 0 && end.damage == nil && (spec.Filter.IsZero() || spec.Digests):
		return c.refusal(fmt.Sprintf("was replaced: it ends at %s, but had reached %s", end.position, want.Position))
	}
	return nil
}

// passedGrowth reports whether the stream has continued after a growth, and the checkpoint hasn't.
func (c continuity) passedGrowth(end *tail) bool {
	l := c.target.Lineage
	return l != nil && l.Growth.Ended(c.target.Acknowledged.Position) && end.position.Compare(l.Growth.Start) >= 0
}

func (c continuity) refusal(finding string) error {
	return &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeSinkStorage,
		What: "archive: " + c.folder.path + " " + finding,
		Action: fmt.Sprintf("%s. If it is lost, pause the changefeed, run zankv-cdc checkpoint set -c %s "+
			"--partition all --snapshot, resume it, and take a new backup", bringBack, c.target.Spec.ID),
	}
}

const bringBack = "mount the archive's file system on every node, or bring the archive back; " +
	"the changefeed then continues by itself"

// displaced returns the error of an owner whose last segment isn't in the folder any more.
func displaced(d *folder) error {
	return &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeSinkStorage, Action: bringBack,
		What: "archive: " + d.path + " was removed or replaced while it was being written",
	}
}

// checkSegment returns an error unless a segment's name still leads to the bytes that were written. An
// open file stays writable after it was removed, or hidden by a mount.
func (d *folder) checkSegment(seg *segment, written int64) error {
	f, err := d.fs.Open(d.file(seg.name()))
	if notExist(err) {
		return displaced(d)
	}
	if err != nil {
		return storage(err, seg.name()+" can't be opened in "+d.path)
	}
	size, err := f.Size()
	if err = errors.Join(err, f.Close()); err == nil && size != written {
		return displaced(d)
	}
	return storage(err, seg.name()+" can't be read in "+d.path)
}

// statWithin bounds the question whether a segment is still in its bucket.
const statWithin = 2 * time.Second

// checkSegment returns an error if the last segment has left the bucket. If the server fails, the next
// upload reports that.
func (u *uploader) checkSegment(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, statWithin)
	defer cancel()
	if notExist(u.bucket.Stat(ctx, u.seg.name())) {
		return displaced(&u.folder)
	}
	return nil
}
