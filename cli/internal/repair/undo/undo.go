// Package undo writes the plan that takes back some changes of a namespace, and keeps all others.
//
// Model. The changes in a window that pass the filters are *bad*, and all others are *good*. The past of a database
// is read twice: first to find the keys with a bad change, and then to sort all that is known of them by key. A
// timeline replays each key with and without its bad changes. DESIGN.md has the reasons.
//
// Invariants:
//
//  1. Nothing is written to the cluster.
//  2. A put line changes only registers whose last write is bad.
//  3. A put line is written only if the replay with all changes gives those registers as the cluster has them, or if
//     the cluster has lost the whole collection since. Then the Sequel decides.
//  4. Each damaged key without a put line has a leave line, or counts in Summary.Unnamed. So has each key with
//     a logged write that may have depended on the damage.
//  5. After an error there is no plan.
//
// Memory: 32 MiB to mark keys, one run of the sort, one batch of keys, and some copies of the largest damaged key.
package undo

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/internal/backup/sorted"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// Options say which changes to take back.
type Options struct {
	Live     *contents.Live
	Password string
	// From and Until are the window. A list of places selects only the partitions that it names.
	From, Until tail.DatabasePlaces
	// OnlyUnfinished asks for the unfinished full syncs in place of a start.
	OnlyUnfinished bool
	// Databases, Partitions and Commands select all if they are nil.
	Databases  []int
	Partitions []uint32
	Commands   []string
	Filter     changefeed.Filter
	Content    tail.ContentFilter
	// Backup is a directory of backups or a manifest; "" for none. Archive replaces the URI in the manifest.
	Backup, Archive string
	// Plan is the file to write. It must not exist.
	Plan string
	// Again returns the command that selects the same changes, given the time of the last one.
	Again func(last int64) string
	// Say gets lines for the operator.
	Say func(line string)
}

var planNotes = []string{
	"This takes back changes. Each line is a damaged key. Its first word may be edited, or the line deleted:",
	"  put     the key gets its future content, unless the part to repair has changed since",
	"  leave   nothing is done",
	"Behind the # are both contents. Of a hash, set or sorted set, they show the elements that differ.",
	"An unsure key keeps its later writes. Change its leave to put, and it gets its earlier values instead.",
}

// Run writes the plan.
func Run(ctx context.Context, o *Options) (*Summary, error) {
	if _, err := os.Lstat(o.Plan); err == nil {
		return nil, failure.New(failure.Exists, "remove it, or name another file", "%s exists", o.Plan)
	}
	summary := &Summary{tables: map[tableID]*Table{}}
	syncs, err := readUnfinished(ctx, o)
	if err != nil {
		return nil, err
	}
	pasts, err := openPasts(ctx, o, syncs, summary)
	if err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp(filepath.Dir(o.Plan), filepath.Base(o.Plan)+".work-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(work)
	lines, err := os.CreateTemp(work, "lines")
	if err != nil {
		return nil, err
	}
	defer lines.Close()
	out, ends := bufio.NewWriter(lines), plan.Ends{}
	for _, p := range pasts {
		if err := planDatabase(ctx, o, p, work, &planner{out: out, summary: summary}); err != nil {
			return nil, fmt.Errorf("%s: %w", p.live.Namespace, err)
		}
		ends[p.database] = p.ends
	}
	if err := out.Flush(); err != nil {
		return nil, err
	}
	syncs.conclude(o, summary)
	marks := plan.AppendTakeBack(plan.AppendAgain(nil, o.Again(summary.Seen.Last)), &syncs.taken)
	return summary, writePlan(o, work, plan.AppendEnds(marks, ends), io.NewSectionReader(lines, 0, math.MaxInt64))
}

// writePlan puts the head and the marks before the lines. The end of an open window isn't known earlier.
func writePlan(o *Options, work string, marks []byte, lines io.Reader) error {
	file, err := private.Create(filepath.Join(work, "plan"))
	if err != nil {
		return err
	}
	head := plan.Head{
		Namespace: o.Live.Namespace, A: plan.Party{Cluster: o.Live.Cluster(), Nodes: o.Live.Peer.Addresses()},
	}
	text := append(plan.AppendHead(nil, head, planNotes...), marks...)
	return durable.Replace(o.Plan, file, func(file *os.File) error {
		_, err := io.Copy(file, io.MultiReader(bytes.NewReader(text), lines))
		return err
	})
}

// openPasts returns the selected databases in order. It notes the partitions that aren't selected.
func openPasts(ctx context.Context, o *Options, syncs *unfinished, summary *Summary) (all []*past, err error) {
	databases, err := o.Live.Databases(ctx)
	if err != nil {
		return nil, err
	}
	for _, number := range slices.Concat(o.Databases, o.From.Listed(), o.Until.Listed()) {
		if databases[number] == nil {
			return nil, failure.New(failure.NotFound, "", "namespace %s has no database %d", o.Live.Namespace, number)
		}
	}
	backups, foreign, err := listBackups(o)
	if err != nil {
		return nil, err
	}
	for _, number := range slices.Sorted(maps.Keys(databases)) {
		p := &past{live: databases[number], database: number}
		top, err := p.live.Peer.Topology(ctx, p.live.Namespace)
		if err != nil {
			return nil, err
		}
		if p.window, err = newWindow(o, number, top); err != nil {
			return nil, err
		}
		if summary.noteSkipped(p.live.Namespace, p.window); syncs.selected {
			syncs.narrow(p.live.Namespace, p.window)
		}
		if len(p.window.spans) == 0 {
			continue
		}
		if backups != nil {
			if p.base, err = chooseBackup(backups, foreign, number, p.window, o.Archive); err != nil {
				return nil, err
			}
		}
		all = append(all, p)
	}
	return all, nil
}

// planDatabase adds the lines of one database to the plan.
func planDatabase(ctx context.Context, o *Options, p *past, work string, to *planner) error {
	chosen, err := newSelection(o, p.window, &to.summary.Seen)
	if err != nil {
		return err
	}
	sides, err := apply.Connect(ctx, p.live, nil, o.Password)
	if err != nil {
		return err
	}
	defer sides.Close()
	o.Say(fmt.Sprintf("%s: reading %s", p.live.Namespace, p))
	if err := p.changes(ctx, chosen.mark); err != nil || chosen.empty() {
		return err
	}
	changes := &spill{past: p, bad: chosen, records: sorted.NewSmallWriter(work)}
	defer changes.records.Remove()
	if err := changes.fill(ctx); err != nil {
		return err
	}
	to.client, to.database, to.limits = sides.Redis[0], p.database, askLimits(ctx, sides.Redis[0])
	unnamed, err := changes.replay(func(t *timeline) error { return to.add(ctx, t) })
	if err != nil {
		return err
	}
	to.summary.Unnamed += unnamed
	return to.flush(ctx)
}
