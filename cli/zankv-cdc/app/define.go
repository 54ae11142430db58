package app

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
)

// definitionFlags returns the flags that create and update share.
func definitionFlags() []cli.Flag {
	return append([]cli.Flag{
		&cli.StringFlag{Name: "sink-uri",
			Usage: "`URI` of the sink: " + strings.Join(changefeed.SinkForms(), ", ") + " for another cluster"},
		&cli.StringFlag{Name: "from", DefaultText: "earliest, or snapshot if the log doesn't reach back to the first change",
			Usage: "`PLACE` to start from in partitions of which the sink has nothing: earliest, snapshot (the " +
				"state first, then the changes), latest, a time (as in tail), or a list for partitions, such " +
				"as 0=2-1041,1=latest"},
		&cli.StringFlag{Name: "to", DefaultText: "never",
			Usage: "`PLACE` to stop at: a time (exclusive), or positions (inclusive) such as 0=2-1041,1=2-99"},
	}, append(program.FilterFlags(),
		&cli.StringFlag{Name: "format", DefaultText: "json", Usage: "`FORMAT` of the changes in the sink: json or debezium"},
		&cli.DurationFlag{Name: "heartbeat", DefaultText: "5s", Usage: "`INTERVAL` at which a partition without changes reports its position; 0: never"},
		&cli.StringFlag{Name: "bandwidth",
			Usage: "bandwidth limit of each partition, in `BYTES` per second, such as 10MiB; 0: no limit", DefaultText: "0"},
		&cli.StringFlag{Name: "archive", Usage: "sink `URI` of a file:// or s3:// changefeed of the same namespace, to continue from when the log no longer has the next change"},
		&cli.StringFlag{Name: "on-gap", DefaultText: "a snapshot, only after a gap", Usage: "`ACTION` if the next " +
			"changes are gone: fail stops; snapshot continues with the state, and does so after a switch to another " +
			"cluster too. Either way, a gap is reported until accept-gap"},
		&cli.StringFlag{Name: "on-growth", DefaultText: "the growth asks", Usage: "`CHOICE` for a Kafka topic of " +
			"changes when the namespace grows: keep its partitions, so that keys stay in order, or add some"},
		&cli.BoolFlag{Name: "all-databases", Usage: "also deliver databases 1 to 15 of the namespace, including those " +
			"first used later; the name of a topic, stream or subject must contain {namespace}"},
		&cli.BoolFlag{Name: "handover", Usage: "write no snapshot in a planned switch to another cluster, " +
			"even with state records or --on-gap snapshot"},
		&cli.BoolFlag{Name: "no-digests", Usage: "don't keep digests of filtered changes; the sink can't be verified then. A new changefeed without heartbeats keeps none"},
		&cli.BoolFlag{Name: "digests", Usage: "keep digests of filtered changes where the default is to drop them"})...)
}

// digests reports whether filtered changes leave their digests.
func digests(c *cli.Context, byDefault bool) (bool, error) {
	if c.Bool("no-digests") && c.Bool("digests") {
		return false, misused(c, "digests", errors.New("contradicts --no-digests"))
	}
	return c.Bool("digests") || byDefault && !c.Bool("no-digests"), nil
}

func plainKeysFlag() cli.Flag {
	return &cli.BoolFlag{Name: "plain-keys", Usage: `show a key that is UTF-8 as text even if its content is base64; such a line has "enc":"base64-content"`}
}

const createDescription = `The cluster validates the definition before it accepts it. The changefeed then starts at
once; query shows whether it can reach the sink.

   kafka://  The topic is created if it is missing, with one partition for each partition of the namespace. \
             {cluster} and {namespace} in its name are filled in; with {table}, each table has its own topic. In a \
             compacted topic, and in Debezium's envelope, each message holds the whole value of its key.
   file://   An archive, from which other changefeeds can continue.
   s3://     An archive in a bucket. endpoint= names a server other than Amazon's, and the data nodes need the \
             credentials. With ?format=parquet, the bucket gets Parquet files for query engines instead.
   zankv://  The namespace of the same name in another cluster; ?namespace= names a different one. bandwidth= \
             limits the data that is sent, and compression=zstd|none compresses it. zankv-cdc sync does the same in \
             separate processes.

Don't put passwords into the URI.

A changefeed delivers database 0 of its namespace. With --all-databases, the cluster keeps a changefeed ID_dbN for
each further database N, which is paused, resumed, updated and removed together with ID. A database that is first
used later is delivered from its first write.

Examples:
   Every change from now on:
      zankv-cdc changefeed create --nodes 10.0.0.1:12382 -c orders --sink-uri kafka://10.0.0.9:9092/orders --from \
        latest
   Two tables in Debezium's envelope, for Flink or Kafka Connect:
      zankv-cdc changefeed create --nodes 10.0.0.1:12382 --sink-uri kafka://10.0.0.9:9092/orders --table \
        orders,users --format debezium
   The state of users where Java clients expect it, without their addresses:
      zankv-cdc changefeed create --nodes 10.0.0.1:12382 --sink-uri kafka://10.0.0.9:9092/users --table users \
        --partitioner murmur2 --mask 'users:*:email'
   An archive of all changes, in files:
      zankv-cdc changefeed create --nodes 10.0.0.1:12382 -c archive --sink-uri file:///backup/zankv
   To another cluster, run by the data nodes of this one:
      zankv-cdc changefeed create --nodes 10.0.0.1:12382 -c to-b --sink-uri \
        'zankv://10.1.0.1:12382,10.1.0.2:12382?bandwidth=50MiB'`

