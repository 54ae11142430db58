package app

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"
	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
)

func applyCommand() *cli.Command {
	return &cli.Command{
		Name:      "apply",
		Usage:     "apply a repair plan from diff, so that its keys are equal in both clusters",
		UsageText: "zankv-repair apply FILE [--a HOST:GRPC[,…]] [--b HOST:GRPC[,…]] [--through A|B] [--undo FILE] [--dry-run] [--no-confirm] [--json]",
		Description: `Writes each key in one cluster, as a client would, and waits until the syncer has replicated
it to the other one. A key that has changed since the plan was made is skipped and reported.

The overwritten content is saved first, in FILE.undo. That is a plan, too: apply FILE.undo brings the content back.
If apply ends early, run it again to resume.

` + program.LoginsHelp + `

Examples:
   zankv-repair apply plan.txt --dry-run
   zankv-repair apply plan.txt`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "a", DefaultText: "as in the plan", Usage: "`HOST:GRPC[,…]` of cluster A"},
			&cli.StringFlag{Name: "b", DefaultText: "as in the plan", Usage: "`HOST:GRPC[,…]` of cluster B"},
			&cli.StringFlag{Name: "through", DefaultText: "the one that clients can write to",
				Usage: "cluster that gets the writes: `A|B`"},
			&cli.StringFlag{Name: "undo", DefaultText: "the plan's name plus .undo",
				Usage: "save the overwritten content in `FILE`"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only show what would be done"},
			&cli.BoolFlag{Name: "no-confirm", Usage: "don't ask for confirmation"},
			&cli.StringFlag{Name: "password", EnvVars: []string{"ZANKV_PASSWORD"}, Usage: "the namespace's `PASSWORD`, if it has one"},
			jsonFlag(), timeoutFlag(0),
		},
		Action: continuing(refusingLibraries(runApply)),
	}
}

func runApply(c *cli.Context) error {
	if c.NArg() != 1 {
		return failure.Misuse(errors.New("apply: name one plan, as diff --plan writes it"))
	}
	path := c.Args().First()
	counts, further, err := countPlan(path)
	if err != nil {
		return err
	}
	o, done, err := applyOptions(c, path, counts[plan.TakeA]+counts[plan.TakeB] == 0)
	if err != nil {
		return err
	}
	defer done()
	into := []*contents.Live{o.A, o.B}[o.Through].Cluster()
	if !c.Bool("json") {
		fmt.Fprintf(c.App.ErrWriter, "the plan takes %s from %s, %d from %s and %d from its file, and skips %d. "+
			"All writes go to %s\n",
			term.Count(counts[plan.TakeA], "key"), o.A.Cluster(), counts[plan.TakeB], o.Plan.Head.B.Cluster, counts[plan.Put], counts[plan.Leave], into)
	}
	if c.Bool("dry-run") {
		return showPlan(c, o.Plan)
	}
	if err := program.Confirm(c, "Carry it out?"); err != nil {
		return err
	}
	undo := cmp.Or(c.String("undo"), path+".undo")
	if o.Undo, err = apply.OpenUndo(undo, path, o.Plan.Head); err != nil {
		return err
	}
	defer o.Undo.Close()
	if o.Undo.Ended {
		return failure.New(failure.Conflict, "run diff again to see what differs",
			"the plan was already applied; %s undoes it", undo)
	}
	o.Further = map[int]apply.Sides{}
	for _, number := range further {
		o.Further[number], err = o.Database(c.Context, number, o.Through)
		for _, client := range o.Further[number].Redis {
			if client != nil {
				defer client.Close()
			}
		}
		if err != nil {
			return err
		}
	}
	o.Left = func(e *plan.Entry, why string) {
		if c.Bool("json") {
			object := inDatabase(e.Database, map[string]any{"line": e.Line, "left": why})
			_ = feeds.JSONLine(c.App.Writer, named(e.Key, object))
			return
		}
		fmt.Fprintf(c.App.Writer, "left alone: line %d, %s: %s\n", e.Line, e.Name(), why)
	}
	r, err := apply.Run(c.Context, o)
	if err != nil {
		return err
	}
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, map[string]any{"written": r.Written, "equal": r.Equal, "left": r.Left, "undo": undo})
	}
	_, err = fmt.Fprintf(c.App.Writer, "%s written, %d were equal already, %d left alone; to undo it: zankv-repair apply %s\n", term.Count(r.Written, "key"), r.Equal, r.Left, undo)
	return err
}

