package app

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/placedriver"
)

func ctlCommand() *cli.Command {
	ctl := program.Advises(&cli.Command{
		Name:  "ctl",
		Usage: "inspect and change a cluster through a running placement driver",
		Subcommands: []*cli.Command{
			healthCommand(), namespaceCommand(), nodeCommand(), partitionCommand(), stepsCommand(), balanceCommand(), upgradeCommand(),
			optimizeCommand(),
		},
	})
	// These print keys, which must stay as they are.
	ctl.Subcommands = append(ctl.Subcommands, program.TakePassword(tableCommand(), indexCommand())...)
	ctl.Subcommands = append(ctl.Subcommands, program.Advises(tlsCommand()))
	return ctl
}

// command returns a command with the options that all have. takes names its argument, "" for none. The
// argument NAME is a namespace, which --namespace can give, too.
func command(name, takes, usage string, run func(*cli.Context, *drivers) error, flags ...cli.Flag) *cli.Command {
	common := []cli.Flag{
		&cli.StringFlag{Name: "driver", Value: program.LocalDriver, EnvVars: []string{driversEnv},
			Usage: "HTTP `ADDRESS[,…]` of placement drivers"},
		&cli.BoolFlag{Name: "json", Usage: "print JSON"},
	}
	if name != "tls" {
		common = slices.Insert(common, 0, cli.Flag(&cli.StringFlag{Name: "nodes",
			Usage: "`HOST:GRPC[,…]` of data nodes, which name the placement drivers; instead of --driver"}))
	}
	if takes == "NAME" {
		common = append(common, &cli.StringFlag{Name: "namespace", Usage: "`NAME` of the namespace, as an option"})
	}
	return &cli.Command{
		Name: name, Usage: usage, ArgsUsage: takes,
		Flags: slices.Concat(common, flags),
		Action: func(c *cli.Context) error {
			want := 1
			if takes == "" || takes == "NAME" && c.IsSet("namespace") {
				want = 0
			}
			if c.NArg() != want {
				return failure.Misuse(fmt.Errorf("%s: got %d arguments, want %d; see --help", c.Command.HelpName, c.NArg(), want))
			}
			d, err := driversOf(c)
			if err != nil {
				return err
			}
			return run(c, d)
		},
	}
}

// namespaceOf returns the namespace of a command that takes NAME.
func namespaceOf(c *cli.Context) string { return cmp.Or(c.Args().First(), c.String("namespace")) }

func waitFlag(usage string) cli.Flag { return &cli.BoolFlag{Name: "wait", Usage: usage} }

// printJSON prints a document for programs.
func printJSON(w io.Writer, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err == nil {
		_, err = fmt.Fprintln(w, string(b))
	}
	return err
}

// list prints a list as JSON or as a table.
func list[T any](c *cli.Context, all []T, heading []string, row func(T) []string) error {
	if c.Bool("json") {
		return printJSON(c.App.Writer, all)
	}
	t := term.NewTable(heading...)
	for _, one := range all {
		t.Row(row(one)...)
	}
	_, err := t.WriteTo(c.App.Writer)
	return err
}

// say prints the result of a change: a sentence for people, the driver's answer for programs.
func say(c *cli.Context, answer any, format string, args ...any) error {
	if c.Bool("json") {
		return printJSON(c.App.Writer, answer)
	}
	_, err := fmt.Fprintf(c.App.Writer, format+"\n", args...)
	return err
}

func health(ctx context.Context, d *drivers) (*placedriver.Health, error) {
	h := new(placedriver.Health)
	return h, d.ask(ctx, "/cluster/health", h)
}

// serving returns the live nodes, those that lead most partitions first. A node that is cut off leads none.
func serving(h *placedriver.Health) []dataNode {
	live := slices.DeleteFunc(slices.Clone(h.Nodes), func(n dataNode) bool { return !n.Live })
	slices.SortStableFunc(live, func(a, b dataNode) int { return b.Leaders - a.Leaders })
	return live
}

func steps(ctx context.Context, d *drivers) ([]placedriver.ShownStep, error) {
	var answer struct {
		Steps []placedriver.ShownStep `json:"steps"`
	}
	return answer.Steps, d.askLeader(ctx, "/cluster/steps", &answer)
}

// await shows progress until done returns true. It lets the drivers fail for a while, because one of
// them may be replaced. done returns what is left, for people.
func await(c *cli.Context, d *drivers, blocked *obstacles, done func(*placedriver.Health) (bool, string)) error {
	if !c.Bool("wait") {
		return nil
	}
	line := make(chan string, 1)
	line <- "waiting"
	shown := term.ShowProgress(c.App.ErrWriter, func() string { s := <-line; line <- s; return s })
	defer shown.End()
	trouble := time.Time{}
	for {
		finished, left, err := awaited(c.Context, d, func(h *placedriver.Health) (bool, string) {
			blocked.tell(func(text string) { shown.Say(program.WithAddresses(c, text)) }, h)
			return done(h)
		})
		switch {
		case finished:
			return nil
		case err == nil:
			trouble = time.Time{}
			<-line
			line <- left + copies(c.Context, d)
		case trouble.IsZero():
			trouble = time.Now()
		case time.Since(trouble) > electionWithin:
			return err
		}
		if err := wait.For(c.Context, time.Second); err != nil {
			return failure.New(failure.Error, "the placement driver continues; placedriver ctl health shows the "+
				"progress", "interrupted: %w", err)
		}
	}
}

// awaited calls done for the driver that later commands will ask, and then for the elected one. The first
// may not have seen the change yet, and the state before a change can look like its end.
func awaited(ctx context.Context, d *drivers, done func(*placedriver.Health) (bool, string)) (bool, string, error) {
	for _, ask := range []func(context.Context, string, any) error{d.ask, d.askLeader} {
		var h placedriver.Health
		if err := ask(ctx, "/cluster/health", &h); err != nil {
			return false, "", err
		}
		if finished, left := done(&h); !finished {
			return false, left, nil
		}
	}
	return true, "", nil
}

// copies sums up what the running steps still have to copy.
func copies(ctx context.Context, d *drivers) string {
	running, err := steps(ctx, d)
	if err != nil {
		return ""
	}
	var left, longest int64
	for _, s := range running {
		if s.Left != nil {
			left, longest = left+*s.Left, max(longest, *s.Remaining)
		}
	}
	text := ", " + term.Count(len(running), "step") + " running"
	if left > 0 {
		text += ", " + bytesize.Text(left) + " left to copy"
	}
	if longest > 0 {
		text += " in " + term.Seconds(float64(longest))
	}
	return text
}

func params(pairs ...string) url.Values {
	v := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		v.Set(pairs[i], pairs[i+1])
	}
	return v
}
