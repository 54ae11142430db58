package switchover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/succession"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

func takeOverStep(r *run, do func(context.Context) (string, error)) step {
	return step{stepTakeOver, "continue the changefeeds in the new primary", do, func() string {
		return "create in " + r.link.To.ID + ": " + moving(r.journal.Application.Moves)
	}}
}

func moving(moves []succession.Move) string {
	var ids []string
	for _, m := range moves {
		ids = append(ids, m.Spec.ID)
	}
	return cmp.Or(strings.Join(ids, ", "), "none")
}

// feedsOf returns the moves of a namespace and its databases, as its record has them.
func feedsOf(moves []succession.Move, namespace string) (feeds []primacy.Feed) {
	for _, m := range moves {
		for number := range database.Count {
			if m.Spec.Namespace == database.Name(namespace, number) {
				feeds = append(feeds, primacy.Feed{ID: m.Spec.ID, Paused: m.Spec.Paused, Drained: m.Drained})
			}
		}
	}
	return feeds
}

// movesOf returns the moves of a record's changefeeds, without those that its cluster has retired.
func movesOf(ctx context.Context, c *client.Cluster, namespace string, side *primacy.Side,
) (moves []succession.Move, err error) {
	if side.Switch == nil || len(side.Switch.Feeds) == 0 {
		return nil, nil
	}
	own, err := c.Profile(namespace).Profile(ctx)
	if err != nil {
		return nil, client.Wrong("the changefeeds of "+namespace, err)
	}
	for _, f := range side.Switch.Feeds {
		if spec := own.Changefeed(f.ID); spec != nil {
			spec.Paused = f.Paused
			moves = append(moves, succession.Move{From: side.Cluster, Spec: *spec, Drained: f.Drained})
		}
	}
	return moves, nil
}

// movesAtOnce bounds the changefeeds that a step works on in parallel.
const movesAtOnce = 16

// eachMove calls do for the moves in parallel, with a cluster's service. A failure stops no other call.
func eachMove(moves []succession.Move, c *client.Cluster, do func(*succession.Move, *admin.Client) error) error {
	service, err := admin.Dial(c.Nodes())
	if err != nil {
		return err
	}
	defer service.Close()
	var group errgroup.Group
	group.SetLimit(movesAtOnce)
	for i := range moves {
		group.Go(func() error { return do(&moves[i], service) })
	}
	return group.Wait()
}

// unchanged returns a check that a namespace's record still has the revision that was read.
func unchanged(roles cluster, namespace string, read *primacy.Side) succession.Check {
	return func(ctx context.Context) error {
		now, err := roles.Sides(ctx, []string{namespace}, 0)
		if err == nil && (now[namespace].Revision != read.Revision || now[namespace].State != read.State) {
			return errOvertaken
		}
		return err
	}
}

const unlessForced = "--force moves it anyway, which may leave a gap"

// checkChangefeeds refuses a planned switch if a changefeed can't deliver its last changes.
func checkChangefeeds(ctx context.Context, r *run) error {
	err := eachMove(r.journal.Application.Moves, r.From, func(m *succession.Move, from *admin.Client) error {
		stuck, err := m.Unready(ctx, from)
		if stuck == nil {
			return err
		}
		remedy := "resume it"
		if stuck.State == changefeed.Failed { // it would fail again, for example at the gap of a failback's full sync
			remedy = fmt.Sprintf("`zankv-cdc doctor --nodes %s -c %s` says what it needs", r.From, stuck.Spec.ID)
		}
		return failure.New(failure.Refused, remedy+"; "+unlessForced, "changefeed %s of %s is %s",
			stuck.Spec.ID, m.From, stuck.State)
	})
	if err != nil && failure.Of(err).Code == failure.Refused {
		return r.refuseUnlessForced(failure.Of(err))
	}
	return err
}

