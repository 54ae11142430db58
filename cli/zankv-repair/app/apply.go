package app

import (
	"bufio"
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

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/repair/undo"
	"github.com/zankv/zankv/cli/internal/term"
)

func applyCommand() *cli.Command {
	return &cli.Command{
		Name:  "apply",
		Usage: "apply a repair plan from diff or undo",
		UsageText: "zankv-repair apply FILE [--a HOST:GRPC[,…]] [--b HOST:GRPC[,…]] [--through A|B] " +
			"[--undo FILE] [--dry-run] [--no-confirm] [--json]\n" +
			"zankv-repair apply FILE.undo --print [--a HOST:GRPC[,…]] [--json]",
		Description: `Writes each key in one cluster, as a client would, and waits until the syncer has replicated
it to the other one. Taking the side that gets the writes always succeeds, and loses no write of its clients. Any
other key that has changed since the plan was made is left and named, and the exit code is 6. A plan of
undo needs one cluster, and no syncer. In a hash, set or sorted set, it leaves only the elements that have changed.

The losing content is saved first, in FILE.undo. That is a plan, too: apply FILE.undo brings the content back.
If apply ends early, run it again to resume.

--print writes nothing. It prints the list and stream entries of an undo file that their keys lack, as commands for
redis-cli. Check them first: a job that a worker has taken looks like one that never arrived.

` + program.LoginsHelp + `

Examples:
   zankv-repair apply plan.txt --dry-run
   zankv-repair apply plan.txt
   zankv-repair apply plan.txt.undo --print > entries.txt`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "a", DefaultText: "as in the plan", Usage: "`HOST:GRPC[,…]` of cluster A"},
			&cli.StringFlag{Name: "b", DefaultText: "as in the plan", Usage: "`HOST:GRPC[,…]` of cluster B"},
			&cli.StringFlag{Name: "through", DefaultText: "the one that clients can write to",
				Usage: "cluster that gets the writes: `A|B`"},
			&cli.StringFlag{Name: "undo", DefaultText: "the plan's name plus .undo",
				Usage: "save the overwritten content in `FILE`"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only show what would be done, and which keys would be left"},
			&cli.BoolFlag{Name: "print", Usage: "only print the list and stream entries that the keys lack"},
			&cli.BoolFlag{Name: "no-confirm", Usage: "don't ask for confirmation"},
			passwordFlag(),
			jsonFlag(), timeoutFlag(0),
		},
		Action: continuing(runApply),
	}
}

func runApply(c *cli.Context) error {
	if c.NArg() != 1 {
		return failure.Misuse(errors.New("apply: name one plan, as diff or undo writes it"))
	}
	a := &applying{c: c, path: c.Args().First()}
	defer a.close()
	a.sequel.Warn = func(text string) { program.Warn(c.App, term.Plain(text)) }
	counts, further, err := a.countPlan(c.App.ErrWriter)
	if err == nil {
		err = a.open(counts[plan.TakeA]+counts[plan.TakeB] == 0)
	}
	if err != nil {
		return err
	}
	if c.Bool("print") {
		return a.printLacking()
	}
	switch head := a.plan.Head; {
	case c.Bool("json"):
	case head.B.Cluster == "":
		fmt.Fprintf(c.App.ErrWriter, "the plan writes %s in %s, and skips %d\n",
			term.Count(counts[plan.Put], "key"), head.A.Cluster, counts[plan.Leave])
	default:
		fmt.Fprintf(c.App.ErrWriter, "the plan takes %s from %s, %d from %s and %d from its file, and skips %d. "+
			"All writes go to %s\n", term.Count(counts[plan.TakeA], "key"), head.A.Cluster, counts[plan.TakeB],
			head.B.Cluster, counts[plan.Put], counts[plan.Leave], []plan.Party{head.A, head.B}[a.through].Cluster)
	}
	if c.Bool("dry-run") {
		err = a.dryRun(further)
	} else if err = program.Confirm(c, "Carry it out?"); err == nil {
		err = a.carryOut(further)
	}
	if names := a.plan.Libraries(); err == nil && len(names) > 0 {
		return failure.New(failure.Refused, repeatLibraries(names)+", and the syncer carries it to the other one",
			"apply writes only keys, and leaves out %s", libraries.Named(names))
	}
	return err
}