func createCommand() *cli.Command {
	flags := []cli.Flag{nodesFlag(), idFlag("`ID` of the changefeed; if omitted, one is generated"), namespaceFlag(),
		&cli.StringFlag{Name: "records", DefaultText: "state for masks, old values, and in Kafka for debezium and " +
			"compacted topics; otherwise changes",
			Usage: "`KIND` of records: changes (what a change wrote) or state (the key's whole value after it)"},
		&cli.BoolFlag{Name: "schemas",
			Usage: "add a schema to each state record, for Kafka Connect's JsonConverter with schemas.enable"},
		&cli.BoolFlag{Name: "old-value",
			Usage: "add the key's previous value to each state record; the log then stores it for every write to " +
				"the namespace"},
		plainKeysFlag(),
		&cli.StringFlag{Name: "take-over", Usage: "continue the Kafka stream that a changefeed with the same id " +
			"began in this `CLUSTER`: fence its writer, and write the missing changes, or else a snapshot"},
		&cli.StringFlag{Name: "large", DefaultText: "split for changes, skip-value for state",
			Usage: "`HOW` to send values that are too large for a message: split (several messages), skip-value " +
				"(a message that says so), reference (also names the command that reads the value), or fail"},
		&cli.StringFlag{Name: "partitioner", DefaultText: "the key's partition in the namespace", Usage: "`murmur2` puts each state record into the partition of a Kafka topic where Java clients put its key"},
		&cli.StringSliceFlag{Name: "mask", Usage: "replace values in state records with a hash or a text: " +
			"`PATTERN:FIELD[=TEXT]`, as user:*:email, names fields of hashes, streams and JSON documents, " +
			"and also whole keys; write \\: for a colon in FIELD; separated by commas; may be repeated"},
		&cli.StringSliceFlag{Name: "drop-field", Usage: "drop fields from state records: `PATTERN:FIELD` as in --mask"}}
	return &cli.Command{
		Name:        "create",
		Usage:       "create and start a changefeed",
		UsageText:   "zankv-cdc changefeed create [--nodes HOST:GRPC[,…]] --sink-uri URI [options]",
		Description: createDescription,
		Flags:       append(append(flags, definitionFlags()...), jsonFlag()),
		Action:      create,
	}
}

func create(c *cli.Context) error {
	spec, err := definition(c)
	if err != nil {
		return err
	}
	return call(c, func(ctx context.Context, client *admin.Client) error {
		ctx, cancel := within(ctx)
		defer cancel()
		if err := checkTakeover(ctx, c, &spec); err != nil {
			return err
		}
		s, err := client.Create(ctx, spec)
		if err != nil {
			return err
		}
		databases := databasesAfterChange(c, client, &s)
		warnOfLibraries(c, &s.Spec)
		printWarnings(c, s.Warnings...)
		if c.Bool("json") {
			return feeds.JSON(c.App.Writer, feeds.ObjectOf(&s, time.Now(), databases...))
		}
		if err := say(c, "created changefeed %s over %s of %s", s.Spec.ID, term.Count(s.Partitions, "partition"), s.Spec.Namespace); err != nil {
			return err
		}
		feeds.Definition(c.App.Writer, &s.Spec)
		feeds.Databases(c.App.Writer, &s.Spec, databases)
		if s.SinkProblem != "" {
			if err := say(c, "the sink can't be used yet: %s", s.SinkProblem); err != nil {
				return err
			}
		}
		return say(c, "to see its state: zankv-cdc changefeed query -c %s", s.Spec.ID)
	})
}

