// Package failback leads from a failover back to the old primary. Below, A is the old primary, which has
// returned, and B is the cluster that clients write to.
//
// Model. A run reads the clusters and takes the remaining steps: it closes A, saves A's unsent writes, runs both
// links, settles the keys that differ, and switches over. It keeps no state, so it may be killed and repeated on
// any machine. Where data would be given up, it ends with questions, which options answer in the next run.
//
// Invariants:
//
//  1. It resumes no link before A's unsent writes are on disk, and package forecast has worked out their effect on B.
//     If they undo a write of B's clients, or delete keys by a flush, the operator has answered.
//  2. B's content of each key that changes is on disk first. No file of another run is replaced.
//  3. It never forgets a cluster or deletes a topic, and discards a restored cluster only on request.
//  4. A dry run changes nothing, neither in the clusters nor on disk.
//  5. Before it makes an unsent write void, each changefeed that will miss that write has a gap on record.
//  6. If B has taken back a full sync, A's later content of each key is on disk before the nodes release B's links.
package failback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
	"github.com/zankv/zankv/cli/internal/term"
)

// Options configure a failback.
type Options struct {
	// Switch has the options of the final switchover. Its From is B, and its To is A. Run sets its Say.
	Switch switchover.Options
	// Standby leaves the switchover out.
	Standby bool
	// Dir gets the files. By default it is in the working directory, named after A and the time of the failover.
	Dir      string
	Password string
	// Contested, Flushed and Diverged are the ids of the clusters whose content stays; "" asks. Diverged may be Newest.
	Contested, Flushed, Diverged string
	// ExportOnly keeps B's content of all keys.
	ExportOnly bool
	// Rebuilt accepts that A has lost its log, and DiscardRestored empties an A that was filled from a backup.
	Rebuilt, DiscardRestored bool
	// Say is called with each Line, by one goroutine at a time.
	Say func(Line)
}

// Newest is the answer that takes, for each key, the side that was written last.
const Newest = "newest"

// Line is a message about the run. Besides the states of a switchover's lines, it has the following ones.
type Line struct {
	switchover.Line
	// Namespace, Database and Key name the key that the line is about, if any.
	Namespace string
	Database  int
	Key       []byte
	File      string // of a Saved line
	Flag      string // that answers a Question
}

// States of a Line.
const (
	Unsent     = "unsent"
	Contested  = "contested"
	Flushed    = "flushed"
	Superseded = "superseded"
	Diverged   = "diverged"
	Saved      = "saved"
	Question   = "question"
)

// run is what the steps share: the clusters, the files and the output.
type run struct {
	Options
	// link leads from A to B.
	link  links.Link
	a, b  links.End
	files *files
	// namespaces are those that B is the primary of, without their databases.
	namespaces []string
	// opened has the time (ns) of B's opening by namespace, or 0.
	opened map[string]int64
	// thirds are the other clusters that answer, and othersOpen says that clients can write to one.
	thirds     map[string][]string
	othersOpen bool
	// linking says that the run has resumed the links, and linked that both have caught up.
	linking, linked bool
	// gaps are those that the run has dealt with, by changefeed and description.
	gaps map[[2]string]bool

	step         string
	number, last int
}

type step struct {
	name, title string
	do          func(context.Context) (string, error)
}

// Run carries out the remaining steps of a failback. nil promises that A was read as the primary. With Standby it
// promises that both links run, and that all keys were found equal.
func Run(ctx context.Context, o Options) error {
	r := &run{Options: o, opened: map[string]int64{}, gaps: map[[2]string]bool{}}
	r.Switch.Say = func(l switchover.Line) { o.Say(Line{Line: l}) }
	roles, err := readRoles(ctx, r)
	if err != nil {
		return err
	}
	if roles.switching || len(r.namespaces) == 0 {
		return r.switchOver(ctx)
	}
	if err := r.checkLogins(ctx); err != nil {
		return err
	}
	a, b := r.a.ID, r.b.ID
	saving := &saving{run: r}
	defer saving.close()
	inspection := &inspection{run: r, next: saving}
	settling := &settling{run: r}
	steps := []step{
		{"yield", "close " + a + " to clients", roles.yield},
		{"inspect", "check that " + a + " can join in again", inspection.check},
		{"save", fmt.Sprintf("save the writes of %s that %s never received", a, b), saving.save},
		{"link", "replicate in both directions", (&linking{r, saving.watch}).catchUp},
		{"settle", "compare the data, and resolve the keys that differ", settling.settle},
	}
	for i, s := range steps {
		r.step, r.number, r.last = s.name, i+1, len(steps)
		if err := r.do(ctx, s); err != nil {
			return r.stopped(err)
		}
	}
	r.files.sumUp(r)
	switch {
	case r.Switch.DryRun:
		if !r.Standby {
			r.Switch.Say(switchover.Line{State: switchover.Proposed, Message: "switch over from " + b + " to " + a})
		}
		r.Switch.Say(switchover.Line{State: switchover.Finished, Message: "dry run: nothing was changed"})
		return nil
	case !r.Standby:
		return r.switchOver(ctx)
	case settling.busy > 0:
		return failure.New(failure.Incomplete, "repeat it when the writes pause; a switchover compares all keys",
			"%s follows %s, and no key is known to differ. But %s couldn't be compared, because of constant writes",
			a, b, term.Count(settling.busy, "key"))
	}
	r.Switch.Say(switchover.Line{State: switchover.Finished,
		Message: fmt.Sprintf("%s is a current standby of %s. Without --standby, this command switches back", a, b)})
	return nil
}

func (r *run) switchOver(ctx context.Context) error { return switchover.Planned(ctx, r.Switch) }

func (r *run) do(ctx context.Context, s step) error {
	began := time.Now()
	r.progress("%s", s.title)
	found, err := s.do(ctx)
	err = cmp.Or(err, r.files.release())
	done := switchover.Line{State: switchover.Done, Message: found, TookMS: time.Since(began).Milliseconds()}
	if all, asks := errors.AsType[questions](err); asks {
		for _, q := range all {
			r.say(Line{Line: switchover.Line{State: Question, Message: q.text}, Flag: q.flag})
		}
		return all.failure()
	}
	if err != nil {
		done.State, done.Message = switchover.Failed, err.Error()
		err = fmt.Errorf("step %s: %w", s.name, err)
	}
	r.say(Line{Line: done})
	return err
}

// stopped adds to the error of a step where that leaves the clients.
func (r *run) stopped(err error) error {
	r.files.sumUp(r)
	f := failure.Of(err)
	if errors.Is(err, context.DeadlineExceeded) {
		f.Code = failure.Unavailable
	}
	f.Action = strings.TrimPrefix(fmt.Sprintf("%s. Clients can write to %s meanwhile, and the command may be repeated",
		f.Action, r.b.ID), ". ")
	return f
}

func (r *run) say(l Line) {
	l.Step, l.Number, l.Steps = r.step, r.number, r.last
	r.Say(l)
}

func (r *run) progress(format string, args ...any) {
	r.say(Line{Line: switchover.Line{State: switchover.Running, Message: fmt.Sprintf(format, args...)}})
}

func (r *run) warn(format string, args ...any) {
	r.say(Line{Line: switchover.Line{State: switchover.Warning, Message: fmt.Sprintf(format, args...)}})
}

// show names a key.
func (r *run) show(state string, d *database, key []byte, text string) {
	r.say(Line{Line: switchover.Line{State: state, Message: text}, Namespace: d.Home, Database: d.Number, Key: key})
}
