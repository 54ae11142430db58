// Package switchover moves clients from one cluster to another. A switch is planned if both
// clusters work (Plan), and unplanned if the first one is dead (Unplanned). It is a sequence of
// steps. Each step can be repeated, is checked before the next one begins, and is recorded in a
// state file.
//
// Invariants:
//
//  1. A switch never lets clients write to both clusters. It closes one, checks that, and only then
//     opens the other.
//  2. A step is recorded before it changes anything, and again after it was done and checked.
//     Repeating a finished step has no effect.
//  3. Everything is undone if the switch fails before the second cluster is opened. After that the
//     next run continues. If the process or its machine died, the next run undoes what was done and
//     begins anew.
//  4. A dry run changes nothing, neither in the clusters nor on disk.
//  5. A namespace is switched with all its databases. If From has a new one when it is closed, or
//     before To is opened, the switch is undone and begins again with it.
//  6. A planned switch pauses no link, because a paused one holds back the removal of expired keys.
//  7. An unplanned switch opens To only after it has applied what From has left in Kafka.
//  8. A planned switch pauses the changefeeds that it moves before To is opened. So no change is in their streams
//     twice.
//
// A Run may be used by one goroutine. A lock on the state file keeps other processes out.
package switchover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/diff"
)

// Step is one step of a switch.
type Step struct {
	Name  string
	Title string
	// Do carries out the step, checks it, and returns a description of the result. Repeating it has
	// no effect.
	Do func(ctx context.Context, r *Run) (string, error)
	// Changes: the step changes something, so it is recorded before it begins.
	Changes bool
	// Ready checks whether the step may begin. nil: always. If Ready fails, nothing of the step was
	// done.
	Ready func(ctx context.Context, r *Run) error
	// Plan describes what Do would do. If it is nil, a dry run calls Do.
	Plan func(r *Run) string
	// Undo reverts Do, even if Do was only partly done. nil: there is nothing to revert.
	Undo func(ctx context.Context, r *Run) (string, error)
}

// States of a Line.
const (
	Running  = "running"
	Done     = "done"
	Skipped  = "skipped" // done in an earlier run
	Planned  = "planned"
	Failed   = "failed"
	Undone   = "undone"
	Warning  = "warning"
	Finished = "finished" // the whole switch
	Aborted  = "aborted"  // the whole switch
)

// Line is a message about the run. The last one is about the whole switch and has no step.
type Line struct {
	Step    string `json:"step"`
	State   string `json:"state"`
	Message string `json:"message,omitempty"`
	TookMS  int64  `json:"took_ms,omitempty"`
}

// Options configure a switch.
type Options struct {
	From, To *client.Cluster // From may be nil in an unplanned switch
	FromID   string          // From's cluster id, for an unplanned switch; "" if To knows only one
	// Namespaces are the namespaces to switch, each with its databases. If there are none, a planned
	// switch takes all of From's, and an unplanned one all of To's that have changes from From.
	Namespaces []string
	// File is the state file. By default it is in the working directory, named after the clusters.
	// Report is the file for the Report of an unplanned switch. By default it is beside File.
	File, Report string
	MaxLag       time.Duration
	Force        bool
	DryRun       bool
	// NoReverse leaves out the replication from To back to From.
	NoReverse bool
	// Changefeeds has To continue the Kafka streams of From's changefeeds.
	Changefeeds bool
	Verify      Verify // of a planned switch
	// Timeout limits a planned switch, except for the comparison before clients are shut out; 0: no
	// limit.
	Timeout  time.Duration
	Equality Equality
	// Kafka has URIs that replace those of links with the same topic, for an unplanned switch.
	Kafka []string
	// Say is called with each Line.
	Say func(Line)
}

// Run is a switch in progress.
type Run struct {
	Options
	steps []Step
	file  *file
	state *State
	step  *Step // the current step
	fresh *State
	// named are the switched namespaces without the databases that these include.
	named []string
	// answering is From's topology if From answered although the switch is unplanned.
	answering *replaypb.TopologyResponse
	// aborted is when an earlier run was undone, if nothing was begun since.
	aborted string
	// compared has the comparisons that began before clients were shut out, by namespace. recent is
	// the number of keys that changed since.
	compared map[string]*diff.Recheck
	recent   int
	// equal: the contents were equal after clients were shut out.
	equal bool
	// flowsBack names the changefeeds that carry changes from To to From, once they do.
	flowsBack string
	// carrying are the changefeeds from From to To.
	carrying []admin.Status
	thirds   thirds
	// throughTopic is the Kafka topic of the link from From to To in a planned switch, if it has one.
	throughTopic string
	// topics are those through which From sent its changes, in an unplanned switch.
	topics []Topic
}

