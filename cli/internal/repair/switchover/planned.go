package switchover

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// undoWithin limits the calls that must go on after Ctrl-C, so that clients find a cluster to write to.
const undoWithin = time.Minute

// errNewDatabase makes a planned switch go back and begin again. To prepare a database takes
// seconds, and clients should be able to write meanwhile.
var errNewDatabase = errors.New("a database was first used during the switch")

// planned is a switch between two clusters that work.
type planned struct {
	*run
	roles      *roles
	carriers   *carriers
	comparison *comparison
	// active are the namespaces that the steps work on, without their databases.
	active []string
	undone bool // undoOwn has found something to undo
}

// Planned switches from From to To, or continues such a switch. nil promises that To was read as open, and
// From as closed.
func Planned(ctx context.Context, o Options) error {
	p, err := openPlanned(ctx, o, false)
	if err != nil {
		return err
	}
	defer p.close()
	if err := p.carryOut(ctx); err != nil {
		return p.stopped(ctx, err)
	}
	if kept := p.journal.kept; len(p.journal.Steps) == 0 && kept != nil && kept.Finished != "" {
		p.say(Line{State: Finished, Message: "it was done at " + kept.Finished + ", see " + p.journal.file.path})
		return nil
	}
	return p.end(Finished, p.finalMessage())
}

// Abort undoes a planned switch that isn't committed.
func Abort(ctx context.Context, o Options) error {
	p, err := openPlanned(ctx, o, true)
	if err != nil {
		return err
	}
	defer p.close()
	r := p.roles
	// Namespaces that an earlier switch has moved count only if there is nothing else.
	names := slices.DeleteFunc(r.a.names(), func(name string) bool { return r.a[name].Switch == nil })
	if len(names) == 0 {
		names = r.names
	}
	undone, err := p.undo(ctx)
	if err == nil {
		err = r.reach(ctx, names, primaries.Undo)
	}
	switch kept := p.journal.kept; {
	case err != nil && r.b.all((*primacy.Side).Open) && r.a.all(isStandby):
		return advise(explain(err), "To switch back: zankv-repair switchover --from %s --to %s%s", p.To, p.From,
			p.flags())
	case err != nil:
		return p.recoveryAdvice(explain(err))
	case undone:
		return p.end(Aborted, p.roleOfFrom())
	case kept != nil && kept.Aborted != "" && r.a.all((*primacy.Side).Open):
		p.say(Line{State: Aborted, Message: "it was undone at " + kept.Aborted + ", see " + p.journal.file.path})
		return nil
	}
	return p.recoveryAdvice(failure.New(failure.NotFound, "", "nothing to undo: no switchover from %s to %s is under way",
		p.link.From.ID, p.link.To.ID))
}

func isStandby(s *primacy.Side) bool { return s.State == primacy.Standby }

