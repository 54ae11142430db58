package app

import (
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
)

// switchWithin limits the time in which clients can write to neither cluster, by default.
const switchWithin = 10 * time.Minute

func switchFlags(timeout time.Duration, more ...cli.Flag) []cli.Flag {
	return append([]cli.Flag{
		nodesFlag("to", "`HOST:GRPC[,…]` of the cluster that clients will write to"),
		&cli.StringSliceFlag{Name: "namespace", DefaultText: "all",
			Usage: "switch only these namespaces, with their databases: `NAMES`, separated by commas"},
		&cli.StringFlag{Name: "state", DefaultText: "in the working directory, named after the clusters",
			Usage: "`FILE` that records the steps, and the state of a switchover before upgrade formats"},
		&cli.BoolFlag{Name: "dry-run", Usage: "only check, and show what would be done"},
		&cli.BoolFlag{Name: "force", Usage: "override a refusal that allows it; a warning then shows the reason"},
		&cli.BoolFlag{Name: "changefeeds",
			Usage: "let --to continue the Kafka topics of the other cluster's changefeeds"},
		jsonFlag(), timeoutFlag(timeout),
	}, more...)
}

func switchoverCommand() *cli.Command {
	return &cli.Command{
		Name:      "switchover",
		Usage:     "move clients to another cluster while both are up, without losing data",
		UsageText: "zankv-repair switchover --from HOST:GRPC[,…] --to HOST:GRPC[,…] [--namespace a,b] [--verify before|full|none] [--state FILE] [--dry-run] [--abort] [--json]",
		Description: `Each step is checked before the next one starts:
   check        check that both clusters are healthy, that their clocks agree, that syncers replicate in both \
                directions, and that the contents are equal. Clients keep writing
   stop-writes  stop clients' writes to --from, and record its positions. Reads continue
   catch-up     wait until --to has all changes up to these positions
   verify       compare the keys that changed since the comparison in the step check
   stop-feed    name the changefeeds from --from to --to. They keep running, so that expired keys are removed
   adopt        make the current positions of --to the starting point for changes back to --from, so that no full \
                sync is needed
   reverse      check that changes flow from --to to --from. The step check has resumed the changefeeds for that. \
                If no process ran them, it printed the zankv-cdc sync command to start, and waited for it
   open         let clients write to --to

The step check also names the users, settings, changefeeds and __cdc__ groups that --to lacks. --changefeeds adds
two steps:
   drain        after verify: pause the Kafka changefeeds of --from when they have delivered its last change
   take-over    after open: create them in --to, wait until they have opened their topics, and \
                remove them in --from

From stop-writes to open, clients can write to neither cluster. If a step fails, or you press Ctrl-C, the
command lets them write to --from again. If its machine dies in between, run the same command on any machine: it
reopens --from, and then switches. With --abort, it only reopens --from. Once --from has handed over in the step open,
the switch only goes forward. The clusters keep its state, and zankv-repair status shows it.

--verify says when the contents are compared:
   before  everything before the second step, and the latest changes after it. The write downtime doesn't depend on \
           the amount of data
   full    everything after the second step, in one state: clients wait while both clusters read all their data
   none    never: the switch relies on the syncer's positions, and doesn't notice older differences

Examples:
   zankv-repair switchover --from 10.1.0.1:12382 --to 10.2.0.1:12382 --dry-run
   zankv-repair switchover --from 10.1.0.1:12382,10.1.0.2:12382 --to 10.2.0.1:12382,10.2.0.2:12382
   zankv-repair switchover --from 10.1.0.1:12382 --to 10.2.0.1:12382 --abort

Exit codes:
   0  --to was read as open, and --from as closed; with --abort, the switch is undone
   1  a step failed
   2  invalid command line
   3  refused: it isn't safe in the current state
   4  no such namespace, or nothing to undo
   5  a node didn't answer, or not in time
   6  another run is in progress, or has changed the roles meanwhile

The error describes the state, how to continue, and how to roll back.`,
		Flags: switchFlags(switchWithin,
			nodesFlag("from", "`HOST:GRPC[,…]` of the cluster that clients write to now"),
			&cli.DurationFlag{Name: "max-lag", Value: time.Minute,
				Usage: "maximum lag of --to at the start, as a `TIME`; clients can write to neither cluster for " +
					"about as long"},
			&cli.StringFlag{Name: "verify", Value: string(switchover.VerifyBefore), Usage: "compare the contents `WHEN`: before, full or none"},
			&cli.BoolFlag{Name: "abort",
				Usage: "undo the switch, until --from has handed over; needs --force if --to doesn't answer"},
			&cli.BoolFlag{Name: "no-reverse", Usage: "skip the steps adopt and reverse: changes don't go back to --from until you start a syncer"}),
		Action: runSwitchover,
	}
}

