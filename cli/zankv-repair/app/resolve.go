package app

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/conflicts"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/conflict"
)

// preferred are the values of --prefer.
var preferred = map[string]conflicts.Side{"newest": conflicts.Newest, "here": conflicts.Here, "there": conflicts.There}

// resolveMany resolves all diverged keys that pass the filters.
func resolveMany(c *cli.Context) error {
	side, ok := preferred[c.String("prefer")]
	switch chosen := filtered(c); {
	case !ok:
		return misused(c, "prefer", fmt.Errorf("%q: want newest, here or there", c.String("prefer")))
	case c.IsSet("side"):
		return failure.Misuse(errors.New("apply: --side is for a single row, and --prefer for many: give one of them"))
	case !c.Bool("all") && !chosen:
		return failure.Misuse(errors.New("apply: which keys? Name one id, give a filter, or --all"))
	}
	f, err := filter(c)
	if err != nil {
		return err
	}
	return open(c, func(ctx context.Context, logs conflicts.Logs, _ string) error {
		other, err := dial(c, "other")
		if err != nil {
			return err
		}
		defer other.Close()
		m := &resolvingMany{resolver: newResolver(c, side, other, c.String("other")), filter: f}
		defer m.close()
		if err := m.add(ctx, logs[0]); err != nil {
			return err
		}
		if len(f.Sources) > 0 && !slices.Equal(f.Sources, []string{m.ids[1]}) {
			return failure.New(failure.Invalid, "name nodes of that cluster with --other",
				"--source is %v, but --other is %s", f.Sources, m.ids[1])
		}
		f.Diverged, f.Sources = true, m.ids[1:]
		return m.run(ctx, logs)
	})
}

// resolvingMany shows its plan, and carries it out after the confirmation. The plan waits in a temporary file, so
// only one group of keys is in memory.
type resolvingMany struct {
	*resolver
	filter *replaypb.Filter
	keys   int // in the plan
}

