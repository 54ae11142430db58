package app

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

const doctorDescription = `Shows the cluster's problems as the nodes report them at GET /health: a node that is
down, a partition without a leader, replicas that are silent or lagging, unconfirmed writes, disks and etcd that are
filling up, and the placement driver's findings. A node that couldn't be checked is a problem, too.

For each unhealthy partition of a changefeed, it shows the stage that holds it back, the cause, and the remedy. The
stages are:
   owner       no process runs the changefeed, or the process hangs
   log-read    reading the partition's feed
   decode      decoding, filtering and encoding: the owner's CPU is the bottleneck
   sink        writing to the sink, apart from the stages below
   broker      the broker is unreachable, refuses writes, or is slow
   quota       a limit holds it back: byte budget, bandwidth, or the broker's throttling
   compaction  the log no longer has the next change, or will soon lose it
   cluster     a problem of the cluster, not of a changefeed; omitted with -c

It reports the problems that the workers found, and makes its own checks: whether the nodes and replicas answer,
whether each partition has a leader, and whether the log still has the changes after the checkpoint. A finding
marked as a note holds nothing back yet.

It names each database that a changefeed of its namespace omits. That is a problem if the changefeed writes to
another cluster or is an archive of all changes. It is a note for other sinks, and for a database that was never
written.

It also names diverged keys, another cluster's writes that arrived only through a third cluster, targets that don't
apply a Kafka topic, and the users, settings, changefeeds and __cdc__ groups that a linked cluster lacks.

Examples:
   zankv-cdc doctor --nodes 10.0.0.1:12382
   zankv-cdc doctor --nodes 10.0.0.1:12382 -c orders --json | jq -r '.findings[] | "\(.changefeed)/\(.partition) \
     \(.stage) \(.code)"'

Exit codes:
   0  healthy
   1  a problem was found, or an error
   2  invalid command line
   4  no such changefeed or namespace
   5  no node answered`

func doctorCommand() *cli.Command {
	return &cli.Command{
		Name:        "doctor",
		Usage:       "show the problems of the cluster and its changefeeds, with remedies",
		UsageText:   "zankv-cdc doctor [--nodes HOST:GRPC[,…]] [--namespace NAME] [-c ID] [--json]",
		Description: doctorDescription,
		Flags: []cli.Flag{
			nodesFlag(), idFlag("check only the changefeed `ID` and its children"), jsonFlag(),
			&cli.StringFlag{Name: "namespace", Usage: "leave out the findings of namespaces other than `NAME`"},
			&cli.StringSliceFlag{Name: "leave-out", EnvVars: []string{"ZANKV_LEAVE_OUT"},
				Usage: "`NAMES` of databases that changefeeds omit on purpose, such as default_db1; they become notes"},
		},
		Action: runDoctor,
	}
}

func runDoctor(c *cli.Context) (err error) {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	exam := doctor.Exam{LeaveOut: program.List(c.StringSlice("leave-out"), false), Namespace: c.String("namespace")}
	if exam.Nodes, err = addresses(c); err != nil {
		return err
	}
	if c.IsSet("changefeed-id") {
		if exam.Changefeed, err = changefeedID(c); err != nil {
			return err
		}
	}
	report, err := exam.Run(c.Context)
	if err != nil {
		return err
	}
	if c.Bool("json") {
		err = feeds.JSON(c.App.Writer, report)
	} else {
		err = report.Write(c.App.Writer, time.Now())
	}
	if err == nil && !report.Well {
		err = &failure.Failure{Code: failure.Unhealthy} // the report has the details
	}
	return err
}
