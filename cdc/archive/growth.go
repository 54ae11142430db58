package archive

import (
	"context"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// When the namespace grows, a partition's stream continues with a snapshot of another history. The folder gets a note
// before that, which says that no change is missing there:
//
//	.growths/00000000000001000000.json    the index of the growth's Start
//
// Readers of earlier releases ignore it, and refuse to read across the snapshot. Retention leaves it alone.
const growthsFolder = ".growths"

// Growth is the content of such a note.
type Growth struct {
	event.Growth
	// Ended is the history of the former partition with this number, and Last its last event. Both are zero in a folder
	// that is new.
	Ended event.History  `json:"ended_history"`
	Last  event.Position `json:"last_event"`
}

// noteGrowth writes the note if the stream has yet to continue after a growth.
func noteGrowth(ctx context.Context, t *changefeed.Target, d *folder, end *tail) error {
	if t.Lineage == nil || end.position.Compare(t.Lineage.Growth.Start) >= 0 {
		return nil
	}
	note, before := Growth{Growth: t.Lineage.Growth}, Reader{folder: *d, last: end.line}
	notes, err := folderAt(ctx, s3.Join(d.at(), growthsFolder))
	if err == nil {
		_, note.Ended, err = before.End()
	}
	if err == nil {
		note.Last, err = before.LastEvent()
	}
	if err == nil {
		err = notes.writeJSON(ctx, growthName(note.Start), &note)
	}
	return storage(err, "the growth can't be noted in "+d.path)
}

// Growths returns the growths that the partition's folder has notes of, oldest first.
func (r *Reader) Growths(ctx context.Context) (all []Growth, err error) {
	return r.GrowthsAfter(ctx, event.Position{})
}

// GrowthsAfter is Growths for those that start after a position. It doesn't read the notes of the others.
func (r *Reader) GrowthsAfter(ctx context.Context, after event.Position) (all []Growth, err error) {
	notes, err := folderAt(ctx, s3.Join(r.folder.at(), growthsFolder))
	if err != nil {
		return nil, unread(err, "the archive can't be opened")
	}
	entries, err := notes.fs.List(notes.path)
	if notExist(err) {
		return nil, nil
	}
	passed := growthName(after)
	for i := 0; i < len(entries) && err == nil; i++ {
		if name := entries[i].name; len(name) == len(passed) && name > passed {
			all = append(all, Growth{})
			err = notes.readGrowth(name, &all[len(all)-1])
		}
	}
	slices.SortFunc(all, func(a, b Growth) int { return a.Start.Compare(b.Start) })
	return all, unread(err, "the notes in "+notes.path+" can't be read")
}

func growthName(start event.Position) string { return fmt.Sprintf("%020d.json", start.Index) }

func (d *folder) readGrowth(name string, g *Growth) error {
	err := d.readJSON(name, g)
	if err == nil && (growthName(g.Start) != name || g.From == 0 || g.To <= g.From) {
		err = fmt.Errorf("%s is damaged: it has a growth from %d to %d partitions at %s",
			d.file(name), g.From, g.To, g.Start)
	}
	return err
}
