package app

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cli/internal/repair/status"
	"github.com/zankv/zankv/cli/internal/term"
)

// watchEvery is the time between two looks of status --watch.
const watchEvery = 2 * time.Second

func statusCommand() *cli.Command {
	return &cli.Command{
		Name:      "status",
		Usage:     "show which cluster is the primary, which replicate to which, and what would be lost if one died now",
		UsageText: "zankv-repair status [--clusters HOST:GRPC,HOST:GRPC[,…]] [--namespace NAME] [--watch] [--json]",
		Description: `Name one or more nodes of each cluster. The lag is counted from the end of the source's own
log, so it also grows if no syncer runs. Each database of a namespace has its own row. The last table has the round-trip
time and the throughput of each running link.

For each namespace it names the primary. If a switch is under way, or clients can write to no cluster or to two, it
prints the command that continues, and the one that goes back. Both work on any machine. At the end it
names the users, settings, changefeeds and __cdc__ groups that a target lacks. They don't change the exit code. The
last lines say how far back each log reaches, and how long a link may stand still before it needs a full sync.

With more than two clusters, it also asks the targets of their changefeeds, shows the paths through relays, and
names the writes of a dead cluster that only one survivor has. If the source of a link through Kafka isn't named or
doesn't answer, it reads the topic.

Examples:
   zankv-repair status --clusters 10.1.0.1:12382,10.2.0.1:12382
   zankv-repair status --clusters 10.1.0.1:12382,10.2.0.1:12382 --watch

Exit codes:
   0  all clusters answered
   1  no cluster is open, or two are after a switch; a namespace or database isn't replicated; or a cluster lacks \
      writes that only a relay has
   2  invalid command line
   4  no such namespace
   5  a node didn't answer, a topic can't be read, or one of three or more clusters wasn't asked; the others are \
      shown`,
		Flags: []cli.Flag{
			&cli.StringSliceFlag{Name: "clusters", Aliases: []string{"nodes"}, Value: cli.NewStringSlice(program.LocalNode),
				EnvVars: []string{program.NodesEnv},
				Usage:   "`HOST:GRPC,…` of at least one node of each cluster"},
			&cli.StringFlag{Name: "namespace", Usage: "show only the namespace `NAME`, with its databases"},
			&cli.BoolFlag{Name: "watch", Usage: "refresh every 2 seconds"},
			kafkaFlag(), jsonFlag(), timeoutFlag(0),
		},
		Action: runStatus,
	}
}

func runStatus(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	var all []string
	for _, some := range c.StringSlice("clusters") {
		all = append(all, client.Addresses(some)...)
	}
	if len(all) == 0 {
		return failure.Misuse(fmt.Errorf("status: --clusters is missing: name a node's gRPC address of each cluster, as 127.0.0.1:12382,127.0.0.1:13382"))
	}
	kafka, err := kafkaURIs(c)
	if err != nil {
		return err
	}
	for {
		s, err := status.Look(c.Context, all, kafka, c.String("namespace"))
		if err == nil {
			err = showStanding(c, s)
		}
		if !c.Bool("watch") {
			return err
		}
		if err != nil && c.Context.Err() == nil {
			fmt.Fprintln(c.App.ErrWriter, term.Plain(err.Error()))
		}
		if wait.For(c.Context, watchEvery) != nil {
			return nil // Ctrl-C ends it
		}
	}
}

func showStanding(c *cli.Context, s *status.Standing) error {
	var err error
	if c.Bool("json") {
		err = feeds.JSONLine(c.App.Writer, s)
	} else {
		err = writeStanding(c.App.Writer, s)
	}
	if err != nil {
		return err
	}
	return verdictOf(s)
}

