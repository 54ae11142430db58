package app

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/undo"
	"github.com/zankv/zankv/cli/internal/term"
	rediscommand "github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/conflict"
)

const undoDescription = `Writes a plan that takes back the changes in a window that pass the filters, and keeps all
other writes. It changes nothing in the cluster: read the plan, edit it if you like, and give it to apply.

Strings, fields, members, scores and expiries get their earlier values, unless a client has written them since. If a
later write built on the damage, as INCR and SETNX do, the plan leaves the key and shows both sides. Any other later
write of a damaged value stays, but its key counts as unsure, and the plan offers the earlier value.

The earlier values come from the last backup before the window, its archive, and the log. Without --backup, the plan
leaves the keys whose earlier value isn't in the log.

--command fullsync takes back an unfinished full sync. It needs no --from, because each partition knows where that
began.

The exit code is 0 if the plan takes back all selected changes, and 6 if it leaves keys or is unsure of some.

Examples:
   zankv-repair undo --from 45m --until 30m --table users --backup /backup --plan undo.txt
   zankv-repair undo --from 45m --table users --field email --value null --plan undo.txt
   zankv-repair undo --from 0=2-1041,1=2-99 --command flushdb --backup /backup --plan undo.txt
   zankv-repair undo --command fullsync --plan undo.txt
   zankv-repair apply undo.txt`

func undoCommand() *cli.Command {
	return &cli.Command{
		Name:        "undo",
		Usage:       "write a plan that takes back bad changes, and keeps the writes since",
		UsageText:   "zankv-repair undo --from PLACE [--until PLACE] --plan FILE [--backup DIR] [options]",
		Description: undoDescription,
		Flags: slices.Concat([]cli.Flag{
			clusterFlag(program.LocalNode, "the cluster"),
			&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace"},
			&cli.StringFlag{Name: "from", Aliases: []string{"since"},
				Usage: "`PLACE` of the first bad change: a time (2026-11-22T10:00:00Z, or 45m for so long ago), a " +
					"position (2-1041), or earliest; a list selects its partitions: 0=2-1041,1=2-99,db1/0=2-7"},
			&cli.StringFlag{Name: "until", DefaultText: "the end of the log",
				Usage: "`PLACE` where the window ends: a time (exclusive), a position (inclusive), or a list"},
			&cli.StringFlag{Name: "plan", Usage: "write the plan to this new `FILE`"},
			&cli.StringFlag{Name: "backup", Usage: "`DIR` or s3:// URI of the backups, or the manifest of one"},
			&cli.StringFlag{Name: "archive", DefaultText: "as in the backup", Usage: "`URI` of the backup's archive"},
			program.DatabasesFlag(),
			&cli.StringFlag{Name: "partition", Value: "all",
				Usage: "only these partitions: `NUMBERS`, separated by commas"},
			&cli.StringSliceFlag{Name: "command",
				Usage: "only changes by these commands: `NAMES`, separated by commas; may be repeated"},
		}, program.FilterFlags(), program.ContentFlags(), []cli.Flag{passwordFlag(), jsonFlag(), timeoutFlag(0)}),
		Action: runUndo,
	}
}

func runUndo(c *cli.Context) error {
	o, err := undoOptions(c)
	if err != nil {
		return err
	}
	peer, err := dial(c, "nodes")
	if err != nil {
		return err
	}
	defer peer.Close()
	if o.Live, err = contents.Open(c.Context, peer, c.String("namespace")); err != nil {
		return err
	}
	if err := nameOtherNamespaces(c, o.Live.Namespace, peer); err != nil {
		return err
	}
	s, err := undo.Run(c.Context, o)
	if err != nil && c.Context.Err() != nil {
		return failure.New(failure.Incomplete, "repeat the command", "undo ended early, and wrote no plan: %w", err)
	}
	if err != nil {
		return err
	}
	show := showUndo
	if c.Bool("json") {
		show = showUndoJSON
	}
	switch err := show(c, s); {
	case err != nil:
		return err
	case s.Unnamed > 0:
		return failure.New(failure.Conflict, "add --backup",
			"the plan lacks up to %s that FLUSHDB or DELPREFIX removed: the log has neither names nor values",
			term.Count(s.Unnamed, "key"))
	case s.Total.Leave > 0:
		return failure.New(failure.Conflict, "read its leave lines, and apply it to repair the other keys",
			"the plan leaves %s", term.Count(s.Total.Leave, "damaged key"))
	case s.Seen.FullSync != 0:
		return failure.New(failure.Conflict, "plan in the cluster that took the writes, or compare with its backup",
			"the plan may lack keys: %s", fullSyncGap(s))
	case s.Torn != nil:
		return failure.New(failure.Conflict,
			fmt.Sprintf("see zankv-repair fullsync --nodes %s --namespace %s", peer, o.Live.Namespace),
			"the data stays inconsistent: a full sync is unfinished in %s", strings.Join(s.Torn, ", "))
	case s.Total.Unsure > 0:
		return failure.New(failure.Conflict, "check the plan's lines with the word unsure, and apply it",
			"later writes of %s may have depended on the damage", term.Count(s.Total.Unsure, "key"))
	}
	return nil
}

