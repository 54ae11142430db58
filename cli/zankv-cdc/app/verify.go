package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/verify"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/cdc/statecheck"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
)

const verifyDescription = `Checks that no event is missing, repeated, out of order or altered. Each event names the
one before it, and a hash chain covers all content. SOURCE is one of:
   FILE, file:///FILE      output of zankv-cdc tail, in json or debezium; - is standard input
   file:///DIRECTORY       the archive of a file:// changefeed
   s3://BUCKET/PREFIX      the archive of an s3:// changefeed
   kafka://BROKER/TOPIC    the topic of a kafka:// changefeed
   zankv://NODE/NAMESPACE  the log of all live partitions; add /PARTITION for one. Instead of this SOURCE, you can \
                           give --nodes, --namespace or --partition

A stream may mix partitions. A stream alone can't show that events are missing at its beginning or end, so --from
and --until name the positions expected there. The report has each partition's last position and chain. Give them to
--from to check the events that follow.

A Kafka topic of state records has no chain. It is compared with the cluster in --nodes: each key's last record must
have its content, after the changefeed's filter and masks. SOURCE may have {table}.

Examples:
   zankv-cdc tail --nodes 10.0.0.1:12382 --partition all | zankv-cdc verify -
   zankv-cdc verify 'kafka://10.0.0.9:9092/dc-a.default' --allow-replays
   zankv-cdc verify kafka://10.0.0.9:9092/users --nodes 10.0.0.1:12382
   zankv-cdc verify --nodes 10.0.0.1:12382 --namespace default --json | jq -r '.partitions[] | "\(.partition) \
     \(.last) \(.chain)"'

Exit codes:
   0  the stream is intact
   1  something is wrong or missing (the report names the position), or an error
   2  invalid command line
   4  the cluster has no changefeed for a topic of state records
   5  SOURCE couldn't be reached`

func verifyCommand() *cli.Command {
	return &cli.Command{
		Name:        "verify",
		Usage:       "check a stream of changes for missing, repeated, reordered and altered events",
		UsageText:   "zankv-cdc verify SOURCE [--allow-replays] [--from PLACE] [--until POSITION] [--json]",
		Description: verifyDescription,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "allow-replays", Usage: "accept complete repeats, as a reader gets them after a reconnect"},
			&cli.StringFlag{Name: "from", Usage: "`PLACE` is the position of the event before the first one, with its chain after a colon if known (2-1041:9f2c…); 0-0: the log's beginning; for several partitions 0=2-1041,1=2-99"},
			&cli.StringFlag{Name: "until", Usage: "`POSITION` that the stream must reach, with an event or a heartbeat; for several partitions a list"},
			nodesFlag(), namespaceFlag(), partitionsFlag(),
			&cli.StringFlag{Name: "cluster", Usage: "cluster `ID` to substitute for {cluster} in SOURCE"},
			&cli.StringFlag{Name: "changefeed-id", Aliases: []string{"c"},
				Usage: "changefeed `ID` to substitute for {changefeed} in SOURCE, or that writes its state records"},
			&cli.DurationFlag{Name: "wait", Value: 10 * time.Second,
				Usage: "`TIME` for which a topic of state records may differ from the cluster"},
			&cli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "don't show progress on the terminal"}, jsonFlag(),
		},
		Action: runVerify,
	}
}

func runVerify(c *cli.Context) error {
	if source := c.Args().First(); c.NArg() == 1 && strings.HasPrefix(source, "kafka://") &&
		(c.IsSet("nodes") && !fromEnvironment(c) || strings.Contains(source, "{table}")) {
		return verifyStates(c, source)
	}
	source, err := verifySource(c)
	if err != nil {
		return err
	}
	o := verify.Options{
		AllowReplays: c.Bool("allow-replays"), Stdin: c.App.Reader, Cluster: c.String("cluster"), Namespace: c.String("namespace"), Changefeed: c.String("changefeed-id"),
	}
	from, until := program.WholeEvents(c.String("from")), program.WholeEvents(c.String("until"))
	if err := o.Expecting(from, until); err != nil {
		return failure.Misuse(err)
	}
	shown := term.Is(c.App.ErrWriter) && !c.Bool("quiet") && !c.Bool("json")
	if shown {
		o.Progress = progress(c, sizeOf(source))
	}
	report, err := verify.Run(c.Context, source, o)
	if shown {
		fmt.Fprint(c.App.ErrWriter, term.Line)
	}
	if errors.Is(err, verify.ErrStates) {
		return verifyStates(c, source)
	}
	return showVerdict(c, report, err)
}