// verdictOf returns the error that status ends with, or nil.
func verdictOf(s *status.Standing) error {
	troubled := slices.IndexFunc(s.Namespaces, func(v primaries.Verdict) bool { return v.Problem != "" })
	switch {
	case len(s.Silent) > 0:
		return failure.New(failure.Unavailable, "", "no answer from %s", strings.Join(s.Silent, ", "))
	case troubled >= 0:
		v := &s.Namespaces[troubled]
		return failure.New(failure.Unhealthy, v.Advice(), "namespace %s: %s", v.Namespace, v.Problem)
	case len(s.Unreachable) > 0:
		return failure.New(failure.Incomplete, "name a node of each in --clusters. If a cluster is gone for good, "+
			"POST /syncer/forget/ID?namespace=NAME in each of the others",
			"not checked: cluster %s", strings.Join(s.Unreachable, ", "))
	case len(s.Unchecked) > 0:
		return failure.New(failure.Incomplete, "if this machine needs another URI for a topic, give it with --kafka",
			"not checked: %s", strings.Join(s.Unchecked, "; "))
	case len(s.Blocked) > 0:
		return failure.New(failure.Unhealthy, s.Blocked[0].Action, "%s", describeBlocked(&s.Blocked[0]))
	case len(s.Unreplicated) > 0:
		var all []string
		for _, one := range s.Unreplicated {
			all = append(all, one.Namespace+" of "+one.Cluster)
		}
		return failure.New(failure.Unhealthy,
			"start zankv-cdc sync for them, or wait for its full sync. If the target lacks a namespace, create it there",
			"no other cluster has a complete copy of %s", strings.Join(all, ", "))
	case len(s.Gaps) > 0:
		return failure.New(failure.Unhealthy, s.Gaps[0].Action, "%s", describeGap(&s.Gaps[0]))
	}
	return nil
}

func describeBlocked(b *status.Blocked) string {
	return fmt.Sprintf("changefeed %s of %s can't replicate %s: %s", b.Changefeed, b.Cluster, b.Namespace, b.Reason)
}

func describeGap(g *status.Gap) string {
	lacks := "may lack"
	if g.Certain {
		lacks = "lacks"
	}
	return fmt.Sprintf("%s %s writes of %s to %s that %s has, from %s to %s",
		g.Cluster, lacks, g.Origin, g.Namespace, g.Holder, term.Time(g.Have), term.Time(g.Latest))
}

func writeStanding(w io.Writer, s *status.Standing) error {
	t := term.NewTable("CLUSTER", "CLIENTS", "CONFLICTS", "DIVERGED KEYS", "CLOCK AHEAD")
	for _, one := range s.Clusters {
		t.Row(one.Cluster, one.Clients, fmt.Sprint(one.Conflicts), fmt.Sprint(one.Diverged),
			fmt.Sprintf("%+d s", int64(math.Round(one.Clock))))
	}
	for _, id := range s.Unreachable {
		t.Row(id, "no answer", term.None, term.None, term.None)
	}
	if _, err := t.WriteTo(w); err != nil {
		return err
	}
	fmt.Fprintln(w)
	heading := []string{"FROM", "TO", "NAMESPACE", "SYNCER", "LOST IF IT DIED NOW", "HAS ALL UNTIL"}
	if slices.ContainsFunc(s.Ways, func(way status.Way) bool { return viaOf(&way) != term.None }) {
		heading = append(heading, "VIA")
	}
	t = term.NewTable(heading...)
	for _, way := range s.Ways {
		cells := []string{way.From, way.To, way.Namespace, way.State, lossOf(&way), term.Time(way.Until), viaOf(&way)}
		t.Row(cells[:len(heading)]...)
	}
	_, err := t.WriteTo(w)
	fmt.Fprintln(w)
	err = cmp.Or(err, writePrimaries(w, s.Namespaces), writeFlows(w, s.Ways))
	for _, one := range s.Clusters {
		for _, ns := range one.Inconsistent {
			fmt.Fprintf(w, "namespace %s of %s isn't consistent until its full sync ends: keys are of different ages, "+
				"and a large one, such as a list, is refilled in parts\n\n", ns, term.Plain(one.Cluster))
		}
	}
	for _, b := range s.Blocked {
		fmt.Fprintf(w, "%s\n  do: %s\n\n", term.Plain(describeBlocked(&b)), term.Plain(b.Action))
	}
	for _, g := range s.Gaps {
		fmt.Fprintf(w, "%s\n  do: %s\n\n", term.Plain(describeGap(&g)), term.Plain(g.Action))
	}
	for _, l := range s.Lacks {
		fmt.Fprintf(w, "%s\n  do: %s\n\n", term.Plain(l.String()), term.Plain(l.Action))
	}
	for _, why := range s.Uncompared {
		fmt.Fprintf(w, "users, settings and changefeeds weren't compared for %s\n\n", term.Plain(why))
	}
	for _, l := range s.Logs {
		feeds.Reach(w, l.Namespace+" in "+l.Cluster, &l.Reach)
	}
	return err
}