// checkLeftFeeds refuses --changefeeds for a switch that was finished without them.
func (p *planned) checkLeftFeeds(ctx context.Context) error {
	if !p.Changefeeds {
		return nil
	}
	for _, name := range p.roles.names {
		from, err := p.From.Profile(name).Profile(ctx)
		to, unread := p.To.Profile(name).Profile(ctx)
		if err = cmp.Or(err, unread); err != nil {
			return client.Wrong("the changefeeds of "+name, err)
		}
		moves, _ := succession.Plan(from, to)
		if slices.ContainsFunc(moves, func(m succession.Move) bool { return to.Changefeed(m.Spec.ID) == nil }) {
			return failure.New(failure.Refused, "leave --changefeeds out, and create them in "+p.link.To.ID+
				" with zankv-cdc changefeed create --nodes "+p.To.String()+" --take-over",
				"%s was opened without its changefeeds", p.link.To.ID)
		}
	}
	return nil
}

// drain comes before To is opened. Afterwards From gets To's changes, and would deliver them too.
func (p *planned) drain(ctx context.Context) (string, error) {
	r := p.roles
	var all []succession.Move
	for _, name := range r.due(p.active, primaries.Commit) {
		moves, err := movesOf(ctx, p.From, name, r.a[name])
		if err != nil {
			return "", err
		}
		if err := p.drainMoves(ctx, name, moves); err != nil {
			return "", err
		}
		// With other writers, or with unequal contents, the two logs have no common point. A run that continues
		// another one doesn't know about either.
		for i := range moves {
			moves[i].Drained = moves[i].Drained && !p.Force && !p.comparison.thirds && p.journal.has(stepVerify)
		}
		r.feeds[name], all = feedsOf(moves, name), append(all, moves...)
	}
	p.journal.Application.Moves = all
	return "paused: " + moving(all), nil
}

func (p *planned) drainMoves(ctx context.Context, name string, moves []succession.Move) error {
	side := p.roles.a[name]
	ends, current := sides{name: side}.lastEvents(), unchanged(p.roles.from, name, side)
	within := max(p.MaxLag, settle)
	err := eachMove(moves, p.From, func(m *succession.Move, from *admin.Client) error {
		return m.Drain(ctx, from, ends, within, current)
	})
	if errors.Is(err, succession.ErrBehind) {
		return p.refuseUnlessForced(failure.New(failure.Unavailable,
			fmt.Sprintf("see zankv-cdc doctor --nodes %s, or allow more time with --max-lag; %s", p.From, unlessForced),
			"%v", err))
	}
	return err
}

// resumeFeeds resumes the changefeeds of a switch that has ended without a grant.
func resumeFeeds(ctx context.Context, roles cluster, c *client.Cluster, namespace string, side *primacy.Side) error {
	moves, err := movesOf(ctx, c, namespace, side)
	if err != nil {
		return err
	}
	return resume(ctx, c, moves, unchanged(roles, namespace, side))
}

func resume(ctx context.Context, c *client.Cluster, moves []succession.Move, current succession.Check) error {
	return eachMove(moves, c, func(m *succession.Move, from *admin.Client) error { return m.Resume(ctx, from, current) })
}

// ResumeUnmoved resumes the changefeeds that a switch has paused in From, if To has no successor for them. side is
// From's record.
func ResumeUnmoved(ctx context.Context, l links.Link, namespace string, side *primacy.Side) (ids []string, err error) {
	moves, err := movesOf(ctx, l.From.Cluster, namespace, side)
	if err != nil || len(moves) == 0 {
		return nil, err
	}
	there, err := l.To.Profile(namespace).Profile(ctx)
	if err != nil {
		return nil, client.Wrong("the changefeeds of "+namespace, err)
	}
	moves = slices.DeleteFunc(moves, func(m succession.Move) bool { return m.Spec.Paused || m.HasSuccessor(there) })
	for _, m := range moves {
		ids = append(ids, m.Spec.ID)
	}
	return ids, resume(ctx, l.From.Cluster, moves, unchanged(l.From.Cluster, namespace, side))
}

