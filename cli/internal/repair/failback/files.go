package failback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
)

// files is the directory of one failback. All runs from one working directory share it:
//
//	NAMESPACE-TIME.jsonl   A's unsent writes up to that time, as export writes them
//	NAMESPACE.undo         the contents that lost, or that a link may overwrite
//	NAMESPACE.unsent.undo  A's content of the keys whose unsent writes its log has dropped, or B has taken back
//	NAMESPACE-TIME.plan    the keys that differed at that time, for apply
type files struct {
	dir   string
	named []string // by this run
	// held is the lock, and open has the undo files by path, until release. To open one takes a pass over it.
	held *os.File
	open map[string]*apply.Undo
}

const (
	undoSuffix   = ".undo"
	unsentSuffix = ".unsent" + undoSuffix
)

// newFiles doesn't create the directory. generation is that of B's opening.
func newFiles(r *run, generation int64) *files {
	return &files{open: map[string]*apply.Undo{}, dir: cmp.Or(r.Dir, fmt.Sprintf("zankv-failback-%s-%s", r.a.ID,
		time.UnixMilli(generation).UTC().Format("20060102T150405Z")))}
}

// path returns a file's path, and creates the directory. at (ns) is part of the name, unless it is 0.
func (f *files) path(namespace string, at int64, suffix string) (string, error) {
	if at != 0 {
		namespace += time.Unix(0, at).UTC().Format("-20060102T150405.000000000Z")
	}
	err := durable.MkdirAll(f.dir)
	return filepath.Join(f.dir, namespace+suffix), err
}

// name tells of a file, once in a run.
func (f *files) name(r *run, path, what string) {
	if !slices.Contains(f.named, path) {
		f.named = append(f.named, path)
		r.say(Line{Line: switchover.Line{State: Saved, Message: what + ": " + path}, File: path})
	}
}

// lock waits until no other run writes into the directory, which must exist.
func (f *files) lock(ctx context.Context) (err error) {
	for f.held == nil {
		if f.held, err = filelock.Open(filepath.Join(f.dir, ".lock")); !errors.Is(err, filelock.ErrHeld) {
			return err
		}
		if err := wait.For(ctx, poll); err != nil {
			return fmt.Errorf("another failback writes into %s: %w", f.dir, err)
		}
	}
	return nil
}

// release closes the files, and lets other runs write.
func (f *files) release() (err error) {
	for _, undo := range f.open {
		err = errors.Join(err, undo.Close())
	}
	if clear(f.open); f.held != nil {
		err, f.held = errors.Join(err, f.held.Close()), nil
	}
	return err
}

// withUndo calls write with an undo file of a database's namespace. It names the file before a key is written,
// because the run may be killed right afterwards.
func (f *files) withUndo(ctx context.Context, r *run, d *database, suffix string, write func(*apply.Undo) error) error {
	path, err := f.path(d.Home, 0, suffix)
	if err != nil {
		return err
	}
	if err := f.lock(ctx); err != nil {
		return err
	}
	undo := f.open[path]
	if undo == nil {
		undo, err = apply.ExtendUndo(path, plan.Head{
			Namespace: d.Home, A: plan.Party{Cluster: r.b.ID, Nodes: r.b.Addresses()}, B: plan.Party{Cluster: r.a.ID},
		})
		if err != nil {
			return err
		}
		f.open[path] = undo
	}
	what := map[string]string{undoSuffix: "losing contents", unsentSuffix: "unsent contents"}[suffix]
	undo.Database, undo.Saved = d.Number, func() { f.name(r, path, what) }
	return write(undo)
}

// sumUp says how to use the undo files, including those of earlier runs.
func (f *files) sumUp(r *run) {
	all, err := os.ReadDir(f.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.warn("%v", err)
	}
	for _, entry := range all {
		if path := filepath.Join(f.dir, entry.Name()); strings.HasSuffix(path, undoSuffix) {
			r.warn("this prints the saved list and stream entries that %s lacks: zankv-repair apply %s --print",
				r.b.ID, shell.Word(path))
		}
	}
}