func printWarnings(c *cli.Context, warnings ...string) {
	for _, w := range warnings {
		fmt.Fprintln(c.App.ErrWriter, "warning:", term.Plain(w))
	}
}

// definition reads the definition of a new changefeed from the options.
func definition(c *cli.Context) (changefeed.Spec, error) {
	f, err := program.Filter(c)
	if err != nil {
		return changefeed.Spec{}, err
	}
	bandwidth, err := bytesize.Parse(cmp.Or(c.String("bandwidth"), "0"))
	if err != nil {
		return changefeed.Spec{}, misused(c, "bandwidth", err)
	}
	quiet := c.IsSet("heartbeat") && c.Duration("heartbeat") == 0 // the sink is to get nothing but the chosen changes
	keep, err := digests(c, !quiet || f.IsZero())
	if err != nil {
		return changefeed.Spec{}, err
	}
	if c.String("sink-uri") == "" {
		return changefeed.Spec{}, misused(c, "sink-uri", errors.New("is missing: say where the changes go, as kafka://10.0.0.9:9092/{cluster}.{namespace}"))
	}
	from, to, err := bounds(c, "to")
	if err != nil {
		return changefeed.Spec{}, err
	}
	s := changefeed.Spec{
		ID: c.String("changefeed-id"), Namespace: c.String("namespace"), SinkURI: c.String("sink-uri"),
		From: from, To: to, Filter: f,
		Format: changefeed.Format(c.String("format")), Heartbeat: changefeed.Duration(c.Duration("heartbeat")), Digests: keep,
		Archive: c.String("archive"), BandwidthBytes: bandwidth, Records: changefeed.Records(c.String("records")), Schemas: c.Bool("schemas"),
		Large: changefeed.Large(c.String("large")), Partitioner: changefeed.Partitioner(c.String("partitioner")), Masks: masks(c),
		OldValue: c.Bool("old-value"), PlainKeys: c.Bool("plain-keys"), AllDatabases: c.Bool("all-databases"),
		Handover: c.Bool("handover"), OnGap: changefeed.OnGap(c.String("on-gap")),
		OnGrowth: changefeed.OnGrowth(c.String("on-growth")),
	}
	if c.IsSet("take-over") {
		s.Takeover = &changefeed.Takeover{Founder: c.String("take-over")}
	}
	if s.ID == "" && !c.IsSet("changefeed-id") {
		s.ID = fmt.Sprintf("%s-%s", s.Namespace, strings.ToLower(rand.Text()[:8]))
	}
	if quiet {
		s.Heartbeat = changefeed.Duration(changefeed.NoHeartbeat)
	}
	whole := s
	whole.SetDefaults()
	whole.Records = cmp.Or(whole.Records, whole.FittingRecords())
	if err := whole.Validate(); err != nil {
		return s, failure.New(failure.Invalid, "zankv-cdc changefeed create --help has examples", "%w", err)
	}
	return s, nil // the cluster chooses what is left out
}

// masks reads what is to be hidden from the options.
func masks(c *cli.Context) (all []changefeed.Mask) {
	for _, m := range program.List(c.StringSlice("mask"), true) {
		all = append(all, changefeed.ParseMask(m, false))
	}
	for _, path := range program.List(c.StringSlice("drop-field"), true) {
		all = append(all, changefeed.ParseMask(path, true))
	}
	return all
}

const updateDescription = `Only the given options change; any of --table, --key, --op and --origin replaces the whole filter. The workers then restart from their
checkpoints; a new sink first gets a snapshot of the state. --sink-uri, --from and --format can only be changed while the changefeed is paused.
With state records, the sink gets the keys that a new filter adds, and loses those that it excludes. In Kafka, another
--format needs a new topic.
Asks for confirmation on a terminal; elsewhere it needs --no-confirm.

Examples:
   Limit the bandwidth:
      zankv-cdc changefeed update --nodes 10.0.0.1:12382 -c orders --bandwidth 20MiB
   Remove the filter:
      zankv-cdc changefeed update --nodes 10.0.0.1:12382 -c orders --no-filter --no-confirm`

func updateCommand() *cli.Command {
	flags := []cli.Flag{nodesFlag(), idFlag("`ID` of the changefeed")}
	for _, flag := range definitionFlags() {
		switch f := flag.(type) { // the defaults of create don't apply
		case *cli.StringFlag:
			f.DefaultText = "unchanged"
		case *cli.DurationFlag:
			f.DefaultText = "unchanged"
		}
		flags = append(flags, flag)
	}
	return &cli.Command{
		Name:        "update",
		Usage:       "change a changefeed's definition",
		UsageText:   "zankv-cdc changefeed update [--nodes HOST:GRPC[,…]] -c ID [options]",
		Description: updateDescription,
		Flags: append(flags, &cli.BoolFlag{Name: "no-filter", Usage: "remove the filter and deliver every change"},
			noConfirmFlag(), jsonFlag()),
		Action: update,
	}
}

