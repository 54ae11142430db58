package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

func diffCommand() *cli.Command {
	return &cli.Command{
		Name:      "diff",
		Usage:     "list the keys that differ between two clusters",
		UsageText: "zankv-repair diff --a HOST:GRPC[,…]|BACKUP --b HOST:GRPC[,…]|BACKUP [--namespace NAME] [--since TIME|TERM-INDEX|last-switch] [--plan FILE [--prefer newest|A|B]] [--json]",
		Description: `Prints a line for each key whose content, expiry or version differs: both values, when and by
whom they were written, and whether a conflict is recorded. Clients may keep writing: keys whose changes are still
in transit are read again. A key counts as different if a syncer has replicated all its changes, or has been stalled
for a while.

A namespace is compared with all its databases. A database that only one side has counts as empty on the other.
Function libraries and index definitions are compared too, unless --table is given. If the log has dropped a position
of --since, that partition is compared in full, and a note says so.

With --plan, the differences are also written to a file for apply. Review it, and edit it if you like. If diff is
interrupted, run it again to resume. --prefer says whose content the plan chooses; of several rules, the most
specific one applies:
   --prefer newest         the latest write wins (default)
   --prefer A              all keys get the content of --a
   --prefer users=B        except those of table users
   --prefer users/list=A   except its lists
   --prefer /set=leave     sets stay as they are

Examples:
   zankv-repair diff --a 10.1.0.1:12382 --b 10.2.0.1:12382 --since last-switch
   zankv-repair diff --a 10.1.0.1:12382 --b 10.2.0.1:12382 --plan plan.txt --prefer newest

Exit codes:
   0  nothing differs
   1  keys, libraries or indexes differ
   2  invalid command line
   4  no such namespace, or a table has no key on either side
   5  the comparison ended early, or skipped keys that are written constantly`,
		Flags: []cli.Flag{
			nodesFlag("a", "`HOST:GRPC[,…]` of the first cluster, or the path of a backup"),
			nodesFlag("b", "`HOST:GRPC[,…]` of the second cluster, or the path of a backup"),
			&cli.StringFlag{Name: "a-archive",
				Usage: "`DIRECTORY` of a file:// changefeed whose changes are added to the backup in --a; without a " +
					"backup, it must have all changes"},
			&cli.StringFlag{Name: "b-archive", Usage: "`DIRECTORY` of a file:// changefeed, for --b"},
			&cli.BoolFlag{Name: "content",
				Usage: "compare only contents and expiries, not versions and deletions, as is always done for " +
					"backups"},
			&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace"},
			&cli.StringFlag{Name: "since", Usage: "only keys that were changed on either side since this `TIME`, position or last-switch"},
			program.TablesFlag(),
			&cli.StringFlag{Name: "plan", Usage: "write a plan for apply to `FILE`"},
			&cli.StringSliceFlag{Name: "prefer", Usage: "whose content the plan chooses: `RULE`, as newest or users=A; may be repeated"},
			jsonFlag(), timeoutFlag(0),
		},
		Action: whole(runDiff),
	}
}

// continuing returns an action that names the interruption if one ended it, whatever the call under
// way made of it. The command continues when it is repeated.
func continuing(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		err := action(c)
		if err == nil {
			return nil
		}
		if at, ok := c.Context.Deadline(); ok && time.Until(at) < time.Second/10 {
			<-c.Context.Done() // a server may notice the deadline first
		}
		if ended := c.Context.Err(); ended != nil {
			return failure.Interrupted(ended)
		}
		return err
	}
}

// whole is continuing for an action whose exit code 1 means that something was found. Errors get
// another one.
func whole(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		err := continuing(action)(c)
		if err == nil || errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		f := failure.Of(err)
		if f.Code.Exit() == failure.ExitError && f.Code != failure.Differ {
			f.Code = failure.Incomplete
		}
		return f
	}
}

func runDiff(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	rules, err := plan.ParseRules(c.StringSlice("prefer"))
	if err != nil {
		return misused(c, "prefer", err)
	}
	if c.IsSet("prefer") && !c.IsSet("plan") {
		return misused(c, "prefer", errors.New("it is for a plan: add --plan FILE"))
	}
	tables := program.Names(c, "table")
	if c.IsSet("table") && len(tables) == 0 {
		return misused(c, "table", errors.New("names nothing"))
	}
	slices.SortFunc(tables, func(x, y string) int { return strings.Compare(x+":", y+":") })
	a, err := openSide(c, "a")
	if err != nil {
		return err
	}
	defer a.close()
	b, err := openSide(c, "b")
	if err != nil {
		return err
	}
	defer b.close()
	switch both := a.live != nil && b.live != nil; {
	case both && a.of(0).Cluster() == b.of(0).Cluster():
		return failure.New(failure.Invalid, "name nodes of two clusters", "--a and --b are both cluster %s", a.of(0).Cluster())
	case !both && c.IsSet("plan"):
		return misused(c, "plan", errors.New("a plan is for two running clusters; restore writes the keys of a backup"))
	}
	all := &comparison{c: c, a: a, b: b, names: [2]string{a.of(0).Name(), b.of(0).Name()}, rules: rules, tables: tables}
	if c.IsSet("since") {
		if all.since, err = diffSince(c, a, b); err != nil {
			return err
		}
	}
	if c.IsSet("plan") {
		if all.plan, err = plan.Create(c.String("plan"), headOf(c, all.names), scopeOf(c)); err != nil {
			return err
		}
		defer all.plan.Close()
	}
	if err := all.run(); err != nil {
		return err
	}
	if err := nameOtherNamespaces(c, c.String("namespace"), a.peer(), b.peer()); err != nil {
		return err
	}
	return all.sumUp()
}

// databases has the databases of one side of a comparison, by number.
type databases struct {
	sides map[int]contents.Side
	live  map[int]*contents.Live // nil for files
	close func()
}

// of returns a database, which is empty if the side lacks it.
func (d *databases) of(number int) contents.Side {
	if s := d.sides[number]; s != nil {
		return s
	}
	return contents.Empty{Side: d.sides[0]}
}

// peer returns the running cluster, or nil for files.
func (d *databases) peer() *client.Cluster {
	if d.live == nil {
		return nil
	}
	return d.live[0].Peer
}

// openSide opens the running cluster or the files that a flag names.
func openSide(c *cli.Context, flag string) (*databases, error) {
	d := &databases{sides: map[int]contents.Side{}}
	name, changes := c.String(flag), c.String(flag+"-archive")
	if changes == "" && (name == "" || !contents.IsFile(name)) {
		l, done, err := openCluster(c, flag)
		if err != nil {
			return nil, err
		}
		if d.live, err = l.Databases(c.Context); err != nil {
			done()
			return nil, fmt.Errorf("--%s: %w", flag, err)
		}
		for number, l := range d.live {
			d.sides[number] = l
		}
		d.close = done
		return d, nil
	}
	stored, err := contents.OpenFiles(c.Context, name, changes, c.String("namespace"))
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", flag, err)
	}
	for number, s := range stored {
		d.sides[number] = s
	}
	d.close = stored.Close
	return d, nil
}

// scopeOf describes what is compared, so that only the same comparison continues a plan.
func scopeOf(c *cli.Context) string {
	return fmt.Sprintf("table %q since %q", strings.Join(c.StringSlice("table"), ","), c.String("since"))
}

func headOf(c *cli.Context, names [2]string) plan.Head {
	return plan.Head{Namespace: c.String("namespace"), A: plan.Party{Cluster: names[0], Nodes: c.String("a")}, B: plan.Party{Cluster: names[1], Nodes: c.String("b")}}
}