func runSwitchover(c *cli.Context) error {
	o, err := switchOptions(c)
	if err != nil {
		return err
	}
	defer o.To.Close()
	if o.From, err = dial(c, "from"); err != nil {
		return err
	}
	defer o.From.Close()
	o.MaxLag, o.NoReverse, o.Timeout = c.Duration("max-lag"), c.Bool("no-reverse"), c.Duration("timeout")
	switch o.Verify = switchover.Verify(c.String("verify")); o.Verify {
	case switchover.VerifyBefore, switchover.VerifyFull, switchover.VerifyNone:
	default:
		return misused(c, "verify", fmt.Errorf("%q: want before, full or none", o.Verify))
	}
	if c.Bool("abort") {
		return switchover.Abort(c.Context, o)
	}
	return switchover.Planned(c.Context, o)
}

func failoverCommand() *cli.Command {
	return &cli.Command{
		Name: "failover",
		Usage: "move clients to another cluster when theirs is dead; its last writes may be missing, and a " +
			"report says from which positions",
		UsageText: "zankv-repair failover --to HOST:GRPC[,…] [--from ID] [--from-nodes HOST:GRPC[,…]] [--namespace a,b] [--state FILE] [--report FILE] [--dry-run] [--force] [--json]",
		Description: `Each step is checked before the next one starts:
   check   check that --to is healthy, and that the other cluster is dead: no changes come from it, and the nodes \
           in --from-nodes, if given, don't answer or have no leaders. If the changes came through Kafka, wait \
           until --to has applied the topic. If a full sync has left --to inconsistent and can be taken back, \
           print the way back, and leave --to closed
   record  write a report (JSON and text) with the positions up to which --to has the dead cluster's changes, and \
           with its own positions. Later changes of the dead cluster are missing
   open    close what answers of the other cluster, and let clients write to --to

With --changefeeds, the step take-over then creates the dead cluster's Kafka changefeeds in --to. Each continues
its topic with a snapshot. One that logs in to Kafka needs its URI in --kafka.

When the dead cluster is back, run failback. If the command ends early, run it again on any
machine.

Examples:
   zankv-repair failover --to 10.2.0.1:12382,10.2.0.2:12382 --from-nodes 10.1.0.1:12382 --dry-run
   zankv-repair failover --to 10.2.0.1:12382 --from dc-a

Exit codes:
   0  done
   1  a step failed
   2  invalid command line
   3  refused: the cluster isn't dead, --to doesn't work, or changes are waiting in Kafka
   4  --to has no changes from such a cluster
   5  --to didn't answer, or not in time
   6  another run is in progress
   7  --to is open, but known to lack a namespace, a database, a library, an index, the rest of a full sync, \
      changes that Kafka or a third cluster has, a user or setting that the link carries, or a Kafka changefeed that \
      should have moved`,
		Flags: switchFlags(2*time.Minute,
			&cli.StringFlag{Name: "from", DefaultText: "the only one from which --to has changes",
				Usage: "`ID` of the dead cluster"},
			nodesFlag("from-nodes", "`HOST:GRPC[,…]` of the dead cluster: if its leaders answer, it isn't dead"),
			kafkaFlag(),
			&cli.StringFlag{Name: "report", DefaultText: "beside the state file",
				Usage: "write the report to `FILE`.json and FILE.txt"}),
		Action: runFailover,
	}
}

func runFailover(c *cli.Context) error {
	o, err := switchOptions(c)
	if err != nil {
		return err
	}
	defer o.To.Close()
	o.FromID, o.Report = c.String("from"), c.String("report")
	if o.Kafka, err = kafkaURIs(c); err != nil {
		return err
	}
	if c.IsSet("from-nodes") {
		if o.From, err = dial(c, "from-nodes"); err != nil {
			return err
		}
		defer o.From.Close()
	}
	return switchover.Failover(c.Context, o)
}

func switchOptions(c *cli.Context) (o switchover.Options, err error) {
	if err := program.NoArguments(c); err != nil {
		return o, err
	}
	o = switchover.Options{File: c.String("state"), DryRun: c.Bool("dry-run"), Force: c.Bool("force")}
	o.Changefeeds = c.Bool("changefeeds")
	printer := &switchover.Printer{Out: c.App.Writer, Progress: c.App.ErrWriter, JSON: c.Bool("json")}
	commands := withAccess(c)
	o.Commands, o.Say = commands, func(l switchover.Line) {
		if l.State != switchover.Detail { // that shows users' data
			l.Message = commands(l.Message)
		}
		printer.Say(l)
	}
	if o.Namespaces, err = namespaces(c); err != nil {
		return o, err
	}
	o.To, err = dial(c, "to")
	return o, err
}

// namespaces returns the names in --namespace, or none if it isn't given.
func namespaces(c *cli.Context) (all []string, err error) {
	for _, names := range c.StringSlice("namespace") {
		all = append(all, client.Split(names)...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if c.IsSet("namespace") && len(all) == 0 {
		return nil, misused(c, "namespace", fmt.Errorf("names nothing"))
	}
	return all, nil
}