func writePrimaries(w io.Writer, all []primaries.Verdict) error {
	if len(all) == 0 {
		return nil
	}
	t := term.NewTable("NAMESPACE", "PRIMARY", "SWITCH UNDER WAY")
	for _, v := range all {
		switching := term.None
		if v.Switch != nil {
			switching = v.Switch.From + " to " + v.Switch.To
		}
		t.Row(v.Namespace, cmp.Or(strings.Join(v.Open, ","), term.None), switching)
	}
	_, err := t.WriteTo(w)
	fmt.Fprintln(w)
	for _, v := range all {
		if v.Problem+v.Warning == "" {
			continue
		}
		fmt.Fprintf(w, "namespace %s: %s\n", v.Namespace, term.Plain(cmp.Or(v.Problem, v.Warning)))
		for _, line := range [][2]string{{"do", v.Next}, {"undo", v.Undo}} {
			if line[1] != "" {
				fmt.Fprintf(w, "  %s: %s\n", line[0], term.Plain(line[1]))
			}
		}
		fmt.Fprintln(w)
	}
	return err
}

func writeFlows(w io.Writer, all []status.Way) error {
	running := slices.DeleteFunc(slices.Clone(all), func(way status.Way) bool { return way.Flow == nil })
	if len(running) == 0 {
		return nil
	}
	t := term.NewTable("LINK", "ROUND TRIP", "THROUGHPUT", "EVENTS/S", "HELD BACK BY")
	for _, way := range running {
		roundTrip, trouble := term.None, term.None
		if way.RoundTripSeconds > 0 {
			roundTrip = fmt.Sprintf("%.0f ms", math.Ceil(1000*way.RoundTripSeconds))
		}
		if way.Trouble != nil {
			trouble = string(way.Trouble.Cause().Code)
		}
		t.Row(fmt.Sprintf("%s: %s to %s", way.Namespace, way.From, way.To), roundTrip,
			bytesize.Text(int64(way.BytesPerSecond))+"/s", fmt.Sprintf("%.0f", way.EventsPerSecond), trouble)
	}
	_, err := t.WriteTo(w)
	fmt.Fprintln(w)
	return err
}

func viaOf(way *status.Way) string {
	if way.Topic != "" {
		return "kafka:" + way.Topic
	}
	return cmp.Or(strings.Join(way.Via, ","), term.None)
}

func lossOf(way *status.Way) string {
	switch {
	case way.Problem != "":
		return way.Problem
	case way.Entries < 0:
		return "unknown"
	case way.Entries == 0:
		return "nothing"
	}
	return fmt.Sprintf("%s of %s", term.Count(uint64(way.Entries), "entry"), term.Seconds(way.Seconds))
}

func closeCommand() *cli.Command {
	return &cli.Command{
		Name:      "close",
		Usage:     "block clients' writes to a cluster; syncers can still write",
		UsageText: "zankv-repair close --nodes HOST:GRPC[,…] [--namespace a,b]",
		Description: `Does the same as POST /synceronly?enable=true. Reads continue. switchover and failover open a
cluster again, and so does POST /synceronly?enable=false.

Example:
   zankv-repair close --nodes 10.1.0.1:12382`,
		Flags: []cli.Flag{
			clusterFlag("", "the cluster"),
			&cli.StringSliceFlag{Name: "namespace", DefaultText: "all",
				Usage: "close only these namespaces, with their databases: `NAMES`, separated by commas"},
			jsonFlag(), timeoutFlag(time.Minute),
		},
		Action: runClose,
	}
}

func runClose(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	cluster, err := dial(c, "nodes")
	if err != nil {
		return err
	}
	defer cluster.Close()
	all, err := namespaces(c)
	if err != nil {
		return err
	}
	top, err := cluster.Topology(c.Context, "")
	if err != nil {
		return err
	}
	if len(all) == 0 {
		all = top.Namespaces
	}
	for _, ns := range links.WithDatabases(top, all) {
		roles, err := cluster.SetRole(c.Context, ns, true)
		if err != nil {
			return err
		}
		if c.Bool("json") {
			err = feeds.JSONLine(c.App.Writer, roles)
		} else {
			_, err = fmt.Fprintf(c.App.Writer, "clients can't write to namespace %s\n", ns)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