func undoOptions(c *cli.Context) (o *undo.Options, err error) {
	o = &undo.Options{
		Password: c.String("password"), Backup: c.String("backup"), Archive: c.String("archive"), Plan: c.String("plan"),
		Say: func(line string) {
			if !c.Bool("json") {
				fmt.Fprintln(c.App.ErrWriter, line)
			}
		},
	}
	if o.Commands, err = writeCommands(c); err != nil {
		return nil, err
	}
	o.OnlyUnfinished = !c.IsSet("from") && slices.Equal(o.Commands, []string{conflict.TakeoverCommand})
	for _, flag := range []string{"from", "plan", "until", "backup"} {
		needed := c.IsSet(flag) || flag == "plan" || flag == "from" && !o.OnlyUnfinished
		if needed && strings.TrimSpace(c.String(flag)) == "" {
			return nil, misused(c, flag, errors.New("needs a value"))
		}
	}
	if o.Archive != "" && o.Backup == "" {
		return nil, misused(c, "archive", errors.New("needs --backup"))
	}
	if o.Partitions, err = tail.ParseNumbers(c.String("partition")); err != nil {
		return nil, misused(c, "partition", err)
	}
	errs := [6]error{program.NoArguments(c)}
	if !o.OnlyUnfinished {
		o.From, errs[1] = windowEnd(c, "from", program.Start, checkWindowStart)
	}
	o.Until, errs[2] = windowEnd(c, "until", program.Moment, tail.CheckUntil)
	o.Databases, errs[3] = program.Databases(c)
	o.Filter, errs[4] = program.Filter(c)
	o.Content.Fields, o.Content.Values, errs[5] = program.Content(c)
	o.Again = func(last int64) string { return undoAgain(c, last) }
	return o, cmp.Or(errs[:]...)
}

// undoUntil returns the end of the window. Without --until, that is just after the last selected change, so that a
// repeated command doesn't select later ones. It is "" if there is none, and for an unfinished full sync.
func undoUntil(c *cli.Context, last int64) string {
	if until := c.String("until"); until != "" || last == 0 || !c.IsSet("from") {
		return until
	}
	return undo.Instant(last + 1)
}

// undoAgain returns the command that selects the same changes, without --plan.
func undoAgain(c *cli.Context, last int64) string {
	words := []string{"zankv-repair", "undo"}
	if c.IsSet("from") {
		words = append(words, "--from", c.String("from"))
	}
	if until := undoUntil(c, last); until != "" {
		words = append(words, "--until", until)
	}
	for _, flag := range strings.Fields("table key op origin command field value") {
		for _, value := range c.StringSlice(flag) {
			words = append(words, "--"+flag, value)
		}
	}
	for _, flag := range strings.Fields("nodes namespace database partition backup archive") {
		if c.IsSet(flag) {
			words = append(words, "--"+flag, c.String(flag))
		}
	}
	return shell.Command(words...)
}

// windowEnd also replaces the ages in the option by times.
func windowEnd(c *cli.Context, flag string, parse program.TimeParser, check func(string) error,
) (places tail.DatabasePlaces, err error) {
	text, err := program.Place(c.String(flag), time.Now(), parse)
	if err == nil {
		places, err = tail.ParseDatabasePlaces(text, check)
	}
	if err != nil {
		return places, misused(c, flag, err)
	}
	return places, c.Set(flag, text)
}

func checkWindowStart(place string) error {
	if place != "earliest" && (place == "" || tail.CheckUntil(place) != nil) {
		return fmt.Errorf("invalid start %q: want a time, an age as 45m, a position as 2-1041, or earliest", place)
	}
	return nil
}

// writeCommands returns the names in --command, as changes have them.
func writeCommands(c *cli.Context) (all []string, err error) {
	for _, name := range program.Names(c, "command") {
		name = strings.ToLower(name)
		first, sub, _ := strings.Cut(name, "|")
		spec := rediscommand.Lookup([]byte(first))
		switch {
		case slices.Contains([]string{"eval", "evalsha", "fcall", "exec", "multi"}, name):
			return nil, misused(c, "command", fmt.Errorf("no change is by %s: name the commands that it runs", name))
		case name != conflict.TakeoverCommand && (spec == nil || sub != "" && spec.Subcommand([]byte(sub)) == nil):
			return nil, misused(c, "command", fmt.Errorf("%.40q is no command: want a name that tail shows", name))
		}
		all = append(all, name)
	}
	if c.IsSet("command") && all == nil {
		return nil, misused(c, "command", errors.New("names nothing"))
	}
	return all, nil
}