// takeOver continues the changefeeds in To, and removes them in From.
func (p *planned) takeOver(ctx context.Context) (string, error) {
	r := p.roles
	var all []succession.Move
	for _, name := range r.due(p.active, primaries.TakeOver) {
		moves, err := movesOf(ctx, p.From, name, r.a[name])
		if err != nil {
			return "", err
		}
		if len(moves) > 0 { // a run that was held up must not bring them back after a later switch
			if err := together(ctx, unchanged(r.from, name, r.a[name]), unchanged(r.to, name, r.b[name])); err != nil {
				return "", err
			}
			if moves, err = p.leaveOutgrown(ctx, name, moves); err != nil {
				return "", err
			}
		}
		// After another opening or closing, To's positions aren't those at which it took over.
		seamless := r.b[name].Open() && r.b[name].Generation == r.a[name].Switch.Grant.To.Generation
		for _, m := range moves {
			m.Drained = m.Drained && seamless
			all = append(all, m)
		}
	}
	err := eachMove(all, p.From, func(m *succession.Move, from *admin.Client) error { return m.KeepGaps(ctx, from) })
	if err != nil {
		return "", err
	}
	said, err := takeOver(ctx, p.run, all, texts(r.b.since()))
	if err != nil {
		return "", err
	}
	return said, eachMove(all, p.From, func(m *succession.Move,
		from *admin.Client) error {
		return m.Retire(ctx, from)
	})
}

// leaveOutgrown returns the moves that are still possible. If a cluster has grown since the check, the changefeeds go
// on in From, as they do if the check finds that.
func (p *planned) leaveOutgrown(ctx context.Context, name string, moves []succession.Move) ([]succession.Move, error) {
	from, err := p.From.Profile(name).Profile(ctx)
	to, unread := p.To.Profile(name).Profile(ctx)
	if err = cmp.Or(err, unread); err != nil || from.SamePartitions(to) {
		return moves, client.Wrong("the changefeeds of "+name, err)
	}
	resumed, err := ResumeUnmoved(ctx, p.link, name, p.roles.a[name])
	for _, id := range resumed {
		p.warn("%s", succession.Stay{ID: id, Reason: succession.Unequal(from, to)})
	}
	return slices.DeleteFunc(moves, func(m succession.Move) bool { return !m.HasSuccessor(to) }), err
}

// takeOver defines the successors of some changefeeds in To, and waits until they write. opened has the positions at
// which To was opened.
func takeOver(ctx context.Context, r *run, moves []succession.Move, opened map[string][]string) (string, error) {
	var earlier sync.Map
	err := eachMove(moves, r.To, func(m *succession.Move, to *admin.Client) error {
		existed, err := m.TakeOver(ctx, to, r.link.To.ID, opened)
		if err != nil {
			return err
		}
		earlier.Store(m.Spec.ID, existed)
		why, err := m.AwaitStart(ctx, to)
		if err != nil || why == "" {
			return err
		}
		return failure.New(failure.Unavailable,
			fmt.Sprintf("see zankv-cdc changefeed query --nodes %s -c %s", r.To, m.Spec.ID),
			"%s doesn't continue its topic: %s", r.link.To.ID, why)
	})
	gapped, unread := nameGaps(ctx, r, moves)
	var all, said []string
	for _, m := range moves {
		if existed, _ := earlier.Load(m.Spec.ID); existed == true {
			said = append(said, "an earlier run has moved "+m.Spec.ID)
			continue
		}
		how := "with a snapshot"
		switch {
		case m.Spec.Paused:
			how = "paused"
		case gapped[m.Spec.ID]:
			how = "with a gap"
		case m.Seamless():
			how = "with the next change"
		case m.Spec.ContinuesFromLog():
			how = "with the first change that its topic lacks"
		}
		all = append(all, fmt.Sprintf("%s (%s)", m.Spec.ID, how))
	}
	if len(all) > 0 {
		said = slices.Insert(said, 0, r.link.To.ID+" continues "+strings.Join(all, ", "))
	}
	return cmp.Or(strings.Join(said, "; "), "there is none"), cmp.Or(err, unread)
}