// applying is one run of apply.
type applying struct {
	c       *cli.Context
	path    string
	plan    *plan.Reader
	sides   apply.Sides // of the plan's namespace
	through int
	back    takingBack
	sequel  undo.Sequel
	closers []func()
}

func (a *applying) close() {
	for _, one := range a.closers {
		one()
	}
}

func (a *applying) carryOut(further []int) error {
	c, path := a.c, cmp.Or(a.c.String("undo"), a.path+".undo")
	undo, err := apply.OpenUndo(path, a.path, a.plan.Head)
	if err != nil {
		return err
	}
	defer undo.Close()
	if undo.Ended {
		_, _ = a.plan.Next() // for the command before the first entry
		return failure.New(failure.Conflict, a.planAgain("run diff again to see what differs"),
			"the plan was already applied; %s undoes it", path)
	}
	o := apply.Options{
		Next: a.plan.Next, Databases: map[int]apply.Sides{0: a.sides}, Through: a.through, Undo: undo,
		Since: a.sequel.Since, Report: a.showLeft,
	}
	for _, number := range further {
		d, err := a.sides.Database(c.Context, number, a.through)
		if o.Databases[number], a.closers = d, append(a.closers, d.Close); err != nil {
			return err
		}
	}
	if err := a.back.halt(c.Context, o.Databases); err != nil {
		return err
	}
	r, err := apply.Run(c.Context, o)
	if err != nil {
		return err
	}
	if c.Bool("json") {
		err = feeds.JSONLine(c.App.Writer,
			map[string]any{"written": r.Written, "equal": r.Equal, "left": r.Left, "undo": path})
	} else {
		_, err = fmt.Fprintf(c.App.Writer, "%s written, %d were equal already, %d left alone; to undo it: %s\n",
			term.Count(r.Written, "key"), r.Equal, r.Left, applyLine(c, path))
	}
	if err == nil && r.Left > 0 {
		err = failure.New(failure.Conflict, a.planAgain(leftAdvice), "%s left; %s names them",
			term.Count(r.Left, "key"), path)
	}
	if err == nil {
		err = a.back.end(c.Context, a.sides.A)
	}
	return err
}

// planAgain returns the advice for keys that were left.
func (a *applying) planAgain(forDiff string) string {
	const advice = "make a new plan for the keys that were left"
	switch again := a.plan.Again(); {
	case a.plan.Head.B.Cluster != "":
		return forDiff
	case again != "":
		return advice + ": " + term.Plain(again) + " --plan " + shell.Word(a.path+".next")
	}
	return advice
}

func (a *applying) showLeft(group []*apply.Outcome) (err error) {
	for _, o := range group {
		switch e := o.Entry; {
		case o.Left == "" || err != nil:
		case a.c.Bool("json"):
			object := inDatabase(e.Database, map[string]any{"line": e.Line, "left": o.Left})
			err = feeds.JSONLine(a.c.App.Writer, named(e.Key, object))
		default:
			_, err = fmt.Fprintf(a.c.App.Writer, "left alone: line %d, %s: %s\n", e.Line, e.Name(), term.Plain(o.Left))
		}
	}
	return err
}