// Do carries out the remaining steps.
func (r *Run) Do(ctx context.Context) error {
	if err := r.beginAnew(ctx); err != nil {
		return err
	}
	err := r.attempt(ctx)
	for errors.Is(err, errNewDatabase) { // a namespace has few databases, so this ends
		if err = r.goBack(ctx); err == nil {
			err = r.attempt(ctx)
		}
	}
	if err != nil {
		return r.stopped(ctx, err)
	}
	if r.DryRun {
		r.say(Line{State: Finished, Message: "dry run: nothing was changed"})
		return nil
	}
	r.state.Finished = now()
	if err := r.save(); err != nil {
		return err
	}
	r.say(Line{State: Finished, Message: r.farewell()})
	return nil
}

// attempt carries out the steps until one fails.
func (r *Run) attempt(ctx context.Context) error {
	for i := range r.steps {
		if i == 1 && r.Timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, r.Timeout)
			defer cancel()
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.do(ctx, &r.steps[i]); err != nil {
			return err
		}
	}
	if r.state.Kind == kindPlanned && !r.DryRun && len(r.state.Paused) > 0 {
		if _, err := restartFeeds(ctx, r); err != nil {
			r.warn("clients can write to %s, but not all changefeeds that lead there run: %v", r.state.To.Cluster, err)
		}
	}
	return nil
}

// goBack undoes the steps for another attempt. The comparisons stay, and go on from where they are.
func (r *Run) goBack(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoWithin)
	defer cancel()
	if err := r.undoSteps(ctx); err != nil {
		return err
	}
	r.state.Steps, r.equal, r.recent, r.flowsBack = nil, false, 0, ""
	return r.save()
}

func (r *Run) do(ctx context.Context, s *Step) error {
	r.step = s
	began := time.Now()
	if done := r.state.done(s.Name); done != nil && r.state.begun(stepOpen) != nil {
		r.say(Line{Step: s.Name, State: Skipped, Message: "done at " + done.At + ": " + done.Found})
		return nil
	}
	if r.DryRun && s.Plan != nil {
		r.say(Line{Step: s.Name, State: Planned, Message: s.Plan(r)})
		return nil
	}
	r.say(Line{Step: s.Name, State: Running, Message: s.Title})
	found, err := r.carryOut(ctx, s)
	if errors.Is(err, errNewDatabase) {
		r.warn("%v. The switch begins again, and clients can write meanwhile", err)
		return err
	}
	if err != nil {
		r.say(Line{Step: s.Name, State: Failed, Message: err.Error(), TookMS: time.Since(began).Milliseconds()})
		return fmt.Errorf("step %s: %w", s.Name, err)
	}
	r.say(Line{Step: s.Name, State: Done, Message: found, TookMS: time.Since(began).Milliseconds()})
	return nil
}

func (r *Run) carryOut(ctx context.Context, s *Step) (found string, err error) {
	if s.Ready != nil {
		if err := s.Ready(ctx, r); err != nil {
			return "", err
		}
	}
	if s.Changes {
		if err := r.begin(s.Name); err != nil {
			return "", err
		}
	}
	if found, err = s.Do(ctx, r); err == nil && !r.DryRun {
		err = r.note(s.Name, found)
	}
	return found, err
}

func (r *Run) say(l Line) { r.Say(l) }

// progress reports the progress of the current step.
func (r *Run) progress(format string, args ...any) {
	r.say(Line{Step: r.step.Name, State: Running, Message: fmt.Sprintf(format, args...)})
}

// warn reports a problem that doesn't stop the step.
func (r *Run) warn(format string, args ...any) {
	r.say(Line{Step: r.step.Name, State: Warning, Message: fmt.Sprintf(format, args...)})
}

// refuseUnlessForced returns the problem as an error. With Force it only warns.
func (r *Run) refuseUnlessForced(problem *failure.Failure) error {
	if !r.Force {
		return problem
	}
	r.warn("%s (continuing because of --force)", problem.Message)
	return nil
}

// beginAnew undoes what an earlier run did that ended before it could do that itself. Clients were
// shut out since, so they come first. Once To may be open, the switch can only continue.
func (r *Run) beginAnew(ctx context.Context) error {
	if r.state.Kind != kindPlanned || r.state.begun(stepStop) == nil || r.state.begun(stepOpen) != nil {
		return nil
	}
	if err := r.undo(ctx); err != nil {
		return err
	}
	r.state = r.fresh
	return nil
}

// undoWithin limits the time for undoing a switch that failed.
const undoWithin = time.Minute

