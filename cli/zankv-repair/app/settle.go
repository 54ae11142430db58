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

apply refuses if the key has changed since the conflict; --force writes the chosen side anyway. Even with --force,
it refuses if the key is changed concurrently. Without --force, content that the key already has isn't written
again. Finally the row is removed; for a whole key, all rows about it are.

With --prefer, it resolves many diverged keys at once: all of them, or those that pass the filters. "newest" takes
the side that was written last, for each key. It first shows what it will do, and asks for confirmation. A key that
clients write to in the meantime stays as it is. Then it removes all rows about the resolved keys from both
clusters' logs. If clients may not write to the cluster with the log, a whole key is written in the other cluster.

With --undo FILE, the overwritten content is saved first, as a plan: zankv-repair apply FILE brings it back. A
diverged key then needs --other for both sides.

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
			&cli.StringFlag{Name: "undo", Usage: "save the overwritten content in the new `FILE`, for zankv-repair apply"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only show the commands that would be run"},
			&cli.StringFlag{Name: "password", EnvVars: []string{"ZANKV_PASSWORD"}, Usage: "the namespace's `PASSWORD`, if it has one"}), filterFlags()...),
		Action: settle,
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
		return settleMany(c)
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
		log := logs.Of(rows[0])
		return withUndo(c, log, cluster, source(rows[0]), func(undo *apply.Undo) error {
			return settleRow(ctx, c, log, rows[0], side, undo)
		})
	})
}

// withUndo calls write with the file of --undo, or with nil. The file names nodes only of the cluster
// that gets the writes. So, like conflicts apply, it needs neither the other cluster nor a syncer.
func withUndo(c *cli.Context, log *conflicts.Log, here, there string, write func(*apply.Undo) error) error {
	path := c.String("undo")
	if !c.IsSet("undo") || c.Bool("dry-run") {
		return write(nil)
	}
	head := plan.Head{Namespace: c.String("namespace")}
	head.A, head.B = plan.Party{Cluster: here, Nodes: c.String("nodes")}, plan.Party{Cluster: there}
	if c.IsSet("other") {
		roles, err := log.Cluster.Roles(c.Context, log.Namespace)
		if err != nil {
			return err
		}
		if roles.Closed() {
			head.A, head.B = plan.Party{Cluster: there, Nodes: c.String("other")}, plan.Party{Cluster: here}
		}
	}
	undo, err := apply.CreateUndo(path, head)
	if err != nil {
		return err
	}
	defer undo.Close()
	undo.Database = log.Database
	err = write(undo)
	if !undo.Empty() && !c.Bool("json") {
		fmt.Fprintf(c.App.ErrWriter, "to undo it: zankv-repair apply %s\n", path)
	}
	return err
}

func settleRow(ctx context.Context, c *cli.Context, log *conflicts.Log, row *client.Row, side conflicts.Side, undo *apply.Undo) error {
	here, err := log.Cluster.Redis(ctx, log.Namespace, c.String("password"))
	if err != nil {
		return err
	}
	defer here.Close()
	o := conflicts.Options{Row: row, Side: side, Here: here, Undo: undo, Force: c.Bool("force"), DryRun: c.Bool("dry-run")}
	if c.IsSet("other") {
		var there *redis.Client
		defer func() {
			if there != nil {
				there.Close()
			}
		}()
		o.Other = func(ctx context.Context) (_ *redis.Client, err error) {
			if there == nil {
				there, err = other(ctx, c, row)
			}
			return there, err
		}
	}
	began := time.Now()
	result, err := conflicts.Apply(ctx, o)
	if err != nil {
		return err
	}
	purged := uint64(0)
	if !o.DryRun {
		if conflicts.Whole(row) {
			purged, err = log.PurgeKeys(ctx, [][]byte{row.Key()}, began.UnixNano())
		} else {
			purged, err = log.Purge(ctx, []*client.Row{row})
		}
		if err != nil {
			return fmt.Errorf("it is written, but its row is still there: %w", err)
		}
	}
	return showApplied(c, row, result, purged)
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
		return nil, failure.New(failure.Invalid, "name nodes of "+source, "--other is cluster %s, but this came from %s", top.Cluster, source)
	}
	return cluster.Redis(ctx, row.Namespace, c.String("password"))
}

func source(row *client.Row) string {
	if row.Diverged != nil {
		return row.Diverged.Source
	}
	return row.Record.Source.Cluster
}

func showApplied(c *cli.Context, row *client.Row, r *conflicts.Result, purged uint64) error {
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, map[string]any{"id": row.ID().String(), "commands": commands(r), "written": r.Written, "purged": purged})
	}
	var said []string
	switch {
	case r.Command == nil:
		said = append(said, "nothing to write: the key already has that content")
	case r.Written && r.Elsewhere:
		said = append(said, "wrote in the other cluster, because clients may not write to this one: "+written(r))
	case r.Written:
		said = append(said, "wrote "+written(r))
	default:
		said = append(said, "would write "+written(r))
	}
	if r.Same {
		said = append(said, "nothing is restored: both clusters had the same content")
	}
	switch {
	case purged == 1:
		said = append(said, "the row is removed from the conflict log")
	case purged > 1:
		said = append(said, fmt.Sprintf("the key's %d rows are removed from the conflict log", purged))
	}
	_, err := fmt.Fprintln(c.App.Writer, strings.Join(said, "\n"))
	return err
}

// commands returns the words of the commands that settle a row, for JSON.
func commands(r *conflicts.Result) [][]string {
	all := [][]string{}
	for _, cmd := range []*apply.Command{r.Made, r.Command} {
		if cmd != nil {
			all = append(all, cmd.Words())
		}
	}
	return all
}

func written(r *conflicts.Result) string {
	if r.Made == nil {
		return r.Command.String()
	}
	return fmt.Sprintf("%s and %s in one transaction, so that the deletion reaches the other cluster",
		r.Made, r.Command)
}
