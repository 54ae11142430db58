package app

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/conflicts"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

func settleCommand() *cli.Command {
	return &cli.Command{
		Name:  "apply",
		Usage: "resolve conflicts: write one side's content as a new change, which replicates like any other",
		UsageText: "zankv-repair conflicts apply ID --side here|there --nodes HOST:GRPC[,…] [--namespace NAME] " +
			"[--other HOST:GRPC[,…]] [--force] [--undo FILE] [--dry-run] [--json]\n" +
			"zankv-repair conflicts apply [--all | filters] --prefer newest|here|there " +
			"--nodes HOST:GRPC[,…] --other HOST:GRPC[,…] [--undo FILE] [--dry-run] [--no-confirm] [--json]",
		Description: `"here" is the content that the cluster with the conflict log had stored, and "there" is the
incoming content. A string, field, member or expiry is written by its own command, with the content in the row. A
diverged key, or a held-back change to one, is resolved by writing the whole key as it currently is in the chosen
cluster (DUMP and RESTORE). Side "there" then needs --other, the cluster that the change came from. So does a side
of which the row has only a digest.

Keeping the content of an open cluster always succeeds, and loses no write of its clients. Otherwise apply refuses
if the key has changed since the conflict; --force writes the chosen side anyway, unless the key is changed
concurrently. Without --force, content that the key already has isn't written again. A whole key counts as resolved
when it has reached the other cluster. Finally the row is removed; for a whole key, all rows about it are.

With --prefer, it resolves many diverged keys at once: all of them, or those that pass the filters. "newest" takes
the side that was written last, for each key. It first shows what it will do, and asks for confirmation. It names
each key that it has to leave, and then exits with 6. If clients may not write to the cluster with the log, a whole
key is written in the other cluster.

The losing content is saved first, as a plan. zankv-repair apply FILE brings it back. With --print, that command
only prints the list and stream entries that the winner lacks.

Examples:
   zankv-repair conflicts apply 3f2a9c01d4e8 --side here --nodes 10.1.0.1:12382 --dry-run
   zankv-repair conflicts apply 91bd00c7a1f2 --side there --nodes 10.1.0.1:12382 --other 10.2.0.1:12382
   zankv-repair conflicts apply --all --prefer newest --nodes 10.1.0.1:12382 --other 10.2.0.1:12382
   zankv-repair conflicts apply --table tags --prefer here --nodes 10.1.0.1:12382 --other 10.2.0.1:12382 \
     --no-confirm`,
		Flags: append(logFlags("", 10*time.Minute,
			&cli.BoolFlag{Name: "all", Usage: "resolve all diverged keys"},
			&cli.StringFlag{Name: "prefer", Usage: "`SIDE` to write for many keys: newest, here or there"},
			&cli.BoolFlag{Name: "no-confirm", Usage: "don't ask for confirmation"},
			&cli.StringFlag{Name: "side", Usage: "`SIDE` whose content to write: here or there"},
			nodesFlag("other", "`HOST:GRPC[,…]` of the cluster that the change came from"),
			&cli.BoolFlag{Name: "force", Usage: "write even if the key was changed since the conflict"},
			&cli.StringFlag{Name: "undo", DefaultText: "zankv-conflicts-TIME.undo",
				Usage: "save the losing content in the new `FILE`, for zankv-repair apply"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only show the commands that would be run"},
			passwordFlag()), filterFlags()...),
		Action: continuing(settle),
	}
}

func settle(c *cli.Context) error {
	named, err := ids(c)
	many := c.IsSet("prefer") || c.Bool("all") || filtered(c)
	switch {
	case err != nil:
	case many && len(named) > 0:
		err = failure.Misuse(errors.New("apply: name one id, or choose keys by filters or --all, not both"))
	case many:
		return resolveMany(c)
	case len(named) != 1:
		err = failure.Misuse(errors.New("apply: name one id, as conflicts list shows it, or many keys by filters or --all with --prefer"))
	}
	if err != nil {
		return err
	}
	side, ok := map[string]conflicts.Side{"here": conflicts.Here, "there": conflicts.There}[c.String("side")]
	if !ok {
		return misused(c, "side", fmt.Errorf("%q is no side: want here or there", c.String("side")))
	}
	return open(c, func(ctx context.Context, logs conflicts.Logs, cluster string) error {
		rows, err := logs.Find(ctx, named)
		if err != nil {
			return err
		}
		if conflicts.Whole(rows[0]) {
			return resolveRow(ctx, c, logs.Of(rows[0]), rows[0], side)
		}
		return settleRegister(ctx, c, logs.Of(rows[0]), cluster, conflicts.Options{Row: rows[0], Side: side})
	})
}

// settleRegister settles the row in o, which is about a single register.
func settleRegister(ctx context.Context, c *cli.Context, log *conflicts.Log, cluster string, o conflicts.Options,
) (err error) {
	if o.Here, err = log.Cluster.Redis(ctx, log.Namespace, c.String("password")); err != nil {
		return err
	}
	defer o.Here.Close()
	o.Force, o.DryRun = c.Bool("force"), c.Bool("dry-run")
	var there *redis.Client
	if c.IsSet("other") {
		o.Other = func(ctx context.Context) (_ *redis.Client, err error) {
			there, err = other(ctx, c, o.Row)
			return there, err
		}
	}
	shown := settled{row: o.Row}
	write := func(undo *apply.Undo) error {
		if o.Undo = undo; undo != nil {
			undo.Database = log.Database
		}
		cmd, err := conflicts.Apply(ctx, o)
		if there != nil {
			there.Close()
		}
		if cmd != nil {
			shown.commands, shown.written = []*apply.Command{cmd}, !o.DryRun
		}
		return err
	}
	if o.DryRun {
		err = write(nil)
	} else if shown.undo, err = withUndo(c, plan.Party{Cluster: cluster, Nodes: c.String("nodes")}, source(o.Row),
		write); err == nil {
		if shown.purged, err = log.Purge(ctx, []*client.Row{o.Row}); err != nil {
			err = fmt.Errorf("it is written, but its row is still there: %w", err)
		}
	}
	if err != nil {
		return err
	}
	return shown.show(c)
}

// other returns a client of the cluster in --other. It returns an error if the row's change came
// from another cluster.
func other(ctx context.Context, c *cli.Context, row *client.Row) (*redis.Client, error) {
	cluster, err := dial(c, "other")
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	top, err := cluster.Topology(ctx, row.Namespace)
	if err != nil {
		return nil, fmt.Errorf("--other: %w", err)
	}
	if source := source(row); top.Cluster != source {
		return nil, wrongOther(top.Cluster, source)
	}
	return cluster.Redis(ctx, row.Namespace, c.String("password"))
}

func source(row *client.Row) string {
	if row.Diverged != nil {
		return row.Diverged.Source
	}
	return row.Record.Source.Cluster
}

// settled is the result for one row.
type settled struct {
	row      *client.Row
	commands []*apply.Command // none if the key needs no write
	undo     *apply.Undo
	purged   uint64
	// elsewhere: the write goes to the other cluster. same: both clusters had the same whole key.
	written, elsewhere, same bool
}

func (a *settled) show(c *cli.Context) error {
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, namingUndo(a.undo, map[string]any{
			"id": a.row.ID().String(), "commands": commands(a.commands), "written": a.written, "purged": a.purged,
		}))
	}
	var said []string
	switch {
	case a.commands == nil:
		said = append(said, "nothing to write: the key already has that content")
	case a.written && a.elsewhere:
		said = append(said, "wrote in the other cluster, because clients may not write to this one: "+
			written(a.commands))
	case a.written:
		said = append(said, "wrote "+written(a.commands))
	default:
		said = append(said, "would write "+written(a.commands))
	}
	if a.same {
		said = append(said, "nothing is restored: both clusters had the same content")
	}
	switch {
	case a.purged == 1:
		said = append(said, "the row is removed from the conflict log")
	case a.purged > 1:
		said = append(said, fmt.Sprintf("the key's %d rows are removed from the conflict log", a.purged))
	}
	_, err := fmt.Fprintln(c.App.Writer, strings.Join(said, "\n"))
	return err
}

// commands returns the words of the commands that settle a row, for JSON.
func commands(of []*apply.Command) [][]string {
	all := [][]string{}
	for _, cmd := range of {
		all = append(all, cmd.Words())
	}
	return all
}

// written describes the commands of one key.
func written(all []*apply.Command) string {
	switch len(all) {
	case 0:
		return ""
	case 1:
		return all[0].String()
	}
	return fmt.Sprintf("%s and %s in one transaction, so that the deletion reaches the other cluster", all[0], all[1])
}
