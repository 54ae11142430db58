package switchover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cli/internal/failure"
)

// Names of the steps. State files contain them, and scripts read them.
const (
	stepCheck   = "check"
	stepStop    = "stop-writes"
	stepCatchUp = "catch-up"
	stepVerify  = "verify"
	stepFeed    = "stop-feed"
	stepAdopt   = "adopt"
	stepReverse = "reverse"
	stepOpen    = "open"
)

// PlannedSteps returns the steps of a planned switch.
func PlannedSteps() []Step {
	return []Step{
		{Name: stepCheck, Title: "both clusters are healthy, and the old primary replicates to the new one",
			Do: checkAll},
		{Name: stepStop, Title: "close the old primary to clients",
			Changes: true, Ready: noNewDatabase, Do: stopWrites, Plan: planStop, Undo: allowWrites},
		{Name: stepCatchUp, Title: "wait until the new primary has all writes", Do: catchUp, Plan: func(r *Run) string {
			return fmt.Sprintf("wait until %s has all writes of %s", r.state.To.Cluster, r.state.From.Cluster)
		}},
		{Name: stepVerify, Title: "compare the data of both clusters", Do: verifyAll, Plan: planVerify},
		{Name: stepFeed, Title: "keep the link from the old primary running", Do: keepFeeds, Plan: func(r *Run) string {
			return fmt.Sprintf("leave the changefeeds from %s to %s running", r.state.From.Cluster, r.state.To.Cluster)
		}, Undo: restartFeeds},
		{Name: stepAdopt, Title: "start the reverse link at the new primary's positions, without a full sync",
			Do: adopt, Plan: func(r *Run) string {
				if r.NoReverse {
					return "nothing: --no-reverse"
				}
				return fmt.Sprintf("record the current positions of %s in %s as the start of the reverse link",
					r.state.To.Cluster, r.state.From.Cluster)
			}},
		{Name: stepReverse, Title: "replicate from the new primary to the old one",
			Changes: true, Do: startReverse, Plan: func(r *Run) string {
				if r.NoReverse {
					return "nothing: --no-reverse"
				}
				return fmt.Sprintf("resume the changefeeds of %s that lead to %s, or wait for: %s",
					r.state.To.Cluster, r.state.From.Cluster, r.syncCommand())
			}, Undo: stopReverse},
		{Name: stepOpen, Title: "open the new primary to clients",
			Changes: true, Ready: stillClosed, Do: openTo, Plan: func(r *Run) string {
				return fmt.Sprintf("POST /synceronly?enable=false, on a node of %s", r.state.To.Cluster)
			}},
	}
}

// Plan prepares a planned switch, or continues one that was begun. done: the switch was already
// finished, and clients can still write to To. Close the Run after use.
func Plan(ctx context.Context, o Options) (r *Run, done bool, err error) {
	from, err := o.From.Topology(ctx, "")
	if err != nil {
		return nil, false, err
	}
	to, err := o.To.Topology(ctx, "")
	if err != nil {
		return nil, false, err
	}
	if from.Cluster == to.Cluster {
		return nil, false, failure.New(failure.Invalid, "name nodes of two clusters", "--from and --to are the same cluster, %s", from.Cluster)
	}
	fresh := &State{
		Format: stateFormat, Kind: kindPlanned, Began: now(), Namespaces: o.Namespaces,
		From: Party{from.Cluster, o.From.Nodes()}, To: Party{to.Cluster, o.To.Nodes()},
	}
	if len(fresh.Namespaces) == 0 {
		fresh.Namespaces = slices.Sorted(slices.Values(from.Namespaces))
	}
	if len(fresh.Namespaces) == 0 {
		return nil, false, failure.New(failure.NotFound, "", "cluster %s has no namespace", from.Cluster)
	}
	fresh.Namespaces = WithDatabases(from, fresh.Namespaces)
	o.Verify = cmp.Or(o.Verify, VerifyBefore)
	if r, done, err = open(ctx, o, fresh, PlannedSteps()); err == nil {
		r.named = homes(from, r.state.Namespaces)
	}
	return r, done, err
}

