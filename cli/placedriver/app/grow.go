package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver"
	"github.com/zankv/zankv/cluster/placedriver/growth"
)

const growPath = "/cluster/namespace/grow"

func growCommand() *cli.Command {
	return command("grow", "NAME", "multiply the partitions of a namespace while its clients write", growNamespace,
		&cli.IntFlag{Name: "partitions", DefaultText: "none", Usage: "new `NUMBER` of partitions: a multiple of the present one"},
		&cli.BoolFlag{Name: "dry-run", Usage: "show the obstacles, the disk space and what readers will see; change nothing"},
		&cli.BoolFlag{Name: "abort", Usage: "end an unfinished growth, and delete its copies"},
		&cli.BoolFlag{Name: "drop-readers",
			Usage: "allow the loss of consumer groups on the feed, and of consumers that are no changefeeds"},
		&cli.BoolFlag{Name: "allow-spanning", Usage: "accept that transactions, scripts or commands will span partitions"},
		&cli.BoolFlag{Name: "allow-full-sync",
			Usage: "grow although links are stopped or behind; their targets then get a full sync"},
		&cli.BoolFlag{Name: "wait", Value: true, Usage: "wait until it has grown, and show progress"})
}

func growNamespace(c *cli.Context, d *drivers) error {
	name := namespaceOf(c)
	switch {
	case c.Bool("abort") && c.Bool("dry-run"), !c.Bool("abort") && !c.IsSet("partitions"):
		return failure.Misuse(errors.New("give --partitions with or without --dry-run, or --abort"))
	case c.Bool("abort"):
		var answer any
		if err := d.change(c.Context, http.MethodDelete, growPath, params("namespace", name), &answer); err != nil {
			return err
		}
		return say(c, answer, "namespace %s: the growth is aborted, and its partitions stay as they are", name)
	}
	p := params("namespace", name, "partitions", strconv.Itoa(c.Int("partitions")))
	for _, flag := range []string{"dry-run", "drop-readers", "allow-spanning", "allow-full-sync"} {
		p.Set(strings.ReplaceAll(flag, "-", "_"), strconv.FormatBool(c.Bool(flag)))
	}
	var r growth.Report
	err := d.change(c.Context, http.MethodPost, growPath, p, &r)
	if why, ok := errors.AsType[*refused](err); err != nil && (!ok || json.Unmarshal(why.body, &r) != nil || r.Obstacles == nil) {
		return err
	}
	if err := say(c, r, "%s", describeGrowth(&r)); err != nil {
		return err
	}
	switch {
	case len(r.Obstacles) > 0:
		return failure.New(failure.Conflict, "", "namespace %s can't grow yet: %s", name, term.Count(len(r.Obstacles), "obstacle"))
	case c.Bool("dry-run"):
		return tell(c, "no obstacles; nothing was changed")
	case !c.Bool("wait"):
		return tell(c, "the growth is ordered; placedriver ctl health shows its progress")
	}
	return awaitGrowth(c, d, r.To)
}

// tell prints a line for people, and nothing for programs.
func tell(c *cli.Context, line string) (err error) {
	if !c.Bool("json") {
		_, err = fmt.Fprintln(c.App.Writer, line)
	}
	return err
}

func describeGrowth(r *growth.Report) string {
	lines := []string{fmt.Sprintf("namespace %s: from %d to %s", r.Namespace, r.From, term.Count(r.To, "partition"))}
	for _, d := range r.Disks {
		lines = append(lines, fmt.Sprintf("node %d needs %s for its copies", d.Node, bytesize.Text(int64(d.Needed))))
	}
	for _, reader := range r.Readers {
		lines = append(lines, term.Plain(reader.Name+": "+reader.Sees))
	}
	if len(r.Disks) > 0 {
		lines = append(lines, "other readers of the feed: a position from before the growth gets an error")
	}
	if len(r.Disks) > 0 && r.To%r.From == 0 {
		lines = append(lines, describeWatch(r)...)
	}
	for _, o := range r.Obstacles {
		lines = append(lines, "obstacle: "+withRemedy(o))
	}
	return strings.Join(lines, "\n")
}

// tellingSeconds is how long nodes must have watched the commands until the absence of one means something.
const tellingSeconds = 3600

// describeWatch says how far the search for commands that will span partitions reaches.
func describeWatch(r *growth.Report) (lines []string) {
	const unchecked = "not checked for commands that will span partitions: "
	watched := term.Seconds(float64(r.WatchedSeconds))
	if r.WatchedSeconds < tellingSeconds {
		lines = append(lines, unchecked+"all but the last "+watched+", since a node's start or a growth")
	}
	for _, unseen := range r.Unseen {
		lines = append(lines, unchecked+term.Plain(unseen))
	}
	if len(lines) == 0 && len(r.Spanning) == 0 {
		return []string{"in the last " + watched + ", no client has used a command here that will span partitions"}
	}
	return lines
}

func withRemedy(o nodeapi.Obstacle) string {
	return term.Plain(o.Reason) + "\n    → " + term.Plain(o.Remedy)
}

// growing describes a growth that is under way.
func growing(s *growth.Status) string {
	text := fmt.Sprintf("growing to %d partitions", s.To)
	if s.Bytes > 0 {
		text += fmt.Sprintf(", %d%% copied", int(100*s.Progress))
	}
	if s.Remaining > 0 {
		text += ", " + term.Seconds(float64(s.Remaining)) + " left"
	}
	return text
}

// unorderedLooks is how often the namespace may be seen without its order: a driver's view may be behind.
const unorderedLooks = 4

func awaitGrowth(c *cli.Context, d *drivers, partitions int) error {
	name, unordered := namespaceOf(c), 0
	var last *placedriver.Health
	err := await(c, d, obstaclesIn(name), func(h *placedriver.Health) (bool, string) {
		last = h
		i := slices.IndexFunc(h.Namespaces, func(ns placedriver.NamespaceHealth) bool { return ns.Name == name })
		switch {
		case i >= 0 && h.Namespaces[i].Partitions >= partitions:
			ns := &h.Namespaces[i]
			return ns.Led == ns.Partitions, fmt.Sprintf("%d of %d partitions have a leader", ns.Led, ns.Partitions)
		case i >= 0 && h.Namespaces[i].Growth != nil:
			unordered = 0
			return false, growing(h.Namespaces[i].Growth)
		}
		unordered++
		return unordered >= unorderedLooks, "waiting for the order"
	})
	switch {
	case err != nil:
		return err
	case unordered >= unorderedLooks:
		return failure.New(failure.Conflict, "", "the growth of namespace %s was aborted", name)
	}
	line := fmt.Sprintf("namespace %s has %d partitions; ", name, partitions)
	if last.Settings.Balance {
		return tell(c, line+"balancing spreads them over the nodes, in the hours "+last.Settings.Window)
	}
	return tell(c, line+"to spread them over the nodes: placedriver ctl balance on --window always")
}