func (m *resolvingMany) run(ctx context.Context, logs conflicts.Logs) error {
	file, err := os.CreateTemp("", "zankv-plan-")
	if err != nil {
		return err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil {
		return err
	}
	out := bufio.NewWriter(file)
	_, _ = out.Write(plan.AppendHead(nil, plan.Head{})) // Flush returns the error
	for _, log := range logs {
		err := log.Groups(ctx, m.filter, func(rows []*client.Row) error { return m.propose(ctx, log, rows, out) })
		if err != nil {
			return err
		}
	}
	switch {
	case m.c.Bool("dry-run"):
		return m.tell("would resolve ", m.keys, 0, nil)
	case m.keys == 0:
		return m.tell("resolved ", 0, 0, nil)
	}
	if err := program.Confirm(m.c, fmt.Sprintf("Resolve %s in this way?", term.Count(m.keys, "key"))); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	lines, err := plan.NewReader(io.NewSectionReader(file, 0, 1<<62))
	if err != nil {
		return err
	}
	return m.carryOut(ctx, lines)
}

// propose adds some rows to the plan, and shows what it will do with them.
func (m *resolvingMany) propose(ctx context.Context, log *conflicts.Log, rows []*client.Row, out *bufio.Writer) error {
	group, err := m.preview(ctx, log, rows)
	if err != nil {
		return err
	}
	t, same := term.NewTable("KEY", "TYPE", "SIDE", "COMMAND"), 0
	for i, o := range group {
		_, _ = out.Write(plan.Append(nil, o.Entry))
		if m.keys++; o.Same {
			same++
		}
		name := conflicts.Text(o.Entry.Key)
		if log.Database != 0 {
			name += fmt.Sprintf(" db=%d", log.Database)
		}
		side, of := m.sideOf(o.Entry)
		does := written(o.Commands)
		if len(o.Commands) == 0 {
			does = "none for now: " + o.Left
		}
		t.Row(name, rows[i].Diverged.Type.String(), side.String()+", "+of, does)
	}
	switch {
	case m.c.Bool("json") && m.c.Bool("dry-run"):
		return m.showJSON(group, false)
	case m.c.Bool("json"):
		return nil
	}
	if _, err = t.WriteTo(m.c.App.Writer); same > 0 && err == nil {
		_, err = fmt.Fprintf(m.c.App.Writer, "nothing is restored for %s with the same content in both clusters. "+
			"Resolving removes the records, which may have the last copy of a held-back write: see conflicts show\n",
			term.Count(same, "key"))
	}
	return err
}

func (m *resolvingMany) carryOut(ctx context.Context, lines *plan.Reader) error {
	done, left := 0, 0
	undo, err := m.resolve(ctx, lines.Next, func(group []*apply.Outcome, _ uint64) error {
		for _, o := range group {
			if o.Left == "" {
				done++
			} else if left++; !m.c.Bool("json") {
				fmt.Fprintf(m.c.App.Writer, "left alone: %s: %s\n", o.Entry.Name(), term.Plain(o.Left))
			}
		}
		if !m.c.Bool("json") {
			return nil
		}
		return m.showJSON(group, true)
	})
	if err != nil {
		return fmt.Errorf("after %s: %w", term.Count(done, "key"), err)
	}
	if err := m.tell("resolved ", done, left, undo); err != nil || left == 0 {
		return err
	}
	return failure.New(failure.Conflict, leftAdvice, "%s left", term.Count(left, "key"))
}

// leftAdvice is the advice for chosen keys that weren't written.
const leftAdvice = "choose again. Keeping the open cluster's content succeeds while clients write to a key"

// showJSON prints a line for each key. wrote says that the outcomes aren't those of a dry run.
func (m *resolvingMany) showJSON(group []*apply.Outcome, wrote bool) error {
	for _, o := range group {
		side, of := m.sideOf(o.Entry)
		object := map[string]any{
			"id": conflict.DivergedID(o.Entry.Key, m.ids[1]).String(), "side": side.String(), "cluster": of,
			"commands": commands(o.Commands), "written": wrote && o.Left == "", "same": o.Same,
		}
		if o.Left != "" {
			named(o.Entry.Key, object)["left"] = o.Left
		}
		if err := feeds.JSONLine(m.c.App.Writer, inDatabase(o.Entry.Database, object)); err != nil {
			return err
		}
	}
	return nil
}

func (m *resolvingMany) tell(words string, done, left int, undo *apply.Undo) error {
	if m.c.Bool("json") {
		object := map[string]any{"keys": done, "left": left, "dry_run": m.c.Bool("dry-run")}
		return feeds.JSONLine(m.c.App.Writer, namingUndo(undo, object))
	}
	_, err := fmt.Fprintf(m.c.App.Writer, "%s%s\n", words, term.Count(done, "key"))
	return err
}

// resolveRow resolves the whole key of one row.
func resolveRow(ctx context.Context, c *cli.Context, log *conflicts.Log, row *client.Row, side conflicts.Side) error {
	nodes, err := otherNodes(ctx, c, row, log, side)
	if err != nil {
		return err
	}
	var other *client.Cluster
	if len(nodes) > 0 {
		other = client.Dial(nodes)
		defer other.Close()
	}
	r := newResolver(c, side, other, strings.Join(nodes, ","))
	defer r.close()
	r.ids[1] = source(row)
	group, err := r.preview(ctx, log, []*client.Row{row})
	if err != nil {
		return err
	}
	o, shown := group[0], settled{row: row, elsewhere: r.closed}
	changed := o.Entry.A.Time > lastConflict(row) && o.Entry.A.Cluster != source(row)
	if side == conflicts.There && changed && !o.Same && !c.Bool("force") {
		return failure.New(failure.Refused, "check the key, and add --force to overwrite it",
			"key %.80q was changed since: it was written here at about %s, the conflict was at %s", row.Key(),
			term.Time(o.Entry.A.Time), term.Time(lastConflict(row)))
	}
	if shown.same = o.Same; !o.Same || row.Diverged != nil { // a diverged key needs one version
		shown.commands = o.Commands
	}
	switch {
	case o.Left != "" || c.Bool("dry-run"):
	case shown.commands == nil:
		shown.purged, err = r.pairs[log.Database].Forget(ctx, group, r.began.UnixNano(), false)
	default:
		shown.undo, err = r.resolve(ctx, apply.Lines([]*plan.Entry{o.Entry}),
			func(all []*apply.Outcome, n uint64) error {
				o, shown.commands, shown.written, shown.purged = all[0], all[0].Commands, true, n
				return nil
			})
	}
	switch {
	case err != nil:
		return err
	case o.Left != "":
		return failure.New(failure.Conflict, leftAdvice, "key %.80q was left alone: %s", row.Key(), o.Left)
	case shown.written && row.Diverged != nil:
		shown.purged++ // the write has removed the record
	}
	return shown.show(c)
}

// lastConflict returns the time (ns) of the last conflict that a row tells of.
func lastConflict(row *client.Row) int64 {
	if row.Diverged != nil {
		return row.Diverged.LastAt
	}
	return row.Record.DecidedAt
}

// otherNodes returns the nodes of the cluster that a row's change came from. Without --other, the link to it may
// name them. It returns none only if that cluster loses nothing, or with --force.
func otherNodes(ctx context.Context, c *cli.Context, row *client.Row, log *conflicts.Log, side conflicts.Side,
) ([]string, error) {
	if c.IsSet("other") {
		return addresses(c, "other")
	}
	refusal := failure.New(failure.Refused, "name that cluster with --other HOST:GRPC",
		"key %.80q has diverged, and only the other cluster has its whole content for --side there", row.Key())
	if side == conflicts.There || c.IsSet("undo") {
		return nil, refusal
	}
	places, err := log.Cluster.Places(ctx, log.Namespace)
	if err != nil || !slices.Contains(links.Peers(places), source(row)) {
		return nil, err
	}
	all, _ := links.ListFeeds(ctx, log.Cluster, log.Namespace) // without them, the nodes are unknown
	nodes := links.NodesOf(all, log.Namespace, source(row))
	if len(nodes) > 0 && direct.Entrusted(ctx, nodes) {
		other := client.Dial(nodes)
		defer other.Close()
		if links.ReadOther(ctx, other, source(row), []string{log.Namespace}) != nil {
			return nodes, nil
		}
	}
	if c.Bool("force") {
		return nil, nil
	}
	return nil, failure.New(failure.Refused, refusal.Action+"; --force gives its content up unsaved",
		"key %.80q has diverged, and the content that %s would lose can't be saved", row.Key(), source(row))
}
