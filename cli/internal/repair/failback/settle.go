package failback

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/conflicts"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
)

// settling makes the clusters equal after both links have caught up. It keeps the keys that differ in memory.
type settling struct {
	*run
	resolved, left, busy int
	// undecided counts the keys without an answer, and plans are the files that list them.
	undecided int
	plans     []string
}

func (s *settling) settle(ctx context.Context) (string, error) {
	if s.Switch.DryRun && !s.linked {
		return "would compare all keys, and ask about those that differ unless --diverged answers that", nil
	}
	for _, name := range s.namespaces {
		var open []*plan.Entry
		err := s.eachDatabase(ctx, name, func(d *database) error {
			lines, err := s.settleDatabase(ctx, d)
			open = append(open, lines...)
			return err
		})
		if err == nil && len(open) > 0 && !s.Switch.DryRun {
			err = s.writePlan(name, open)
		}
		if s.undecided += len(open); err != nil {
			return "", fmt.Errorf("namespace %s: %w", name, err)
		}
	}
	switch a, b := s.a.ID, s.b.ID; {
	case s.undecided > 0:
		answers := fmt.Sprintf("add --diverged %s to keep its content, which works while clients write; "+
			"or --diverged %s, or --diverged %s. The loser is saved either way", b, a, Newest)
		for _, path := range s.plans {
			answers += ". To choose for each key, edit the plan, and run: zankv-repair apply " + shell.Word(path)
		}
		return "", ask("--diverged", answers, "%s and %s have different contents in %s", a, b,
			term.Count(s.undecided, "key"))
	case s.left > 0:
		return "", failure.New(failure.Conflict, fmt.Sprintf("--diverged %s succeeds while clients write to a key", b),
			"%s left", term.Count(s.left, "key"))
	case s.resolved == 0:
		return "no key differs", nil
	case s.Switch.DryRun:
		return "would resolve " + term.Count(s.resolved, "key"), nil
	}
	return "resolved " + term.Count(s.resolved, "key"), nil
}

// settleDatabase resolves the keys that need no answer or have one. It returns the lines of the others.
func (s *settling) settleDatabase(ctx context.Context, d *database) (open []*plan.Entry, err error) {
	keys, err := s.differing(ctx, d)
	if err != nil {
		return nil, err
	}
	// Clients have written since the forecast, so the links may have refused more than it showed.
	if err := recordRefused(ctx, s.run, d); err != nil {
		return nil, err
	}
	prefer := map[string]string{s.a.ID: "A", Newest: Newest}[s.Diverged]
	rules, err := plan.ParseRules([]string{cmp.Or(prefer, "B")})
	if err != nil {
		return nil, err
	}
	for some := range slices.Chunk(keys, apply.GroupKeys) {
		all, err := d.look(ctx, some)
		if err != nil {
			return nil, err
		}
		var due []*plan.Entry
		for i := range all {
			one := &all[i]
			line := d.line(one, plan.TakeB)
			if !one.same {
				s.show(Diverged, d, one.Key, line.Note)
				if rules.Choose(one.Key, &one.A, &one.B) == plan.TakeA {
					line.Choice = plan.TakeA
				}
			}
			if one.same || s.Diverged != "" || s.ExportOnly {
				due = append(due, line)
			} else {
				open = append(open, line)
			}
		}
		left := 0
		if len(due) > 0 && !s.Switch.DryRun {
			if left, err = s.carryOut(ctx, d, due, false); err != nil {
				return nil, err
			}
			s.progress("resolved %s", term.Count(s.resolved+len(due)-left, "key"))
		}
		s.resolved, s.left = s.resolved+len(due)-left, s.left+left
	}
	return open, nil
}

// differing returns the keys that differ or have the record of a divergence, in byte order.
func (s *settling) differing(ctx context.Context, d *database) (keys [][]byte, err error) {
	if err := s.sameLibraries(ctx, d); err != nil {
		return nil, err
	}
	total, err := d.B.Keys(ctx)
	if err != nil {
		return nil, err
	}
	found, busy := map[string]bool{}, map[string]bool{}
	ranges, through, told := diff.Ranges(d.A, d.B, total), 0, time.Now()
	_, err = diff.Run(ctx, diff.Options{
		A: d.A, B: d.B, Database: d.Number,
		Found: func(one *diff.Difference) error { found[string(one.Key)] = true; return nil },
		Busy:  func(key []byte) error { busy[string(key)] = true; return nil },
		Through: func([]byte) error {
			if through++; time.Since(told) > tell {
				told = time.Now()
				s.progress("compared %d%% of %s", min(100*through/int(ranges), 100), d.Name)
			}
			return nil
		},
	})
	for _, link := range []links.Link{s.link, s.link.Reverse()} {
		err = cmp.Or(err, s.recorded(ctx, d, link, found))
	}
	for _, key := range slices.Sorted(maps.Keys(busy)) {
		if !found[key] && s.Standby { // otherwise the switchover compares it
			s.busy++
			s.warn("not compared: %.80q in %s is written all the time", key, d.Name)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(found)) {
		keys = append(keys, []byte(key))
	}
	return keys, err
}

// recorded adds the keys that a link's target has recorded as diverged. A record may name a third cluster that has
// relayed the write. But if clients write there, it may be about their writes, which aren't ours to give up.
func (s *settling) recorded(ctx context.Context, d *database, link links.Link, keys map[string]bool) error {
	log, err := conflicts.OpenLog(ctx, link.To.Cluster, d.Name, d.Number)
	if err != nil {
		return err
	}
	filter := &replaypb.Filter{Diverged: true}
	if s.othersOpen {
		filter.Sources = []string{link.From.ID}
	}
	return log.Groups(ctx, filter, func(rows []*client.Row) error {
		for _, r := range rows {
			keys[string(r.Key())] = true
		}
		return nil
	})
}

func (s *settling) sameLibraries(ctx context.Context, d *database) error {
	all, err := diff.Libraries(ctx, d.A, d.B, diff.LibraryPatience)
	for began := time.Now(); err == nil && len(all) > 0 && time.Since(began) < diff.LibraryPatience; {
		if err = wait.For(ctx, poll); err == nil { // no position covers an old change that a link has just found
			all, err = diff.Libraries(ctx, d.A, d.B, 0)
		}
	}
	if err != nil || len(all) == 0 {
		return err
	}
	var names []string
	for _, l := range all {
		names = append(names, l.Name)
		s.warn("%s: %s", libraries.Named([]string{l.Name}), l.Contents(s.a.ID, s.b.ID))
	}
	return failure.New(failure.Refused, fmt.Sprintf("run %s in %s", diff.LibraryCommands(names), s.b.ID),
		"the clusters differ in %s", libraries.Named(names))
}

func (s *settling) writePlan(name string, lines []*plan.Entry) error {
	path, err := s.files.path(name, time.Now().UnixNano(), ".plan")
	if err != nil {
		return err
	}
	w, err := plan.Create(path, plan.Head{
		Namespace: name, A: plan.Party{Cluster: s.a.ID, Nodes: s.a.Addresses()},
		B: plan.Party{Cluster: s.b.ID, Nodes: s.b.Addresses()},
	}, "a failback")
	if err != nil {
		return err
	}
	defer w.Close()
	for _, e := range lines {
		if err := w.Add(e); err != nil {
			return err
		}
	}
	s.plans = append(s.plans, path)
	return w.Through(nil)
}
