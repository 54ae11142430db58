package switchover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// allSteps returns the steps of a planned switch.
func (p *planned) allSteps() []step {
	from, to := p.link.From.ID, p.link.To.ID
	says := func(format string, args ...any) func() string {
		return func() string { return fmt.Sprintf(format, args...) }
	}
	back := func(plan func() string) func() string {
		if p.NoReverse {
			return says("nothing: --no-reverse")
		}
		return plan
	}
	steps := []step{
		{stepCheck, "both clusters are healthy, and the old primary replicates to the new one", p.check, nil},
		{stepStop, "close the old primary to clients", p.stopWrites,
			says(`close %s: clients get "The cluster is only allowing syncer write"`, from)},
		{stepCatchUp, "wait until the new primary has all writes", p.catchUp,
			says("wait until %s has all writes of %s", to, from)},
		{stepVerify, "compare the data of both clusters", p.verify, p.comparison.plan},
		{stepDrain, "let the old primary's changefeeds deliver their last changes", p.drain, func() string {
			return "pause after their last change: " + moving(p.journal.Application.Moves)
		}},
		{stepFeed, "keep the link from the old primary running", p.carriers.keepFeeds,
			says("leave the changefeeds from %s to %s running", from, to)},
		{stepAdopt, "start the reverse link at the new primary's positions, without a full sync", p.carriers.adopt,
			back(says("record the current positions of %s in %s as the start of the reverse link", to, from))},
		{stepReverse, "replicate from the new primary to the old one", p.carriers.startReverse, back(func() string {
			return fmt.Sprintf("resume the changefeeds of %s that lead to %s, or wait for: %s", to, from,
				p.carriers.syncCommand())
		})},
		{stepOpen, "open the new primary to clients", p.open, says("let %s hand over to %s, and open that", from, to)},
		takeOverStep(p.run, p.takeOver),
	}
	return slices.DeleteFunc(steps, func(s step) bool {
		return !p.Changefeeds && (s.name == stepDrain || s.name == stepTakeOver)
	})
}

// check checks whether the switch can begin, and does whatever can be done while clients write.
func (p *planned) check(ctx context.Context) (found string, err error) {
	r, j := p.roles, p.journal
	j.Namespaces = slices.Sorted(maps.Keys(r.a.only(p.active).since()))
	p.carriers.unopened = r.unopened(p.active)
	for _, name := range p.active {
		if r.a[name].Closed() {
			p.warn("clients can't write to namespace %s of %s already", name, p.link.From.ID)
		}
		if r.b[name].SomeOpen() {
			p.warn("clients can write to namespace %s of %s (continuing because of --force)", name, p.link.To.ID)
		}
	}
	if found, err = (preflight{p.run}).check(ctx, p.active); err != nil {
		return "", err
	}
	var same string
	for _, do := range []func() error{
		func() error { return p.carriers.carried(ctx) },
		func() (err error) { p.comparison.thirds, err = p.carriers.findRelays(ctx); return err },
		func() error { return checkApplication(ctx, p.run) },
		func() error { return checkChangefeeds(ctx, p.run) },
		func() (err error) { same, err = p.comparison.before(ctx); return err },
	} {
		if err := do(); err != nil {
			return "", err
		}
	}
	if p.DryRun {
		return found + same, cmp.Or(p.carriers.awaitForward(ctx), p.carriers.wayBack(ctx))
	}
	if err := p.carriers.prepareReverse(ctx); err != nil {
		return "", err
	}
	if err := p.carriers.awaitForward(ctx); err != nil {
		return "", err
	}
	if err := j.save(); err != nil {
		return "", err
	}
	return found + same, p.comparison.follow(ctx)
}

// stopWrites closes From to clients. The check may have taken hours, so it reads the roles again first.
func (p *planned) stopWrites(ctx context.Context) (_ string, err error) {
	r, j := p.roles, p.journal
	for _, name := range p.active {
		r.feeds[name] = feedsOf(j.Application.Moves, name)
	}
	if r.a.some(func(a *primacy.Side) bool { return !a.Open() }) {
		if r.others, err = links.Others(ctx, p.link, r.names); err != nil {
			return "", err
		}
	}
	for _, do := range []func() error{
		func() error { return r.read(ctx) },
		func() error { return r.reach(ctx, p.active, primaries.Begin) },
		func() error { return p.expect(primaries.Begin) },
		p.noNewDatabase,
		func() error { _, err := r.send(ctx, p.active, primaries.Begin); return err },
		func() error { return r.reach(ctx, p.active, primaries.Commit) },
		func() error { return p.expect(primaries.Commit) },
		p.noNewDatabase,
	} {
		if err := do(); err != nil {
			return "", err
		}
	}
	closed := r.a.only(p.active)
	j.Closed, j.Targets = texts(closed.since()), texts(closed.lastEvents())
	return fmt.Sprintf("clients can't write to %s: %s", p.link.From.ID, describe(j.Closed)), nil
}

// expect returns errOvertaken unless the action is the next one of every active namespace.
func (p *planned) expect(action primaries.Action) error {
	if len(p.roles.due(p.active, action)) < len(p.active) {
		return errOvertaken
	}
	return nil
}

// noNewDatabase returns errNewDatabase if From has a database that wasn't checked.
func (p *planned) noNewDatabase() error {
	added := slices.DeleteFunc(slices.Sorted(maps.Keys(p.roles.a.only(p.active).since())), p.journal.lists)
	if len(added) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s. The switch begins again, and clients can write meanwhile",
		errNewDatabase, strings.Join(added, ", "))
}

// verify also carries the users and settings that have changed since the step check.
func (p *planned) verify(ctx context.Context) (found string, err error) {
	err = together(ctx, func(ctx context.Context) error { return carryLastSettings(ctx, p.run) },
		func(ctx context.Context) (err error) {
			found, err = p.comparison.verify(ctx, p.roles.a.only(p.active).since())
			return err
		})
	return found, err
}

// open commits all namespaces, and then opens them in To.
func (p *planned) open(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoWithin+stall)
	defer cancel()
	r := p.roles
	for _, action := range []primaries.Action{primaries.Commit, primaries.Accept} {
		if err := r.reach(ctx, p.active, action); err != nil {
			return "", err
		}
		if err := r.pass(ctx, p.active, action); err != nil {
			return "", err
		}
	}
	if err := r.reach(ctx, p.active, primaries.TakeOver); err != nil {
		return "", err
	}
	opened := r.b.only(p.active)
	if !opened.all((*primacy.Side).Open) { // it was closed again: the final verdict says so
		return p.link.To.ID + " has taken over", nil
	}
	p.journal.Opened = texts(opened.since())
	return fmt.Sprintf("clients can write to %s: %s", p.link.To.ID, describe(p.journal.Opened)), nil
}
