package switchover

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/cdc/succession"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// The steps of a switch with Options.Changefeeds.
const (
	stepDrain    = "drain"
	stepTakeOver = "take-over"
)

// addChangefeedSteps adds the steps that move changefeeds, if the options or the state ask for them.
func addChangefeedSteps(r *Run) error {
	a := &r.state.Application
	if r.Changefeeds && !a.Changefeeds && r.state.begun(stepOpen) != nil {
		return failure.New(failure.Refused, "leave --changefeeds out, and create them in "+r.state.To.Cluster+
			" with zankv-cdc changefeed create --take-over",
			"%s was opened without its changefeeds", r.state.To.Cluster)
	}
	if a.Changefeeds = a.Changefeeds || r.Changefeeds; !a.Changefeeds {
		return nil
	}
	r.fresh.Application.Changefeeds = true
	if i := slices.IndexFunc(r.steps, func(s Step) bool { return s.Name == stepVerify }); i >= 0 {
		r.steps = slices.Insert(r.steps, i+1, Step{
			Name: stepDrain, Title: "let the old primary's changefeeds deliver their last changes",
			Changes: true, Do: drainChangefeeds, Undo: resumeChangefeeds,
			Plan: func(r *Run) string { return "pause after their last change: " + moving(r) },
		})
	}
	r.steps = append(r.steps, Step{
		Name: stepTakeOver, Title: "continue the changefeeds in the new primary",
		Changes: true, Do: takeOverChangefeeds,
		Plan: func(r *Run) string { return "create in " + r.state.To.Cluster + ": " + moving(r) },
	})
	return nil
}

func moving(r *Run) string {
	var ids []string
	for _, m := range r.state.Application.Moves {
		ids = append(ids, m.Spec.ID)
	}
	if len(ids) == 0 {
		return "none"
	}
	return strings.Join(ids, ", ")
}

// movesAtOnce bounds the changefeeds that a step works on in parallel.
const movesAtOnce = 16

// eachMove calls do for the moves in parallel, with a cluster's service. A failure stops no other call.
func eachMove(r *Run, c *client.Cluster, do func(*succession.Move, *admin.Client) error) error {
	service, err := admin.Dial(c.Nodes())
	if err != nil {
		return err
	}
	defer service.Close()
	var group errgroup.Group
	group.SetLimit(movesAtOnce)
	for i := range r.state.Application.Moves {
		group.Go(func() error { return do(&r.state.Application.Moves[i], service) })
	}
	return group.Wait()
}

const unlessForced = "--force moves it with a snapshot, in place of the changes that it hasn't delivered"

// checkChangefeeds refuses a planned switch if a changefeed can't deliver its last changes.
func checkChangefeeds(ctx context.Context, r *Run) error {
	err := eachMove(r, r.From, func(m *succession.Move, from *admin.Client) error {
		why, err := m.Unready(ctx, from)
		if why != "" {
			return failure.New(failure.Refused, "resume it; "+unlessForced, "%s", why)
		}
		return err
	})
	if err != nil && failure.Of(err).Code == failure.Refused {
		return r.refuseUnlessForced(failure.Of(err))
	}
	return err
}

// drainChangefeeds comes before To is opened. Afterwards From gets To's changes, and would deliver them too.
func drainChangefeeds(ctx context.Context, r *Run) (_ string, err error) {
	ends := map[string][]event.Position{}
	for ns, texts := range r.state.Targets {
		if ends[ns], err = r.parsed(texts); err != nil {
			return "", err
		}
	}
	within, cancel := context.WithTimeout(ctx, max(r.MaxLag, settle))
	defer cancel()
	err = eachMove(r, r.From, func(m *succession.Move, from *admin.Client) error { return m.Drain(within, from, ends) })
	if err != nil && ctx.Err() == nil {
		err = r.refuseUnlessForced(failure.New(failure.Unavailable,
			fmt.Sprintf("see zankv-cdc doctor --nodes %s, or allow more time with --max-lag; %s", r.From, unlessForced),
			"a changefeed hasn't delivered its last changes: %v", err))
	}
	// With other writers, or with unequal contents, the two logs have no common point.
	for i := range r.state.Application.Moves {
		m := &r.state.Application.Moves[i]
		m.Drained = m.Drained && !r.Force && !r.thirds.any
	}
	return "paused: " + moving(r), err
}

func resumeChangefeeds(ctx context.Context, r *Run) (string, error) {
	return "resumed: " + moving(r),
		eachMove(r, r.From, func(m *succession.Move, from *admin.Client) error { return m.Resume(ctx, from) })
}

func takeOverChangefeeds(ctx context.Context, r *Run) (string, error) {
	err := eachMove(r, r.To, func(m *succession.Move, to *admin.Client) error {
		return m.TakeOver(ctx, to, r.state.To.Cluster, r.state.Opened)
	})
	if err == nil && r.state.Kind == kindPlanned {
		err = eachMove(r, r.From, func(m *succession.Move, from *admin.Client) error { return m.Retire(ctx, from) })
	}
	var all []string
	for _, m := range r.state.Application.Moves {
		how := "with a snapshot"
		switch {
		case m.Spec.Paused:
			how = "paused"
		case m.Seamless():
			how = "with the next change"
		}
		all = append(all, fmt.Sprintf("%s (%s)", m.Spec.ID, how))
	}
	if len(all) == 0 {
		return "there is none", err
	}
	return r.state.To.Cluster + " continues " + strings.Join(all, ", "), err
}