// stopped undoes a planned switch that failed, unless To may be open already. It adds to the error
// how to continue or go back.
func (r *Run) stopped(ctx context.Context, err error) error {
	f := failure.Of(err)
	if errors.Is(err, context.DeadlineExceeded) && f.Code == failure.Error {
		f.Code, f.Message = failure.Unavailable, strings.TrimSuffix(f.Message, context.DeadlineExceeded.Error())+"--timeout has passed"
	}
	if errors.Is(err, context.Canceled) {
		f.Message = strings.TrimSuffix(f.Message, context.Canceled.Error()) + "it was interrupted"
	}
	if r.DryRun {
		return f
	}
	if f.Action != "" {
		f.Action += ". "
	}
	if r.state.Kind == kindPlanned && r.state.begun(stepOpen) == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoWithin)
		defer cancel()
		closed := r.state.begun(stepStop) != nil
		if undone := r.undo(ctx); undone != nil {
			f.Message += ". " + failure.Of(undone).Message
		} else if closed {
			f.Action += fmt.Sprintf("Clients can write to %s again, as before: run the same command again", r.state.From.Cluster)
			return f
		}
	}
	f.Action += r.wayOut()
	return f
}

// wayOut describes the state of the clusters, and how to continue or go back.
func (r *Run) wayOut() string {
	switch {
	case r.state.done(stepOpen) != nil:
		return fmt.Sprintf("Clients can write to %s: run the same command again to finish", r.state.To.Cluster)
	case r.state.begun(stepOpen) != nil:
		return fmt.Sprintf("It is unknown whether clients can write to %s: run the same command again to resume",
			r.state.To.Cluster)
	case r.state.begun(stepStop) != nil:
		return fmt.Sprintf("Clients can write to neither cluster. To resume, run the same command again. To reopen "+
			"%s, add --abort", r.state.From.Cluster)
	}
	return "Nothing was switched yet: run the same command again"
}

// Abort undoes the steps. It refuses if clients can already write to To.
func (r *Run) Abort(ctx context.Context) error {
	if err := r.mayAbort(ctx); err != nil {
		return err
	}
	return r.undo(ctx)
}

// undo undoes the steps that were begun. The first one lets clients write to From again.
func (r *Run) undo(ctx context.Context) error {
	if !slices.ContainsFunc(r.steps, func(s Step) bool { return s.Undo != nil && r.state.begun(s.Name) != nil }) {
		return nil
	}
	if err := r.undoSteps(ctx); err != nil {
		return err
	}
	if r.DryRun {
		r.say(Line{State: Finished, Message: "dry run: nothing was changed"})
		return nil
	}
	r.state.Aborted = now()
	if err := r.save(); err != nil {
		return err
	}
	r.say(Line{State: Aborted, Message: "clients can write to " + r.state.From.Cluster + " as before"})
	return nil
}

func (r *Run) undoSteps(ctx context.Context) error {
	for _, s := range r.steps {
		if s.Undo == nil || r.state.begun(s.Name) == nil {
			continue
		}
		r.step = &s
		if r.DryRun {
			r.say(Line{Step: s.Name, State: Planned, Message: "would be undone"})
			continue
		}
		found, err := s.Undo(ctx, r)
		if err == nil {
			err = r.forget(s.Name)
		}
		if err != nil {
			r.say(Line{Step: s.Name, State: Failed, Message: err.Error()})
			f := failure.Of(fmt.Errorf("undoing step %s: %w", s.Name, err))
			f.Action += " Run it again with --abort; finished steps aren't repeated"
			return f
		}
		r.say(Line{Step: s.Name, State: Undone, Message: found})
	}
	return nil
}

func (r *Run) mayAbort(ctx context.Context) error {
	if r.state.Finished != "" || r.state.done(stepOpen) != nil {
		return r.tooLate()
	}
	for _, ns := range r.state.Namespaces {
		roles, err := rolesOf(ctx, r.To, ns)
		if err != nil {
			return fmt.Errorf("whether clients can write to %s: %w", r.state.To.Cluster, err)
		}
		if !roles.Closed() && r.state.begun(stepOpen) != nil {
			return r.tooLate()
		}
	}
	return nil
}

func (r *Run) tooLate() error {
	return failure.New(failure.Refused, fmt.Sprintf("finish the switch (without --abort), and then switch back: "+
		"zankv-repair switchover --from %s --to %s", r.To, r.From),
		"clients can already write to %s, and going back would lose those writes", r.state.To.Cluster)
}

func now() string { return time.Now().UTC().Format(time.RFC3339) }
