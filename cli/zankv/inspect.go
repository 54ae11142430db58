package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/offline"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/wal"
)

func inspectCommand() *cli.Command {
	one := &cli.StringFlag{Name: "partition", Usage: "only this `PARTITION`, as in default-0"}
	asJSON := &cli.BoolFlag{Name: "json", Usage: "print JSON"}
	command := func(name, usage, description string, run func(*cli.Context, *inspection) error, flags ...cli.Flag) *cli.Command {
		return &cli.Command{
			Name: name, Usage: usage, Description: description, ArgsUsage: "DIR", Flags: append([]cli.Flag{one, asJSON}, flags...),
			Action: func(c *cli.Context) error { return inspect(c, run) },
		}
	}
	return &cli.Command{
		Name:  "inspect",
		Usage: "read the data directory of a stopped node, without changing it",
		Subcommands: []*cli.Command{
			command("partition", "show the positions of each partition's log and state, and what it needs to serve", "", inspectPartitions),
			command("log", "summarize each partition's write-ahead log (WAL), or print one partition's events", `With --partition it prints the events, as zankv-cdc tail does. That includes entries that may never have been
committed.

Examples:
   zankv inspect log /data/zankv
   zankv inspect log --partition default-0 --from 2-1041 /data/zankv`, inspectLog,
				&cli.StringFlag{Name: "from", Usage: "first `POSITION` or index to print"},
				&cli.StringFlag{Name: "to", Usage: "last `POSITION` or index to print"}),
			command("store", "show the partitions' states, or a key", "", inspectStores,
				&cli.StringFlag{Name: "key", Usage: "print this `KEY` of the partition, without its namespace"}),
		},
	}
}

// inspection is a stopped node's folder with the partitions that a command is about.
type inspection struct {
	*offline.Folder
	partitions []offline.Partition
	one        bool // --partition is set
}

// inspect runs a command on a folder.
func inspect(c *cli.Context, run func(*cli.Context, *inspection) error) (err error) {
	if c.NArg() != 1 {
		return fmt.Errorf("%s: got %d arguments, want the node's data directory, after the options",
			c.Command.HelpName, c.NArg())
	}
	f, err := offline.Open(c.Args().First())
	if err != nil {
		return err
	}
	signal.Ignore(syscall.SIGPIPE) // so that the folder is closed if the reader of the output has enough
	out := bufio.NewWriterSize(c.App.Writer, 64<<10)
	c.App.Writer = out
	defer func() {
		if err = errors.Join(err, out.Flush()); term.Closed(err) {
			err = nil
		}
		err = errors.Join(err, f.Close())
	}()
	i := &inspection{Folder: f, one: c.IsSet("partition")}
	all, err := f.Partitions()
	if err != nil {
		return err
	}
	for _, p := range all {
		if !i.one || p.String() == c.String("partition") {
			i.partitions = append(i.partitions, p)
		}
	}
	if i.one && len(i.partitions) == 0 {
		return fmt.Errorf("%s has no partition %.80q", f.Dir, c.String("partition"))
	}
	return run(c, i)
}

// show prints a list as JSON or as a table.
func show[T any](c *cli.Context, all []T, heading []string, row func(*T) []string) error {
	if c.Bool("json") {
		b, err := json.MarshalIndent(all, "", "  ")
		if err == nil {
			_, err = fmt.Fprintln(c.App.Writer, string(b))
		}
		return err
	}
	t := term.NewTable(heading...)
	for i := range all {
		t.Row(row(&all[i])...)
	}
	_, err := t.WriteTo(c.App.Writer)
	return err
}

// eventPrinter prints an event's mutations, as zankv-cdc tail does.
func eventPrinter(c *cli.Context) func(st *event.Stamp, ev *event.Event, names event.Names) error {
	line := event.AppendText
	if c.Bool("json") {
		line = event.AppendJSON
	}
	var text []byte
	return func(st *event.Stamp, ev *event.Event, names event.Names) error {
		text = text[:0]
		for i := range ev.Mutations {
			text = line(text, st, ev, i, names)
		}
		_, err := c.App.Writer.Write(text)
		return err
	}
}

