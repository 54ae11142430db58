package switchover

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cli/internal/repair/report"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// Failover opens To although From is dead, and writes a report of what To has. It may be repeated. It fails
// with failure.Missing if To is open, but known to lack data. It leaves To closed while a full sync can be taken back.
func Failover(ctx context.Context, o Options) error {
	link, namespaces, err := findDead(ctx, &o)
	if err != nil {
		return err
	}
	f := &failover{run: &run{Options: o, link: link}}
	if f.journal, err = openJournal(&o, kindUnplanned, link); err != nil {
		return err
	}
	defer f.journal.file.close()
	f.journal.Namespaces, f.backlog.run, f.torn.run, f.facts.Link = namespaces, f.run, f.run, link
	f.steps = f.allSteps()
	for _, s := range f.steps {
		if err := f.do(ctx, s); err != nil {
			return f.stopped(err)
		}
	}
	if err := f.end(Finished, f.aftermath()); err != nil {
		return err
	}
	return f.missing()
}

// failover is a switch away from a dead cluster.
type failover struct {
	*run
	backlog backlog
	facts   report.Failover
	// from and to are by namespace, without databases. from is nil unless From has answered.
	from, to sides
	// repeated: To is the sole primary already, and From isn't seen open.
	repeated bool
	torn     torn
}

func (f *failover) allSteps() []step {
	steps := []step{
		{stepCheck, "the old primary is dead, and the standby is healthy", f.check, nil},
		{stepRecord, "record which writes of the old primary the standby has", f.record, func() string {
			return "write " + f.reportFile() + ".json and .txt"
		}},
		{stepOpen, "open the new primary to clients", f.open, func() string {
			return fmt.Sprintf("close what answers of %s, and make %s the only primary", f.link.From.ID, f.link.To.ID)
		}},
	}
	if f.Changefeeds {
		steps = append(steps, takeOverStep(f.run, func(ctx context.Context) (string, error) {
			said, err := takeOver(ctx, f.run, f.journal.Application.Moves, f.journal.Opened)
			if err == nil || ctx.Err() != nil {
				return said, err
			}
			lacking := failure.Of(err)
			lacking.Code = failure.Missing
			return "", lacking
		}))
	}
	return steps
}

// report collects the report. It keeps one that an earlier run has finished for the same opening, because
// From's last writes may have arrived since.
func (f *failover) report(ctx context.Context) (r *report.Report, err error) {
	a := &f.journal.Application
	f.facts.Namespaces, f.facts.Asked, f.facts.Topics = f.journal.Namespaces, f.Namespaces, f.backlog.topics
	f.facts.Lacks, f.facts.Missing, f.facts.Unchecked = a.Lacks, a.missing(), a.Unknown
	f.facts.LinkOptions, f.facts.SwitchOptions = a.options()
	if r = f.earlierReport(); r == nil {
		if r, err = f.facts.Report(ctx); err != nil {
			return nil, err
		}
		if r.Opened = f.journal.Opened; !f.DryRun {
			if err := r.Write(f.reportFile(), f.Commands); err != nil {
				return nil, fmt.Errorf("the report: %w", err)
			}
		}
	}
	f.journal.Missing, f.journal.Others, f.journal.Report = r.Missing, r.Others, f.reportFile()
	return r, nil
}

func (f *failover) earlierReport() *report.Report {
	r, err := report.Read(f.reportFile())
	if !f.repeated || err != nil || r.From != f.link.From.ID || r.To != f.link.To.ID {
		return nil
	}
	live := texts(f.to.since())
	for _, name := range f.to.names() {
		if !slices.Equal(r.Opened[name], live[name]) {
			return nil
		}
	}
	return r
}

// record writes the report of how much To has of From.
func (f *failover) record(ctx context.Context) (string, error) {
	r, err := f.report(ctx)
	if err != nil {
		return "", err
	}
	if r.Incomplete {
		f.warn("a full sync of %s was under way, so the data in %s is incomplete: see the report", r.From, r.To)
	}
	f.torn.show(r.Others)
	if len(r.Unreplicated) > 0 {
		f.warn("%s", r.NeverReached())
	}
	return fmt.Sprintf("%s.json and .txt list the writes that %s has of %s, up to %s. Not checked: %s",
		f.reportFile(), r.To, r.From, r.Until, strings.Join(r.Unchecked, "; ")), nil
}

func (f *failover) reportFile() string {
	if f.Report != "" {
		return strings.TrimSuffix(strings.TrimSuffix(f.Report, ".json"), ".txt")
	}
	return strings.TrimSuffix(f.journal.file.path, ".json") + ".report"
}

// fenceWithin bounds the attempt to close the old primary. Its clients' application waits meanwhile.
const fenceWithin = 2 * time.Second

