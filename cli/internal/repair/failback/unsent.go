package failback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/conflicts"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/loss"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/conflict"
)

// maxSkew is how far two clusters' clocks may be apart: the default of max_clock_offset.
const maxSkew = time.Minute

// backlog is what A's log says of the writes to a namespace that B lacks.
type backlog struct {
	*run
	name string
	// listed has the databases whose log has all such writes, by name.
	listed       map[string]listing
	writes, keys uint64
	last         int64 // the time (ns) of the latest one, or 0
}

// listing sums up the unsent writes of one database.
type listing struct {
	*loss.Database
	keys loss.Summary
}

// readBacklog reads and shows the unsent writes of a namespace.
func readBacklog(ctx context.Context, r *run, name string) (*backlog, error) {
	b := &backlog{run: r, name: name, listed: map[string]listing{}}
	lost, err := loss.InCluster(ctx, r.a.Cluster, name, r.b.Cluster)
	if err != nil {
		return b, b.unlisted(name, err)
	}
	for _, d := range lost.Databases {
		if err := b.list(ctx, d); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func (b *backlog) list(ctx context.Context, d *loss.Database) error {
	keys := loss.Summary{}
	err := d.Find(ctx, func(w *loss.Write) error {
		if !w.Replays && d.Survivor() != nil { // the link answers that with a full sync
			return failure.New(failure.Mismatch, "", "a range of keys was deleted at once")
		}
		keys.Add(w)
		return nil
	})
	if err != nil {
		return b.unlisted(d.Name, err)
	}
	b.listed[d.Name] = listing{d, keys}
	for _, k := range keys.Keys() {
		b.writes, b.keys, b.last = b.writes+k.Writes, b.keys+1, max(b.last, k.Last.Time)
		b.show(Unsent, &database{Database: d.Database}, k.Key, k.String())
	}
	return nil
}

// unlisted returns nil for an error that says that A's log can't tell which writes B lacks.
func (b *backlog) unlisted(name string, err error) error {
	if !slices.Contains([]failure.Code{failure.NotFound, failure.Compacted, failure.Mismatch}, failure.Of(err).Code) {
		return err
	}
	b.warn("the unsent writes to %s can't be listed, so its keys are compared: %s", name, failure.Of(err).Message)
	return nil
}

// export writes the unsent writes that the log has to a file, unless an earlier run has. That one had all of them.
func (b *backlog) export(ctx context.Context) error {
	path, err := b.files.path(b.name, b.last, ".jsonl")
	if err != nil {
		return err
	}
	if err := b.files.lock(ctx); err != nil {
		return err
	}
	if _, err = os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		loss.RemoveExport(path) // of a run that was killed
		_, err = loss.Export(ctx, b.a.Cluster, b.name, path, func(from *contents.Live) ([]tail.Partition, error) {
			if _, listed := b.listed[from.Namespace]; !listed {
				return loss.Retained(ctx, from, b.b.Cluster), nil
			}
			return loss.Missing(ctx, from, b.b.Cluster)
		})
		if err != nil {
			loss.RemoveExport(path) // the next run would take it for whole
		}
	}
	if err = cmp.Or(err, durable.SyncDir(b.files.dir)); err == nil {
		b.files.name(b.run, path, "unsent writes")
	}
	return err
}

// firstWrite returns a time (ns) before all writes that B's clients have made in a database since the failover. The
// generation is by the clock of the operator's machine, and B's log may not reach back to the opening.
func (r *run) firstWrite(ctx context.Context, d *database) (int64, error) {
	first, err := d.B.FirstAfterSwitch(ctx)
	if err != nil && failure.Of(err).Code == failure.Compacted {
		return r.opened[d.Home] - int64(maxSkew), nil
	}
	return min(first, cmp.Or(r.opened[d.Home], first)), err
}

// nameDelivered names what a link has done in a database before this run could look.
func (r *run) nameDelivered(ctx context.Context, d *database, since int64) error {
	log, err := conflicts.OpenLog(ctx, r.b.Cluster, d.Name, d.Number)
	if err != nil {
		return err
	}
	overwritten := 0
	err = log.Groups(ctx, &replaypb.Filter{Sources: []string{r.a.ID}, Since: since}, func(rows []*client.Row) error {
		for _, row := range rows {
			if row.Record.Action == conflict.Overwrite && row.Record.Here.Version.Time >= since {
				overwritten++
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	arrived, checked, err := d.B.ArrivedAfterSwitch(ctx, r.a.ID, r.opened[d.Home])
	if err != nil || checked {
		return err
	}
	text := fmt.Sprintf("a link from %s has run in %s since the failover", r.a.ID, d.Name)
	if !arrived {
		text = fmt.Sprintf("not checked: whether a link from %s delivered writes to %s after the failover",
			r.a.ID, d.Name)
	}
	text += ". Unless an earlier failback started it, the writes that it delivered were neither saved nor checked"
	if overwritten > 0 {
		text += fmt.Sprintf(". They overwrote %s of %s: zankv-repair conflicts list --nodes %s "+
			"--namespace %s --since %s",
			term.Count(overwritten, "write"), r.b.ID, r.b, d.Name, time.Unix(0, since).UTC().Format(time.RFC3339))
	}
	r.warn("%s", text)
	return nil
}
