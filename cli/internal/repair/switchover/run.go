// Package switchover moves clients from one cluster to another. A switch is planned if both clusters work
// (Planned), and a failover if the first one is dead (Failover). The clusters store its state and refuse
// unsafe calls: see package primacy. A run reads their records, and primaries.Next chooses each step.
//
// Invariants:
//
//  1. A run may be killed, repeated or run beside another one. It trusts its state file only while the
//     clusters keep no record, and only as far as their live roles agree with it.
//  2. A planned switch that fails is undone until a namespace is committed. After that it only goes forward.
//     No namespace is committed before all are verified.
//  3. A dry run changes nothing, neither in the clusters nor on disk.
//  4. A namespace is switched with all its databases. If From has a new one when it is closed, the switch is
//     undone and begins again with it.
//  5. A planned switch pauses no link, because a paused one holds back the removal of expired keys.
//  6. A failover opens To only after it has applied what From has left in Kafka.
//  7. A planned switch pauses the changefeeds that it moves before To is opened. So no change is in their
//     streams twice.
package switchover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

// Names of the steps. State files contain them, and scripts read them.
const (
	stepCheck    = "check"
	stepStop     = "stop-writes"
	stepCatchUp  = "catch-up"
	stepVerify   = "verify"
	stepDrain    = "drain"
	stepFeed     = "stop-feed"
	stepAdopt    = "adopt"
	stepReverse  = "reverse"
	stepRecord   = "record"
	stepOpen     = "open"
	stepTakeOver = "take-over"
)

const (
	// poll is the time between two checks of the progress. Clients may be waiting.
	poll = 10 * time.Millisecond
	// slowPoll is the same while clients can write.
	slowPoll = 100 * time.Millisecond
	// tell is the time between two reports of the progress.
	tell = time.Second
	// settle is how long a state that passes by itself may last before it counts.
	settle = 2 * time.Second
)

// States of a Line.
const (
	Running  = "running"
	Done     = "done"
	Skipped  = "skipped" // done in an earlier run
	Proposed = "planned"
	Failed   = "failed"
	Undone   = "undone"
	Warning  = "warning"
	Detail   = "detail"   // belongs to the step that runs
	Finished = "finished" // the whole switch
	Aborted  = "aborted"  // the whole switch
)

// Line is a message about the run. The last one is about the whole switch and has no step.
type Line struct {
	Step    string `json:"step"`
	State   string `json:"state"`
	Message string `json:"message,omitempty"`
	TookMS  int64  `json:"took_ms,omitempty"`
	// Number counts the step from 1, among Steps.
	Number, Steps int `json:"-"`
}

// Options configure a switch.
type Options struct {
	From, To *client.Cluster // From may be nil in a failover
	FromID   string          // From's cluster id, for a failover; "" if To knows only one
	// Namespaces are the namespaces to switch, each with its databases. If there are none, a planned
	// switch takes all of From's, and a failover all of To's that have changes from From.
	Namespaces []string
	// File is the state file. By default it is in the working directory, named after the clusters.
	// Report is the file for the report of a failover. By default it is beside File.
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
	Timeout time.Duration
	// Kafka has URIs that replace those of links with the same topic, for a failover. They also confirm the logins
	// of the changefeeds that it moves.
	Kafka []string
	// Commands completes the commands in the report of a failover. It may be nil.
	Commands func(text string) string
	// Say is called with each Line, by one goroutine at a time.
	Say func(Line)
}

// flags returns the options that another switch of the same data needs.
func (o *Options) flags() (text string) {
	if len(o.Namespaces) > 0 {
		text = " --namespace " + shell.Word(strings.Join(o.Namespaces, ","))
	}
	if o.Changefeeds {
		text += " --changefeeds"
	}
	return text
}

// step is one step of a switch.
type step struct {
	name, title string
	// do carries out the step, and describes the result. Repeating it has no effect.
	do func(context.Context) (string, error)
	// plan describes what do would do. If it is nil, a dry run calls do.
	plan func() string
}