// indexOf reads a position or an index. It returns otherwise for "".
func indexOf(text string, otherwise uint64) (uint64, error) {
	if text == "" {
		return otherwise, nil
	}
	if i, err := strconv.ParseUint(text, 10, 64); err == nil {
		return i, nil
	}
	p, _, err := event.ParsePositionOf(program.WholeEvents(text))
	return p.Index, err
}

// warn tells of damage that doesn't end the command.
func warn(c *cli.Context, err error) error {
	if err == nil {
		return nil
	}
	_, werr := fmt.Fprintln(c.App.ErrWriter, "zankv: warning:", err)
	return werr
}

// groupSummary describes what the log has of a partition.
type groupSummary struct {
	Partition string         `json:"partition"`
	Group     uint64         `json:"group_id"`
	First     uint64         `json:"first_index"`
	Last      event.Position `json:"last_position"`
	Term      uint64         `json:"term"`
	Bytes     uint64         `json:"bytes"`
}

// inspectLog shows the groups in the log, or a partition's events.
func inspectLog(c *cli.Context, i *inspection) error {
	log, lost, err := i.Log()
	if err != nil {
		return err
	}
	if err := warn(c, lost); err != nil {
		return err
	}
	if i.one {
		return i.printEvents(c)
	}
	if c.IsSet("from") || c.IsSet("to") {
		return errors.New("--from and --to need --partition")
	}
	if err := log.Verify(c.Context, math.MaxInt64); err != nil {
		return err
	}
	if file := log.Stats().DamagedFile; file != "" {
		return fmt.Errorf("%w: file %s. No store needs its entries, so the node can start", wal.ErrCorrupt, file)
	}
	names := map[uint64]string{}
	for _, p := range i.partitions {
		names[p.Group] = p.String()
	}
	all := []groupSummary{}
	for _, g := range log.Groups() {
		if g.ID() >= offline.PseudoGroups {
			continue
		}
		s, last := g.Stats(), event.Position{Index: g.LastIndex()}
		if last.Term, err = g.Term(last.Index); err != nil {
			return err
		}
		all = append(all, groupSummary{Partition: names[g.ID()], Group: g.ID(), First: s.First, Last: last, Term: g.HardState().Term, Bytes: s.Bytes})
	}
	return show(c, all, []string{"PARTITION", ">GROUP", ">FIRST INDEX", ">LAST ENTRY", ">TERM", ">SIZE"}, func(g *groupSummary) []string {
		name := cmp.Or(g.Partition, "(no folder)")
		return []string{name, fmt.Sprint(g.Group), fmt.Sprint(g.First), g.Last.String(), fmt.Sprint(g.Term), bytesize.Text(g.Bytes)}
	})
}

// printEvents prints the events of a partition from --from to --to.
func (i *inspection) printEvents(c *cli.Context) error {
	from, err := indexOf(c.String("from"), 0)
	if err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	to, err := indexOf(c.String("to"), 1<<64-1)
	if err != nil {
		return fmt.Errorf("--to: %w", err)
	}
	log, _, err := i.Log()
	if err != nil {
		return err
	}
	if i.partitions[0].Group == 0 {
		return fmt.Errorf("the node's directory doesn't say which part of the log belongs to %s: an earlier "+
			"release wrote it, and it has several namespaces", i.partitions[0])
	}
	s, err := i.OpenStore(i.partitions[0])
	if err != nil {
		if err := warn(c, fmt.Errorf("names, history and chain are missing in what follows: %w", err)); err != nil {
			return err
		}
	} else {
		defer s.Close() // only the mirror
	}
	events, err := i.Events(log.Group(i.partitions[0].Group), i.partitions[0], s, from)
	if err != nil {
		return err
	}
	defer events.Close()
	write, said := eventPrinter(c), false
	for c.Context.Err() == nil {
		st, ev, err := events.Next()
		if err == io.EOF || err == nil && st.Position.Index > to {
			return nil
		}
		if err != nil {
			return err
		}
		if st.Position.Index < from {
			continue
		}
		if st.Position.Index > events.Committed && !said {
			said = true
			if err := warn(c, fmt.Errorf("this directory alone doesn't tell whether events from %s on were "+
				"committed", st.Position)); err != nil {
				return err
			}
		}
		if err := write(st, ev, events.Names); err != nil {
			return err
		}
	}
	return c.Context.Err()
}