// open opens the state file and continues from its content.
func open(ctx context.Context, o Options, fresh *State, steps []Step) (r *Run, done bool, err error) {
	if r, done, err = openState(ctx, o, fresh, steps); err != nil {
		return nil, false, err
	}
	if err := addChangefeedSteps(r); err != nil {
		r.Close()
		return nil, false, err
	}
	return r, done, nil
}

func openState(ctx context.Context, o Options, fresh *State, steps []Step) (r *Run, done bool, err error) {
	if o.File == "" {
		o.File = fmt.Sprintf("zankv-%s-%s-%s.json", fresh.Kind, fresh.From.Cluster, fresh.To.Cluster)
	}
	f, kept, err := openFile(o.File, o.DryRun)
	if err != nil {
		return nil, false, err
	}
	r = &Run{Options: o, steps: steps, file: f, state: fresh, fresh: fresh}
	if kept == nil {
		return r, false, nil
	}
	if kept.Kind != fresh.Kind || kept.From.Cluster != fresh.From.Cluster || kept.To.Cluster != fresh.To.Cluster {
		r.Close()
		return nil, false, failure.New(failure.Invalid, "name another file with --state", "%s is the state of a %s from %s to %s", o.File, kept.Kind, kept.From.Cluster, kept.To.Cluster)
	}
	switch {
	case kept.Aborted != "":
		r.aborted = kept.Aborted
	case kept.Finished != "":
		if done, err = r.asLeft(ctx, kept); err != nil {
			r.Close()
			return nil, false, err
		}
		if done {
			r.state = kept
		}
	case len(o.Namespaces) > 0 && !slices.Equal(homes(nil, o.Namespaces), homes(nil, kept.Namespaces)):
		r.Close()
		return nil, false, failure.New(failure.Refused, "leave --namespace out to resume it, or first undo it with "+
			"--abort",
			"a %s of namespaces %s is under way, see %s", kept.Kind, strings.Join(kept.Namespaces, ", "), o.File)
	default:
		r.state = kept
	}
	return r, done, nil
}

// asLeft reports whether clients can still write to To, as after a finished switch. If they can't,
// the clusters were switched back, and a new switch may begin. The same holds if the finished switch
// left out a namespace or database that is still to be switched.
func (r *Run) asLeft(ctx context.Context, kept *State) (bool, error) {
	for _, ns := range kept.Namespaces {
		to, err := rolesOf(ctx, r.To, ns)
		if err != nil {
			return false, err
		}
		if to.Closed() {
			return false, nil
		}
	}
	for _, ns := range slices.DeleteFunc(slices.Clone(r.fresh.Namespaces), kept.lists) {
		if done, err := r.switched(ctx, ns); err != nil || !done {
			return false, err
		}
	}
	return true, nil
}

// switched reports whether a namespace has the roles that the switch would give it.
func (r *Run) switched(ctx context.Context, namespace string) (bool, error) {
	if r.fresh.Kind == kindPlanned {
		if from, err := rolesOf(ctx, r.From, namespace); err != nil || !from.Closed() {
			return false, err
		}
	}
	to, err := rolesOf(ctx, r.To, namespace)
	if err != nil {
		return false, err
	}
	return to.Open(), nil
}

// Close releases the state file, and ends the comparisons.
func (r *Run) Close() {
	for _, c := range r.compared {
		c.Close()
	}
	r.file.close()
}

// State returns the state of the switch. The Run owns it.
func (r *Run) State() *State { return r.state }

// Steps returns the steps of the Run.
func (r *Run) Steps() []Step { return r.steps }

// Aborted returns when an earlier run was undone, or "" if something was begun since.
func (r *Run) Aborted() string { return r.aborted }

// Begun reports whether a step was begun and not undone.
func (r *Run) Begun() bool { return len(r.state.Steps) > 0 && r.state.Aborted == "" }