// run is what the parts of a switch share: the clusters, the state file, and the output.
type run struct {
	Options
	link    links.Link
	journal *journal
	steps   []step
	current string // the step's name
	saying  sync.Mutex
}

// do carries out a step, and records it in the state file.
func (r *run) do(ctx context.Context, s step) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	r.current = s.name
	if r.DryRun && s.plan != nil {
		r.say(Line{Step: s.name, State: Proposed, Message: s.plan()})
		return nil
	}
	began := time.Now()
	r.say(Line{Step: s.name, State: Running, Message: s.title})
	found, err := s.do(ctx)
	if errors.Is(err, errNewDatabase) || errors.Is(err, errOvertaken) {
		r.warn("%v", err)
		return err
	}
	if err != nil {
		r.say(Line{Step: s.name, State: Failed, Message: err.Error(), TookMS: time.Since(began).Milliseconds()})
		return fmt.Errorf("step %s: %w", s.name, err)
	}
	r.journal.note(s.name, found)
	r.say(Line{Step: s.name, State: Done, Message: found, TookMS: time.Since(began).Milliseconds()})
	return nil
}

func (r *run) say(l Line) {
	r.saying.Lock()
	defer r.saying.Unlock()
	l.Number, l.Steps = slices.IndexFunc(r.steps, func(s step) bool { return s.name == l.Step })+1, len(r.steps)
	r.Say(l)
}

// progress reports the progress of the current step.
func (r *run) progress(format string, args ...any) {
	r.say(Line{Step: r.current, State: Running, Message: fmt.Sprintf(format, args...)})
}

// warn reports a problem that doesn't stop the step.
func (r *run) warn(format string, args ...any) {
	r.say(Line{Step: r.current, State: Warning, Message: fmt.Sprintf(format, args...)})
}

// refuseUnlessForced returns the problem as an error. With Force it only warns.
func (r *run) refuseUnlessForced(problem *failure.Failure) error {
	if !r.Force {
		return problem
	}
	r.warn("%s (continuing because of --force)", problem.Message)
	return nil
}

// end says that the switch is finished or aborted, and records that.
func (r *run) end(state, message string) error {
	if r.DryRun {
		r.say(Line{State: Finished, Message: "dry run: nothing was changed"})
		return nil
	}
	if r.journal.Finished = now(); state == Aborted {
		r.journal.Finished, r.journal.Aborted = "", now()
	}
	if err := r.journal.save(); err != nil {
		return err
	}
	r.say(Line{State: state, Message: message})
	return nil
}

// explain returns the error of a step as a failure, with plain words for the end of its context.
func explain(err error) *failure.Failure {
	f := failure.Of(err)
	if errors.Is(err, context.DeadlineExceeded) && f.Code == failure.Error {
		f.Code = failure.Unavailable
		f.Message = strings.TrimSuffix(f.Message, context.DeadlineExceeded.Error()) + "--timeout has passed"
	}
	if errors.Is(err, context.Canceled) {
		f.Message = strings.TrimSuffix(f.Message, context.Canceled.Error()) + "it was interrupted"
	}
	return f
}

// advise appends a sentence to a failure's action.
func advise(f *failure.Failure, format string, args ...any) *failure.Failure {
	if f.Action != "" {
		f.Action += ". "
	}
	f.Action += fmt.Sprintf(format, args...)
	return f
}

// inParallel calls do for each item, so that the round trips don't add up. It returns the first error.
func inParallel[T any](ctx context.Context, all []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, one := range all {
		group.Go(func() error { return do(ctx, one) })
	}
	return group.Wait()
}

// together is inParallel for different calls.
func together(ctx context.Context, all ...func(context.Context) error) error {
	return inParallel(ctx, all, func(ctx context.Context, do func(context.Context) error) error { return do(ctx) })
}

func now() string { return time.Now().UTC().Format(time.RFC3339) }