// verifyStates compares a topic of state records with the cluster.
func verifyStates(c *cli.Context, source string) error {
	for _, flag := range []string{"from", "until", "partition"} {
		if c.IsSet(flag) {
			return misused(c, flag, errors.New("a comparison with the cluster covers the whole topic"))
		}
	}
	nodes, err := addresses(c)
	if err != nil {
		return err
	}
	cluster := client.Dial(nodes)
	defer cluster.Close()
	report, err := statecheck.Run(c.Context, statecheck.Options{
		Source: source, Cluster: cluster, Changefeed: c.String("changefeed-id"), Namespace: c.String("namespace"),
		Patience: c.Duration("wait"),
	})
	return showVerdict(c, report, err)
}

// verdict is the report of either kind of check.
type verdict interface {
	OK() bool
	WriteText(io.Writer) error
}

func showVerdict(c *cli.Context, report verdict, err error) error {
	if err != nil {
		return stopped(c.Context, err)
	}
	if c.Bool("json") {
		err = feeds.JSON(c.App.Writer, report)
	} else {
		err = report.WriteText(c.App.Writer)
	}
	if err == nil && !report.OK() {
		err = &failure.Failure{Code: failure.Violation} // the report has the details
	}
	return err
}

// stopped returns err. If Ctrl-C ended the check, it returns an error that says that nothing is
// proven.
func stopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errors.New("verify: it was stopped before the end: nothing is proven")
	}
	return err
}

// verifySource returns the source to check: the argument, or the live partitions in the options.
func verifySource(c *cli.Context) (string, error) {
	switch live := c.IsSet("partition") || c.IsSet("nodes"); {
	case c.NArg() > 1:
		return "", failure.Misuse(fmt.Errorf("verify: unexpected argument %q: want one SOURCE", c.Args().Get(1)))
	case c.NArg() == 1 && live && !fromEnvironment(c):
		return "", failure.Misuse(fmt.Errorf("verify: --nodes and --partition stand for a SOURCE, but there is one: %s", c.Args().First()))
	case c.NArg() == 1:
		return c.Args().First(), nil
	case !live && !c.IsSet("namespace") || c.String("nodes") == "":
		// If somebody forgets the - after a pipe, the local cluster's log must not pass for the stream.
		return "", failure.Misuse(errors.New("verify: SOURCE is missing: a file, an address, or - for standard input; zankv-cdc verify --help has examples"))
	}
	return liveSource(c)
}

// fromEnvironment reports whether --nodes comes from the environment and --partition isn't set.
// Then they don't contradict a SOURCE.
func fromEnvironment(c *cli.Context) bool {
	return !c.IsSet("partition") && c.String("nodes") == os.Getenv(program.NodesEnv)
}

// liveSource returns the zankv:// address of the live partitions in the options.
func liveSource(c *cli.Context) (string, error) {
	all, err := addresses(c)
	if err != nil {
		return "", err
	}
	numbers, err := tail.ParseNumbers(c.String("partition"))
	if err != nil {
		return "", misused(c, "partition", err)
	}
	source := "zankv://" + strings.Join(all, ",") + "/" + c.String("namespace")
	switch len(numbers) {
	case 0:
		return source, nil
	case 1:
		return fmt.Sprintf("%s/%d", source, numbers[0]), nil
	}
	return "", misused(c, "partition", errors.New("want one partition, or all"))
}

// sizeOf returns the bytes to check, or 0 if the source isn't a regular file.
func sizeOf(source string) int64 {
	if u, err := url.Parse(source); err == nil && u.Scheme == "file" {
		source = u.Path
	}
	info, err := os.Stat(source)
	if err != nil || !info.Mode().IsRegular() {
		return 0
	}
	return info.Size()
}

// progress returns a function that shows a check's progress on one line of the terminal.
func progress(c *cli.Context, total int64) func(verify.Progress) {
	return func(p verify.Progress) { fmt.Fprint(c.App.ErrWriter, term.Line, progressText(p, total)) }
}

func progressText(p verify.Progress, total int64) string {
	text := fmt.Sprintf("%s, %d lines, %s/s, %s", bytesize.Text(p.Bytes), p.Lines, bytesize.Text(p.BytesPerSecond), term.Seconds(p.Elapsed.Round(time.Second).Seconds()))
	if total > 0 && p.BytesPerSecond > 0 {
		left := max(total-p.Bytes, 0)
		text += fmt.Sprintf("; %d %%, done in %s", 100*min(p.Bytes, total)/total, term.Seconds(float64(left)/p.BytesPerSecond))
	}
	return text
}