// printLacking prints the entries of an undo file that the plan's cluster A lacks.
func (a *applying) printLacking() error {
	c, count, selected := a.c, 0, 0
	have, err := a.sides.A.Databases(c.Context)
	if err != nil {
		return err
	}
	clients := map[int]*redis.Client{0: a.sides.Redis[0]}
	client := func(number int) (*redis.Client, error) {
		if clients[number] == nil && have[number] != nil {
			d, err := apply.Connect(c.Context, have[number], nil, c.String("password"))
			if err != nil {
				return nil, err
			}
			clients[number], a.closers = d.Redis[0], append(a.closers, d.Close)
		}
		return clients[number], nil
	}
	out := bufio.NewWriter(c.App.Writer)
	err = apply.Lacking(c.Context, a.plan.Next, client, func(number int, cmd *apply.Command) (err error) {
		if count++; c.Bool("json") {
			return feeds.JSONLine(out, inDatabase(number, map[string]any{"command": cmd.Words()}))
		}
		if number != selected {
			fmt.Fprintf(out, "SELECT %d\n", number)
			selected = number
		}
		_, err = fmt.Fprintln(out, cmd.Line())
		return err
	})
	if err = cmp.Or(err, out.Flush()); err == nil && !c.Bool("json") {
		fmt.Fprintf(c.App.ErrWriter, "%s lacks %s. That includes any that clients have removed there\n",
			a.sides.A.Cluster(), term.Count(count, "saved entry"))
	}
	return err
}

// countPlan reads a whole plan, so that a mistake in it is found before anything is written. It also
// returns the further databases in which keys are to be written.
func (a *applying) countPlan(warnings io.Writer) (counts map[plan.Choice]uint64, further []int, err error) {
	path := a.path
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
			err = r.Check(e)
			counts[e.Choice]++
			a.sequel.Watch(e)
			if e.Database != 0 && e.Choice != plan.Leave && !slices.Contains(further, e.Database) {
				further = append(further, e.Database)
			}
		}
	}
	if errors.Is(err, io.EOF) {
		if r.Unfinished() {
			fmt.Fprintf(warnings, "warning: %s has no #end: its apply was interrupted, or the file is cut short\n", path)
		}
		if a.back, err = newTakingBack(r, counts[plan.Put]); err == nil {
			a.sequel.Ends, err = r.Ends()
		}
		if err == nil {
			return counts, further, nil
		}
	}
	return nil, nil, failure.New(failure.Invalid, "", "%s: %w", path, err)
}

// open opens the plan and its clusters. A plan that has only put lines and names no nodes of B
// is carried out in A alone, unless an option asks for B.
func (a *applying) open(onlyPuts bool) error {
	c := a.c
	f, err := os.Open(a.path)
	if err != nil {
		return err
	}
	a.closers = append(a.closers, func() { f.Close() })
	if a.plan, err = plan.NewReader(f); err != nil {
		return err
	}
	head := a.plan.Head
	var sides [2]*contents.Live
	if c.Bool("print") && !onlyPuts {
		return misused(c, "print", errors.New("it is for an undo file, and this is a plan of diff"))
	}
	if sides[0], err = a.openParty("a", head.A); err != nil {
		return err
	}
	if !onlyPuts || head.B.Nodes != "" || c.IsSet("b") || strings.EqualFold(c.String("through"), "b") {
		if sides[1], err = a.openParty("b", head.B); err != nil {
			return err
		}
	}
	if a.through, err = through(c, sides); err != nil {
		return err
	}
	if c.Bool("print") { // the winner is the cluster that got the writes
		sides = [2]*contents.Live{sides[a.through]}
	}
	if a.sides, err = apply.Connect(c.Context, sides[0], sides[1], c.String("password")); err != nil {
		return err
	}
	if a.closers = append(a.closers, a.sides.Close); sides[1] == nil {
		return nil
	}
	return apply.Carried(c.Context, sides[a.through], sides[1-a.through])
}

func (a *applying) openParty(flag string, party plan.Party) (*contents.Live, error) {
	if !a.c.IsSet(flag) {
		if err := a.c.Set(flag, party.Nodes); err != nil {
			return nil, err
		}
	}
	peer, err := dial(a.c, flag)
	if err != nil {
		return nil, err
	}
	a.closers = append(a.closers, func() { peer.Close() })
	live, err := contents.Open(a.c.Context, peer, a.plan.Head.Namespace)
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", flag, err)
	}
	if live.Cluster() != party.Cluster {
		return nil, failure.New(failure.Invalid, "name nodes of "+party.Cluster,
			"--%s is cluster %s, but the plan is for %s", flag, live.Cluster(), party.Cluster)
	}
	return live, nil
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
