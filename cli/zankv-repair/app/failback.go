package app

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/repair/failback"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
)

func failbackCommand() *cli.Command {
	return &cli.Command{
		Name:  "failback",
		Usage: "after a failover, bring the old primary up to date and move clients back to it",
		UsageText: "zankv-repair failback --from HOST:GRPC[,…] --to HOST:GRPC[,…] [--standby] [--contested ID] " +
			"[--flushed ID] [--diverged ID|newest] [--export-only] [--namespace a,b] [--dir DIRECTORY] " +
			"[--dry-run] [--json]",
		Description: `--from is the cluster that clients write to, and --to the old primary. Clients keep writing until
the switch. The command keeps no state: after a question, a failure or a kill, run it again on any machine.
   yield    close --to
   inspect  check its namespaces, its log, its users and settings, and third clusters
   save     export its unsent writes, and save the content of each key in --from that they change. Its \
            changefeeds to --from pause until the next step
   link     resume the changefeeds in both directions, and wait until they have caught up. If no syncer runs, \
            print its command
   settle   compare all keys, and resolve those that differ
Then come the steps of switchover, unless --standby is given.

Where data would be given up, it shows both sides, and stops with exit code 3. An option answers each question:
   --contested ID         an unsent write would undo what a client wrote in --from. The content of cluster ID stays
   --flushed ID           an unsent flush or DELPREFIX would delete keys in --from. The content of cluster ID stays
   --diverged ID|newest   both changed a list, a stream or a score. The content of cluster ID stays, or the later one
   --export-only          answers these three: all keys of --from stay as they are
   --rebuilt              --to has lost its log: go on without its unsent writes
   --discard-restored     --to was filled from a backup: delete its keys
   --namespace            one cluster lacks a namespace: name the others
   --force                --to has later users or settings, or a third cluster has writes that --from lacks. It also \
                          overrides the refusals of switchover
The losing content is saved first. zankv-repair apply FILE.undo --print prints its list and stream entries.

Examples:
   zankv-repair failback --from 10.2.0.1:12382 --to 10.1.0.1:12382 --dry-run
   zankv-repair failback --from 10.2.0.1:12382 --to 10.1.0.1:12382 --contested dc-b --diverged dc-b

Exit codes:
   0  --to was read as open, and --from as closed; with --standby, both links run and all keys are equal
   1  a step failed
   2  invalid command line
   3  a question, or another refusal
   4  no such namespace
   5  a node didn't answer, or not in time; with --standby, a key was written too often to be compared
   6  a chosen key was left, or another run is in progress`,
		Flags: switchFlags(0,
			nodesFlag("from", "`HOST:GRPC[,…]` of the cluster that clients write to now"),
			&cli.BoolFlag{Name: "standby", Usage: "stop when --to is a current standby"},
			&cli.StringFlag{Name: "dir", DefaultText: "zankv-failback-ID-TIME",
				Usage: "`DIRECTORY` for the unsent writes, the losing contents and plans"},
			&cli.StringFlag{Name: "contested",
				Usage: "`ID` of the cluster whose content stays where an unsent write would undo a client's"},
			&cli.StringFlag{Name: "flushed",
				Usage: "`ID` of the cluster whose content stays where --to has flushed keys"},
			&cli.BoolFlag{Name: "export-only",
				Usage: "keep all keys of --from as they are, and only export the unsent writes"},
			&cli.StringFlag{Name: "diverged",
				Usage: "`ID` of the cluster whose content stays where keys differ, or newest"},
			&cli.BoolFlag{Name: "rebuilt", Usage: "go on although --to has lost its log"},
			&cli.BoolFlag{Name: "discard-restored", Usage: "delete the keys of --to if it was filled from a backup"},
			passwordFlag()),
		Action: continuing(runFailback),
	}
}

func runFailback(c *cli.Context) (err error) {
	o := failback.Options{
		Standby: c.Bool("standby"), Dir: c.String("dir"), Password: c.String("password"),
		Contested: c.String("contested"), Diverged: c.String("diverged"),
		Flushed: c.String("flushed"), ExportOnly: c.Bool("export-only"),
		Rebuilt: c.Bool("rebuilt"), DiscardRestored: c.Bool("discard-restored"),
	}
	if o.Switch, err = switchOptions(c); err != nil {
		return err
	}
	defer o.Switch.To.Close()
	if o.Switch.From, err = dial(c, "from"); err != nil {
		return err
	}
	defer o.Switch.From.Close()
	o.Switch.MaxLag, o.Switch.Timeout = time.Minute, switchWithin
	o.Say = (&failbackPrinter{c: c, steps: o.Switch.Say, shown: map[string]int{}}).say
	return failback.Run(c.Context, o)
}

// failbackPrinter shows the lines that a switchover doesn't have, and passes the others on.
type failbackPrinter struct {
	c     *cli.Context
	steps func(switchover.Line)
	shown map[string]int // keys by state
}

// shownKeys limits the keys of one kind on the screen if a file has all of them.
const shownKeys = 20

func (p *failbackPrinter) say(l failback.Line) {
	switch {
	case l.Key == nil && l.File == "" && l.Flag == "":
		p.steps(l.Line)
	case p.c.Bool("json"):
		object := map[string]any{"step": l.Step, "state": l.State, "message": l.Message}
		for name, value := range map[string]string{"namespace": l.Namespace, "file": l.File, "flag": l.Flag} {
			if value != "" {
				object[name] = value
			}
		}
		if l.Key != nil {
			named(l.Key, inDatabase(l.Database, object))
		}
		_ = feeds.JSONLine(p.c.App.Writer, object) // a closed pipe must not stop the run
	case l.Flag != "":
		if p.shown[l.State]++; p.shown[l.State] == 1 {
			p.detail(l, "stopped for a decision") // the returned error has the questions
		}
	case l.File != "":
		p.detail(l, "saved "+l.Message)
	default:
		p.shown[l.State]++
		if n := p.shown[l.State]; n <= shownKeys || l.State == failback.Contested || l.State == failback.Superseded {
			name := (&plan.Entry{Key: l.Key, Database: l.Database}).Name()
			p.detail(l, fmt.Sprintf("%s in %s: %s  %s", l.State, l.Namespace, name, l.Message))
		} else if n == shownKeys+1 {
			p.detail(l, "more keys are "+l.State+": --json lists all")
		}
	}
}

func (p *failbackPrinter) detail(l failback.Line, text string) {
	l.State, l.Message = switchover.Detail, text
	p.steps(l.Line)
}
