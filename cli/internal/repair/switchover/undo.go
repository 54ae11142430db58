package switchover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// undo ends the switches that primaries.Next doesn't want continued, and resumes their changefeeds. Reopening
// From comes first. It reports whether there was such a switch.
func (p *planned) undo(ctx context.Context) (undone bool, err error) {
	r := p.roles
	if r.intent.Abort && r.committed() != "" {
		return false, failure.New(failure.Refused, "", "%s has handed over a namespace of this switch", p.link.From.ID)
	}
	if err := r.settle(ctx, r.names); err != nil {
		return false, err
	}
	names := r.due(r.names, primaries.Undo, primaries.Resume)
	if len(names) == 0 {
		return false, nil
	}
	if p.DryRun {
		p.say(Line{Step: stepStop, State: Proposed, Message: "would be undone"})
		return true, nil
	}
	return true, p.undoNamespaces(ctx, names)
}

func (p *planned) undoNamespaces(ctx context.Context, names []string) error {
	r := p.roles
	if len(r.due(names, primaries.Undo)) > 0 {
		if _, err := r.send(ctx, names, primaries.Undo); err != nil {
			return err
		}
		if len(r.due(names, primaries.Undo)) > 0 {
			return errOvertaken
		}
		p.say(Line{Step: stepStop, State: Undone, Message: p.roleOfFrom()})
	}
	var resumed []string
	aborted := r.a // a read below replaces r.a
	for _, name := range r.due(names, primaries.Resume) {
		side := aborted[name]
		err := resumeFeeds(ctx, r.from, p.From, name, side)
		// Another run may have ended the same switch. An error would suggest a failover, although clients can write.
		if errors.Is(err, errOvertaken) && r.read(ctx) == nil {
			if now := r.a[name].Switch; now == nil || now.ID != side.Switch.ID {
				continue
			}
		}
		if err != nil {
			return err
		}
		resumed = append(resumed, name)
		p.say(Line{Step: stepDrain, State: Undone, Message: "resumed the changefeeds of " + name})
	}
	return r.pass(ctx, resumed, primaries.Resume)
}

// undoOwn undoes this run's switch, unless it has committed a namespace. It goes on after Ctrl-C.
func (p *planned) undoOwn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoWithin)
	defer cancel()
	r := p.roles
	if err := r.read(ctx); err != nil || r.committed() != "" {
		return err
	}
	own := slices.DeleteFunc(slices.Clone(r.names), func(name string) bool {
		return r.a[name].Switch == nil || r.a[name].Switch.ID != r.intent.Switch
	})
	r.intent.Abort, r.intent.Force = true, false
	defer func() { r.intent.Abort, r.intent.Force = false, p.Force }()
	if len(r.due(own, primaries.Undo, primaries.Resume)) == 0 {
		return nil
	}
	p.carriers.flowsBack, p.journal.Steps, p.journal.Closed, p.journal.Targets = "", nil, nil, nil
	p.undone = true
	return p.undoNamespaces(ctx, own)
}

// stopped undoes a switch that failed, if it can. It adds to the error where clients can write.
func (p *planned) stopped(ctx context.Context, err error) error {
	f := explain(err)
	if p.DryRun {
		return p.recoveryAdvice(f)
	}
	r, checking := p.roles, p.current == stepCheck && p.roles.a.all((*primacy.Side).Open)
	p.undone = false
	switch failed := p.undoOwn(ctx); {
	case failed != nil && checking:
		return advise(f, "Nothing was switched")
	case failed != nil:
		f.Message += ". Undoing it failed too: " + explain(failed).Message
		return advise(f, "Clients may be unable to write. If %s is dead: zankv-repair failover --to %s "+
			"--from-nodes %s%s. Otherwise this says what to run: zankv-repair status --clusters %[3]s,%[2]s",
			p.link.From.ID, p.To, p.From, p.flags())
	case len(p.active) > 0 && len(r.due(r.names, primaries.Done)) == len(r.names): // by another run
		p.journal.Steps = nil
		return p.end(Finished, p.finalMessage())
	case errors.Is(err, errOvertaken):
		f.Code = failure.Conflict
	case checking && r.a.all((*primacy.Side).Open) && !r.b.some((*primacy.Side).SomeOpen):
		return advise(f, "Nothing was switched")
	}
	if p.undone && r.a.only(p.active).all((*primacy.Side).Open) {
		if err := p.end(Aborted, p.roleOfFrom()); err != nil {
			f.Message += ". " + err.Error()
		}
		return advise(f, "Clients can write to %s again, as before", p.link.From.ID)
	}
	return p.recoveryAdvice(f)
}

// roleOfFrom describes From after an undo.
func (p *planned) roleOfFrom() string {
	if p.roles.a.some((*primacy.Side).SomeOpen) {
		return "clients can write to " + p.link.From.ID + " as before"
	}
	return p.link.From.ID + " stays closed"
}

// recoveryAdvice adds to a failure what status would say of the last answers: the primary, and the next command.
func (p *planned) recoveryAdvice(f *failure.Failure) error {
	r := p.roles
	all := map[string][]primaries.Cluster{}
	for _, name := range r.names {
		var others []string
		for _, other := range r.others[name] {
			others = append(others, other.Cluster)
		}
		all[name] = []primaries.Cluster{
			{Side: r.a[name], Nodes: p.From.String(), HTTP: p.From.HTTP(), Neighbours: others,
				Targets: []string{p.link.To.ID}},
			{Side: r.b[name], Nodes: p.To.String(), HTTP: p.To.HTTP()},
		}
	}
	var said []string
	for _, v := range primaries.Judge(all) {
		text := "Clients can write to " + strings.Join(v.Open, " and ")
		if len(v.Open) == 0 {
			text = "Clients can write to neither cluster"
		}
		if !r.a[v.Namespace].Known() || !r.b[v.Namespace].Known() {
			text = "A cluster doesn't answer"
		}
		if advice := v.Advice(); advice != "" &&
			(v.Switch != nil || r.a[v.Namespace].Known() && r.b[v.Namespace].Known()) {
			text += ": " + advice
		} else if v.Warning != "" || len(v.Open) == 0 {
			text += fmt.Sprintf(". This names the primary: zankv-repair status --clusters %s,%s", p.From, p.To)
		} else if len(v.Open) == 2 {
			text += fmt.Sprintf(". Close the standby: zankv-repair close --nodes %s --namespace %s", p.To, v.Namespace)
		}
		if !slices.Contains(said, text) {
			said = append(said, text)
		}
	}
	return advise(f, "%s", strings.Join(said, ". "))
}