// openPlanned reads both clusters. An abort can do without To.
func openPlanned(ctx context.Context, o Options, abort bool) (*planned, error) {
	from, err := o.From.Topology(ctx, "")
	if err != nil {
		return nil, err
	}
	names := o.Namespaces
	if len(names) == 0 {
		names = from.Namespaces
	}
	if len(names) == 0 {
		return nil, failure.New(failure.NotFound, "", "cluster %s has no namespace", from.Cluster)
	}
	o.Verify = cmp.Or(o.Verify, VerifyBefore)
	r := &run{Options: o, current: stepCheck}
	r.link = links.Link{From: links.End{Cluster: o.From, ID: from.Cluster}, To: links.End{Cluster: o.To}}
	p := &planned{run: r, carriers: &carriers{run: r}, comparison: newComparison(r), roles: &roles{
		flags: o.flags(),
		from:  o.From, to: o.To, names: links.Homes(from, names), feeds: map[string][]primacy.Feed{},
		intent: primaries.Intent{Abort: abort, Force: o.Force, Switch: rand.Text(), Nodes: o.To.Nodes()},
	}}
	if err := p.identify(ctx); err != nil {
		return nil, err
	}
	if r.journal, err = openJournal(&o, kindPlanned, r.link); err != nil {
		return nil, err
	}
	r.journal.Namespaces = links.WithDatabases(from, names)
	if err := p.findRecords(ctx); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

// identify finds To's id. If To doesn't answer an abort, From's record or the state file names it.
func (p *planned) identify(ctx context.Context) error {
	r := p.roles
	if err := r.read(ctx); err != nil {
		return err
	}
	id := r.b[r.names[0]].Cluster
	if r.silent != nil && r.intent.Abort {
		id = p.recordedTarget()
	}
	if id == "" {
		return r.silent
	}
	if id == p.link.From.ID {
		return failure.New(failure.Invalid, "name nodes of two clusters", "--from and --to are the same cluster, %s",
			id)
	}
	p.link.To.ID = id
	r.link = p.link
	for _, side := range r.b {
		side.Cluster = id
	}
	return nil
}

func (p *planned) recordedTarget() string {
	for _, side := range p.roles.a {
		if side.Switch != nil {
			return side.Switch.To.Cluster
		}
	}
	files, _ := filepath.Glob(fmt.Sprintf("zankv-%s-%s-*.json", kindPlanned, p.link.From.ID)) // ids are no patterns
	if p.File != "" {
		files = []string{p.File}
	}
	for _, path := range files {
		if kept, _ := (&file{path: path}).read(); kept != nil && slices.Equal(kept.To.Nodes, p.To.Nodes()) {
			return kept.To.Cluster
		}
	}
	return ""
}

// findRecords turns to the state file if a cluster keeps no records, or if the file has a switch that began
// before they did.
func (p *planned) findRecords(ctx context.Context) (err error) {
	r := p.roles
	unrecorded := !r.a.all(recorded) || r.silent == nil && !r.b.all(recorded)
	if unrecorded || !r.intent.Abort || p.journal.kept != nil {
		if r.others, err = links.Others(ctx, p.link, r.names); err != nil {
			return err
		}
	}
	if f := (&filed{p.run, map[string]*primacy.Side{}}); f.adoptRecords(r) || unrecorded {
		r.from, r.to = filedFrom{f}, filedTo{f}
		err = r.read(ctx)
	}
	p.Changefeeds = p.Changefeeds || r.a.some(func(a *primacy.Side) bool {
		return a.Switch != nil &&
			len(a.Switch.Feeds) > 0
	})
	if p.steps = p.allSteps(); unrecorded {
		p.warn("the clusters keep no record of this switch, so only %s has it: let nobody else switch them meanwhile. "+
			"They keep one for whole namespaces, after `placedriver ctl upgrade formats` in both", p.journal.file.path)
	}
	return err
}

func (p *planned) close() {
	p.comparison.close()
	p.journal.file.close()
}

// carryOut first ends what earlier runs have left, because clients wait for that. Then it switches the rest.
func (p *planned) carryOut(ctx context.Context) error {
	r := p.roles
	r.intent.Switch = cmp.Or(r.committed(), r.intent.Switch)
	if _, err := p.undo(ctx); err != nil {
		return err
	}
	if p.DryRun && len(r.due(r.names, primaries.Undo, primaries.Resume)) > 0 {
		return nil
	}
	if p.active = r.due(r.names, primaries.Commit, primaries.Accept, primaries.TakeOver); len(p.active) > 0 {
		if err := p.attempt(ctx, true); err != nil || p.DryRun {
			return err
		}
	}
	if r.a.all(recorded) && r.b.all(recorded) {
		r.from, r.to = p.From, p.To
	}
	for {
		if err := r.reach(ctx, r.names, primaries.Begin); err != nil {
			return err
		}
		if p.active = r.due(r.names, primaries.Begin); len(p.active) == 0 {
			return cmp.Or(r.reach(ctx, r.names, primaries.Done), p.checkLeftFeeds(ctx))
		}
		err := p.attempt(ctx, false)
		if errors.Is(err, errNewDatabase) { // a namespace has few databases, so this ends
			if err = p.undoOwn(ctx); err == nil {
				continue
			}
		}
		if err != nil || p.DryRun {
			return err
		}
		return r.reach(ctx, r.names, primaries.Done)
	}
}

// attempt carries out the steps for the active namespaces. If an earlier run has committed one, it has also
// checked and verified all.
func (p *planned) attempt(ctx context.Context, committed bool) error {
	for _, s := range p.steps {
		if committed && !slices.Contains([]string{stepCatchUp, stepDrain, stepOpen, stepTakeOver}, s.name) {
			p.say(Line{Step: s.name, State: Skipped, Message: "done in an earlier run"})
			continue
		}
		if s.name == stepStop && p.Timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, p.Timeout)
			defer cancel()
		}
		if err := p.do(ctx, s); err != nil {
			return err
		}
	}
	if p.DryRun {
		return nil
	}
	err := p.roles.pass(ctx, p.active, primaries.TakeOver)
	if err == nil || p.Changefeeds {
		return err
	}
	// To is open, and a grant that stays in From's record does no harm.
	p.warn("%s wasn't told that the switch is finished: %v", p.link.From.ID, err)
	for _, name := range p.roles.due(p.active, primaries.TakeOver) {
		p.roles.a[name].Switch = nil
	}
	return nil
}

func (p *planned) finalMessage() string {
	from, to := p.link.From.ID, p.link.To.ID
	if !p.journal.has(stepOpen) {
		return fmt.Sprintf("it was done before: clients can write to %s, and %s is closed", to, from)
	}
	text := fmt.Sprintf("clients can write to %s, and %s is closed (%s). Point them there. "+
		"The switch overrides syncer_write_only in the nodes' configuration",
		to, from, term.Count(len(p.roles.names), "namespace"))
	if p.NoReverse {
		text += ". No syncer replicates changes back yet: " + p.carriers.syncCommand()
	}
	return text
}
