package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
)

func diffCommand() *cli.Command {
	return &cli.Command{
		Name:      "diff",
		Usage:     "list the keys that differ between two clusters",
		UsageText: "zankv-repair diff --a HOST:GRPC[,…]|BACKUP --b HOST:GRPC[,…]|BACKUP [--namespace NAME] [--since TIME|TERM-INDEX|last-switch] [--plan FILE [--prefer newest|A|B]] [--json]",
		Description: `Prints a line for each key whose content, expiry or version differs: both values, when and by whom they were written, and whether a conflict is recorded. Clients may write meanwhile: keys whose
changes are still on their way are read again. A key counts as different if a syncer has carried all its changes, or has stood still for a while.

With --plan the differences are also written to a file that apply carries out. Look at it, and edit it if you like. If diff is interrupted, repeat it to continue. --prefer says whose content the plan
chooses; the more exact of several rules counts:
   --prefer newest         the latest write wins (default)
   --prefer A              all keys get the content of --a
   --prefer users=B        except those of table users
   --prefer users/list=A   except its lists
   --prefer /set=leave     sets are left alone

Examples:
   zankv-repair diff --a 10.1.0.1:12382 --b 10.2.0.1:12382 --since last-switch
   zankv-repair diff --a 10.1.0.1:12382 --b 10.2.0.1:12382 --plan plan.txt --prefer newest

Libraries of functions are compared too, unless --table is given.

Exit codes: 0 nothing differs, 1 keys or libraries differ, 2 a mistake in the command line, 4 no such namespace, 5 the comparison ended early.`,
		Flags: []cli.Flag{
			nodesFlag("a", "`HOST:GRPC[,…]` of the first cluster, or the path of a backup"),
			nodesFlag("b", "`HOST:GRPC[,…]` of the second cluster, or the path of a backup"),
			&cli.StringFlag{Name: "a-archive", Usage: "`FOLDER` of a file:// changefeed: its changes are added to the backup in --a; without one, it must have all changes"},
			&cli.StringFlag{Name: "b-archive", Usage: "`FOLDER` of a file:// changefeed, for --b"},
			&cli.BoolFlag{Name: "content", Usage: "compare only contents and expiries, no versions and deletions; so it is for backups"},
			&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace"},
			&cli.StringFlag{Name: "since", Usage: "only keys that were changed on either side since this `TIME`, position or last-switch"},
			&cli.StringFlag{Name: "table", Usage: "only keys of the table `NAME`"},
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
	if err := noArguments(c); err != nil {
		return err
	}
	rules, err := plan.ParseRules(c.StringSlice("prefer"))
	if err != nil {
		return misused(c, "prefer", err)
	}
	if c.IsSet("prefer") && !c.IsSet("plan") {
		return misused(c, "prefer", errors.New("it is for a plan: add --plan FILE"))
	}
	a, closeA, err := openSide(c, "a")
	if err != nil {
		return err
	}
	defer closeA()
	b, closeB, err := openSide(c, "b")
	if err != nil {
		return err
	}
	defer closeB()
	liveA, running := a.(*contents.Live)
	liveB, both := b.(*contents.Live)
	both = both && running
	switch {
	case both && a.Cluster() == b.Cluster():
		return failure.New(failure.Invalid, "name nodes of two clusters", "--a and --b are both cluster %s", a.Cluster())
	case !both && c.IsSet("plan"):
		return misused(c, "plan", errors.New("a plan is for two running clusters; restore writes the keys of a backup"))
	}
	o := diff.Options{A: a, B: b, Details: true, Content: c.Bool("content")}
	if c.IsSet("table") {
		o.From, o.To = diff.TableRange(c.String("table"))
	}
	if c.IsSet("since") {
		if o.Since, err = contents.Since(c.Context, c.String("since"), liveA, liveB); err != nil {
			return err
		}
	}
	return compareSides(c, o, rules)
}

// openSide opens the running cluster or the files that a flag names.
func openSide(c *cli.Context, flag string) (contents.Side, func(), error) {
	name, changes := c.String(flag), c.String(flag+"-archive")
	if changes == "" && (name == "" || !contents.IsFile(name)) {
		l, done, err := openCluster(c, flag)
		return l, done, err
	}
	s, err := contents.OpenFiles(c.Context, name, changes, c.String("namespace"))
	if err != nil {
		return nil, nil, fmt.Errorf("--%s: %w", flag, err)
	}
	return s, func() { s.Close() }, nil
}

func compareSides(c *cli.Context, o diff.Options, rules *plan.Rules) error {
	names := [2]string{o.A.Name(), o.B.Name()}
	var out *plan.Writer
	if c.IsSet("plan") {
		var err error
		if out, err = plan.Create(c.String("plan"), headOf(c, names), scopeOf(c, &o)); err != nil {
			return err
		}
		defer out.Close()
		o.From, _ = out.From(0, o.From)
	}
	libraries, err := diffLibraries(c, &o, out)
	if err != nil {
		return err
	}
	found := libraries
	show := term.ShowProgress(c.App.ErrWriter, func() string { return fmt.Sprintf("%s found so far", term.Count(found, "difference")) })
	defer show.End()
	o.Found = func(d *diff.Difference) error {
		found++
		contents := d.Contents(names[0], names[1])
		if out != nil {
			if err := out.Add(&plan.Entry{Choice: rules.Choose(d.Key, &d.A, &d.B), Key: d.Key, A: d.A.Present(), B: d.B.Present(), Note: contents}); err != nil {
				return err
			}
		}
		if c.Bool("json") {
			return feeds.JSONLine(c.App.Writer, d.JSON())
		}
		_, err := fmt.Fprintf(c.App.Writer, "%q  %s\n", d.Key, contents)
		return err
	}
	if out != nil {
		o.Through = out.Through
	}
	r, err := diff.Run(c.Context, o)
	show.End()
	if err != nil {
		return err
	}
	r.Differences += libraries
	return sumUp(c, r, out)
}

func sumUp(c *cli.Context, r *diff.Result, out *plan.Writer) error {
	differences := r.Differences
	if out != nil {
		differences = out.Entries()
	}
	say := func(format string, args ...any) {
		if !c.Bool("json") {
			fmt.Fprintf(c.App.ErrWriter, format+"\n", args...)
		}
	}
	if r.Busy > 0 {
		say("%s written all the time and can't be compared exactly: repeat diff when they rest", term.Count(r.Busy, "key is"))
	}
	if differences == 0 {
		say("no differences")
		return nil
	}
	say("%s", term.Count(differences, "difference"))
	if out != nil {
		say("look at %s, and carry it out: zankv-repair apply %[1]s", c.String("plan"))
	}
	return &failure.Failure{Code: failure.Differ} // everything is printed
}

// scopeOf describes what is compared, so that only the same comparison continues a plan.
func scopeOf(c *cli.Context, o *diff.Options) string {
	return fmt.Sprintf("table %q since %q", c.String("table"), c.String("since"))
}

func headOf(c *cli.Context, names [2]string) plan.Head {
	return plan.Head{Namespace: c.String("namespace"), A: plan.Party{Cluster: names[0], Nodes: c.String("a")}, B: plan.Party{Cluster: names[1], Nodes: c.String("b")}}
}