// countPlan reads a whole plan, so that a mistake in it is found before anything is written. It also
// returns the further databases in which keys are to be written.
func countPlan(path string) (counts map[plan.Choice]uint64, further []int, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, failure.New(failure.NotFound, "", "%w", err)
	}
	defer f.Close()
	counts = map[plan.Choice]uint64{}
	r, err := plan.NewReader(f)
	for err == nil {
		var e *plan.Entry
		if e, err = r.Next(); err == nil {
			counts[e.Choice]++
			if e.Database != 0 && e.Choice != plan.Leave && !slices.Contains(further, e.Database) {
				further = append(further, e.Database)
			}
		}
	}
	if errors.Is(err, io.EOF) {
		return counts, further, nil
	}
	return nil, nil, failure.New(failure.Invalid, "", "%s: %w", path, err)
}

// applyOptions opens the plan and its clusters. A plan that has only put lines and names no nodes of B
// is carried out in A alone, unless an option asks for B.
func applyOptions(c *cli.Context, path string, onlyPuts bool) (o apply.Options, done func(), err error) {
	var closers []io.Closer
	closeAll := func() {
		for _, one := range closers {
			one.Close()
		}
	}
	defer func() {
		if err != nil {
			closeAll()
		}
	}()
	f, err := os.Open(path)
	if err != nil {
		return o, nil, err
	}
	closers = append(closers, f)
	if o.Plan, err = plan.NewReader(f); err != nil {
		return o, nil, err
	}
	var sides [2]*contents.Live
	flags := []string{"a", "b"}
	if onlyPuts && o.Plan.Head.B.Nodes == "" && !c.IsSet("b") && !strings.EqualFold(c.String("through"), "b") {
		flags = flags[:1]
	}
	for i, flag := range flags {
		party := []plan.Party{o.Plan.Head.A, o.Plan.Head.B}[i]
		if !c.IsSet(flag) {
			if err := c.Set(flag, party.Nodes); err != nil {
				return o, nil, err
			}
		}
		peer, err := dial(c, flag)
		if err != nil {
			return o, nil, err
		}
		closers = append(closers, peer)
		if sides[i], err = contents.Open(c.Context, peer, o.Plan.Head.Namespace); err != nil {
			return o, nil, fmt.Errorf("--%s: %w", flag, err)
		}
		if sides[i].Cluster() != party.Cluster {
			return o, nil, failure.New(failure.Invalid, "name nodes of "+party.Cluster, "--%s is cluster %s, but the plan is for %s", flag, sides[i].Cluster(), party.Cluster)
		}
		client, err := peer.Redis(c.Context, o.Plan.Head.Namespace, c.String("password"))
		if err != nil {
			return o, nil, err
		}
		pooled := *client.Options()
		client.Close()
		pooled.PoolSize = apply.Connections
		o.Redis[i] = redis.NewClient(&pooled)
		closers = append(closers, o.Redis[i])
	}
	o.A, o.B = sides[0], sides[1]
	if o.Through, err = through(c, sides); err == nil && o.B != nil {
		err = apply.Carried(c.Context, sides[o.Through], sides[1-o.Through])
	}
	return o, closeAll, err
}

// named adds a key to an object for --json. As in the feed, "enc":"base64" says that it isn't UTF-8.
func named(key []byte, object map[string]any) map[string]any {
	object["key"] = string(key)
	if !utf8.Valid(key) {
		object["enc"], object["key"] = "base64", base64.StdEncoding.EncodeToString(key)
	}
	return object
}

// inDatabase adds the number of a further database to an object for --json.
func inDatabase(number int, object map[string]any) map[string]any {
	if number != 0 {
		object["db"] = number
	}
	return object
}

// through returns the index of the cluster that gets the writes.
func through(c *cli.Context, sides [2]*contents.Live) (int, error) {
	switch c.String("through") {
	case "A", "a":
		return 0, nil
	case "B", "b":
		return 1, nil
	case "":
		if sides[1] == nil {
			return 0, nil
		}
	default:
		return 0, misused(c, "through", fmt.Errorf("%q is neither A nor B", c.String("through")))
	}
	return apply.Open(c.Context, sides)
}

func showPlan(c *cli.Context, r *plan.Reader) error {
	for {
		e, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(c.App.Writer, "%s %s\n", e.Choice, e.Name()); err != nil {
			return err
		}
	}
}