// open closes what answers of From, and opens To. Then it writes the report again, with the positions from
// which clients could write, and with changes that arrived from From in the meantime.
func (f *failover) open(ctx context.Context) (_ string, err error) {
	if f.to, err = f.To.Sides(ctx, f.to.names(), 0); err != nil {
		return "", err
	}
	least := max(time.Now().UnixMilli(), f.journal.Application.Generation+1, f.from.generation()+1)
	fences, takes := map[string]nodeapi.Switch{}, map[string]nodeapi.Switch{}
	for name, side := range f.to {
		fence, take := primaries.Take(side, least)
		fence.Force, take.Force = f.Force, f.Force // only the audit log reads it
		if takes[name] = (nodeapi.Switch{Call: take}); f.from[name] != nil && leads(f.from[name]) {
			fences[name] = nodeapi.Switch{Call: fence}
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoWithin) // Ctrl-C must not leave both closed
	defer cancel()
	if len(fences) > 0 {
		fencing, cancel := context.WithTimeout(ctx, fenceWithin)
		got, err := send(fencing, f.From, f.from, fences)
		if cancel(); err != nil || !sidesOf(got).all((*primacy.Side).Closed) {
			f.warn("not all partitions of %s could be closed: keep its clients away until you have closed it",
				f.link.From.ID)
		}
	}
	if err := f.take(ctx, takes); err != nil {
		return "", err
	}
	f.journal.Opened = texts(f.to.since())
	if _, err := f.report(ctx); err != nil {
		return "", fmt.Errorf("clients can write to %s, but the report isn't complete: %w", f.link.To.ID, err)
	}
	return fmt.Sprintf("clients can write to %s: %s", f.link.To.ID, describe(f.journal.Opened)), nil
}

// take returns nil only if it has read To as open. A call that is refused as stale may be the repetition of
// one that took effect.
func (f *failover) take(ctx context.Context, takes map[string]nodeapi.Switch) error {
	got, err := send(ctx, f.To, f.to, takes)
	if err == nil {
		f.to, err = f.To.Sides(ctx, f.to.names(), 0)
	}
	if err != nil {
		return err
	}
	for name, side := range f.to {
		switch {
		case side.Open() && (side.Sole || !side.Recorded):
		case got[name].Refusal != nil:
			return failure.New(failure.Conflict, "", "namespace %s: %w", name, got[name].Refusal)
		default:
			return failure.New(failure.Unavailable, "check that each partition has a leader",
				"not all partitions of namespace %s were opened in %s. %s", name, side.Cluster, got[name].Error)
		}
	}
	// To may have been the old primary of a planned switch, whose target has died.
	for name, side := range f.to {
		if side.Switch == nil {
			continue
		}
		if err := resumeFeeds(ctx, f.To, f.To, name, side); err != nil {
			return err
		}
		finish := nodeapi.Switch{Call: &primacy.Call{Kind: primacy.Finish, Revision: &side.Revision}}
		if _, err := f.To.Switch(ctx, map[string]nodeapi.Switch{name: finish}); err != nil {
			return err
		}
	}
	return nil
}

// stopped adds to the error of a step whether To is open.
func (f *failover) stopped(err error) error {
	problem, to := explain(err), f.link.To.ID
	switch {
	case f.DryRun:
		return problem
	case f.journal.Opened != nil || f.repeated:
		return advise(problem, "Clients can write to %s: run the same command again to finish", to)
	case f.current == stepOpen:
		return advise(problem, "This shows whether %s is open: zankv-repair status --clusters %s", to, f.To)
	}
	return advise(problem, "Nothing was switched")
}

// aftermath returns the final message of an unplanned switch.
func (f *failover) aftermath() string {
	dead, from, to := f.link.From.ID, report.NodesOf(f.link.From.ID, strings.Join(f.journal.From.Nodes, ",")), f.To
	others, namespace := "", ""
	if names := f.to.names(); len(names) > 1 {
		namespace = " --namespace NAME"
	} else if len(names) == 1 && names[0] != "default" {
		namespace = " --namespace " + names[0]
	}
	if len(f.journal.Others) > 0 {
		others = fmt.Sprintf(". %s may have other last writes of %s: zankv-repair status --clusters %s "+
			"shows that, with the remedy", strings.Join(f.journal.Others, ", "), dead, to)
	}
	next := ": point them there"
	if len(f.torn.ways) > 0 {
		next = ", but a full sync has left it inconsistent. Before clients write, " + f.torn.advice()
	}
	return fmt.Sprintf("clients can write to %s%[8]s. When %[2]s is back, run zankv-repair failback "+
		"--from %[5]s --to %[4]s%[6]s, or follow the steps in %[3]s.txt. These list the unreplicated writes "+
		"of %[2]s, and the keys that still differ: zankv-repair loss --nodes %[4]s --survivor %[5]s%[7]s, and "+
		"zankv-repair diff --a %[4]s --b %[5]s%[7]s",
		f.link.To.ID, dead, f.journal.Report, from, to, f.flags(), namespace, next) + others
}

// missing returns the error of a failover whose survivor is known to lack data, or nil.
func (f *failover) missing() error {
	if len(f.journal.Missing) == 0 {
		return nil
	}
	from, to, lacks := f.link.From.ID, f.link.To.ID, strings.Join(f.journal.Missing, "; ")
	if f.DryRun {
		return failure.New(failure.Missing, "without --dry-run it is opened anyway", "%s lacks data of %s: %s", to,
			from, lacks)
	}
	action := "the failover is done; " + f.journal.Report + ".txt says how to get the data"
	if len(f.torn.ways) > 0 {
		action += ". Before clients write, " + f.torn.advice()
	}
	return failure.New(failure.Missing, action, "clients can write to %s, but it lacks data of %s: %s", to, from, lacks)
}