func update(c *cli.Context) error {
	id, err := changefeedID(c)
	if err != nil {
		return err
	}
	change, err := changes(c)
	if err != nil {
		return err
	}
	return call(c, func(ctx context.Context, client *admin.Client) error {
		before, err := get(ctx, client, id)
		if err != nil {
			return err
		}
		change.Generation = before.Spec.Generation
		if err := program.Confirm(c, fmt.Sprintf("Change %s of changefeed %s? It restarts from its checkpoints.",
			strings.Join(changed(c), ", "), id)); err != nil {
			return err
		}
		ctx, cancel := within(ctx)
		defer cancel()
		s, err := client.Update(ctx, id, change)
		if err != nil {
			return err
		}
		databases := databasesAfterChange(c, client, &s)
		printWarnings(c, s.Warnings...)
		if c.Bool("json") {
			return feeds.JSON(c.App.Writer, feeds.ObjectOf(&s, time.Now(), databases...))
		}
		if err := say(c, "changed changefeed %s", id); err != nil {
			return err
		}
		feeds.Definition(c.App.Writer, &s.Spec)
		feeds.Databases(c.App.Writer, &s.Spec, databases)
		return nil
	})
}

func get(ctx context.Context, client *admin.Client, id string) (feeds.Status, error) {
	ctx, cancel := within(ctx)
	defer cancel()
	return client.Get(ctx, id)
}

// definitions are the options that change a definition.
var definitions = []string{
	"sink-uri", "from", "to", "table", "key", "op", "origin", "no-filter", "format", "heartbeat", "bandwidth", "archive", "no-digests", "digests",
	"all-databases", "handover", "on-gap", "on-growth",
}

// changed returns the definition's options that are set on the command line.
func changed(c *cli.Context) []string {
	var all []string
	for _, flag := range definitions {
		if c.IsSet(flag) {
			all = append(all, "--"+flag)
		}
	}
	return all
}

// changes reads the changes of a definition from the options.
func changes(c *cli.Context) (admin.Change, error) {
	var change admin.Change
	if len(changed(c)) == 0 {
		return change, failure.Misuse(errors.New(
			"update: nothing to change: give at least one of --" + strings.Join(definitions, ", --")))
	}
	f, err := program.Filter(c)
	if err != nil {
		return change, err
	}
	switch {
	case c.Bool("no-filter") && !f.IsZero():
		return change, misused(c, "no-filter", errors.New("contradicts --table, --key, --op and --origin"))
	case c.Bool("no-filter") || !f.IsZero():
		change.Filter = &f
	}
	if c.Bool("no-digests") || c.Bool("digests") {
		keep, err := digests(c, false)
		if err != nil {
			return change, err
		}
		change.Digests = &keep
	}
	from, to, err := bounds(c, "to")
	if err != nil {
		return change, err
	}
	if c.IsSet("from") {
		change.From = &from
	}
	if c.IsSet("to") {
		change.To = &to
	}
	change.SinkURI, change.Archive = text(c, "sink-uri"), text(c, "archive")
	if c.IsSet("all-databases") {
		change.AllDatabases = new(c.Bool("all-databases"))
	}
	change.OnGap = (*changefeed.OnGap)(text(c, "on-gap"))
	change.OnGrowth = (*changefeed.OnGrowth)(text(c, "on-growth"))
	if c.IsSet("handover") {
		change.Handover = new(c.Bool("handover"))
	}
	if c.IsSet("format") {
		change.Format = new(changefeed.Format(c.String("format")))
	}
	if c.IsSet("heartbeat") {
		change.Heartbeat = new(cmp.Or(c.Duration("heartbeat"), changefeed.NoHeartbeat))
	}
	if c.IsSet("bandwidth") {
		bandwidth, err := bytesize.Parse(cmp.Or(c.String("bandwidth"), "0"))
		if err != nil {
			return change, misused(c, "bandwidth", err)
		}
		change.BandwidthBytes = &bandwidth
	}
	return change, nil
}

// text returns an option's value, or nil if the option isn't set.
func text(c *cli.Context, flag string) *string {
	if !c.IsSet(flag) {
		return nil
	}
	return new(c.String(flag))
}
