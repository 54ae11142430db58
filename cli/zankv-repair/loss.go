package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/loss"
	"github.com/zankv/zankv/cli/internal/term"
)

func lossCommand() *cli.Command {
	return &cli.Command{
		Name:      "loss",
		Usage:     "list the writes that a cluster acknowledged and the surviving one never received",
		UsageText: "zankv-repair loss --cluster HOST:GRPC[,…]|--file FILE --survivor HOST:GRPC[,…] [--replay] [--json]",
		Description: `Prints a line for each write. If the survivor has a later write of the same string, field, member or expiry, that covers it, and the line says so. A syncer that runs from the cluster to the
survivor delivers the missing writes meanwhile; pause it to see all of them.

--replay sends the missing writes of the keys that nobody has written in the survivor since, as new writes. The other keys are for diff and apply.

Examples:
   zankv-repair loss --cluster 10.1.0.1:12382 --survivor 10.2.0.1:12382
   zankv-repair loss --file unsent.jsonl --survivor 10.2.0.1:12382 --replay

Exit codes: 0 nothing is missing, 1 writes are missing (with --replay: they are not all sent), 2 a mistake in the command line, 3 the log has them no longer, 4 the survivor never received anything from
that cluster, 5 a cluster didn't answer.`,
		Flags: []cli.Flag{
			nodesFlag("cluster", "`HOST:GRPC[,…]` of the cluster that was lost and is back"),
			&cli.StringFlag{Name: "file", Usage: "`FILE` that export wrote, instead of --cluster"},
			nodesFlag("survivor", "`HOST:GRPC[,…]` of the cluster that served meanwhile"),
			&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace"},
			&cli.BoolFlag{Name: "replay", Usage: "send the writes that are safe"},
			&cli.BoolFlag{Name: "no-confirm", Usage: "don't ask before --replay"},
			&cli.StringFlag{Name: "password", EnvVars: []string{"ZANKV_PASSWORD"}, Usage: "the namespace's `PASSWORD`, if it has one"},
			jsonFlag(), timeoutFlag(0),
		},
		Action: whole(runLoss),
	}
}

func runLoss(c *cli.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	if c.IsSet("file") == c.IsSet("cluster") {
		return failure.Misuse(errors.New("loss: give either --cluster or --file"))
	}
	survivor, done, err := openCluster(c, "survivor")
	if err != nil {
		return err
	}
	defer done()
	var from loss.Source
	if c.IsSet("file") {
		if from, err = loss.OpenFile(c.String("file")); err != nil {
			return err
		}
	} else {
		lost, done, err := openCluster(c, "cluster")
		if err != nil {
			return err
		}
		defer done()
		from = loss.Running{Live: lost}
	}
	if from.Cluster() == survivor.Cluster() {
		return failure.New(failure.Invalid, "name nodes of two clusters", "both are cluster %s", from.Cluster())
	}
	missing, covered, size := uint64(0), uint64(0), int64(0)
	err = loss.Find(c.Context, from, survivor, func(w *loss.Write) error {
		missing, size = missing+1, size+int64(len(w.JSON))
		if w.Covered.Time != 0 {
			covered++
		}
		return showWrite(c, w)
	})
	if err != nil || missing == 0 {
		return err
	}
	if !c.Bool("json") {
		fmt.Fprintf(c.App.ErrWriter, "%s never reached %s; later writes cover %d\n", term.Count(missing, "write"), survivor.Cluster(), covered)
	}
	if !c.Bool("replay") {
		return &failure.Failure{Code: failure.Differ}
	}
	return replay(c, &loss.Replay{From: from, Survivor: survivor, Bytes: size})
}

func openCluster(c *cli.Context, flag string) (*contents.Live, func(), error) {
	peer, err := dial(c, flag)
	if err != nil {
		return nil, nil, err
	}
	l, err := contents.Open(c.Context, peer, c.String("namespace"))
	if err != nil {
		peer.Close()
		return nil, nil, fmt.Errorf("--%s: %w", flag, err)
	}
	return l, func() { peer.Close() }, nil
}

func showWrite(c *cli.Context, w *loss.Write) error {
	cover := ""
	if w.Covered.Time != 0 {
		cover = fmt.Sprintf("%d@%s", w.Covered.Time, w.Covered.Cluster)
	}
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, map[string]any{"write": json.RawMessage(w.JSON), "covered_by": cover})
	}
	said := "not covered"
	if cover != "" {
		said = fmt.Sprintf("covered by a write of %s by %s", time.Unix(0, w.Covered.Time).UTC().Format("2006-01-02T15:04:05.000Z07:00"), w.Covered.Cluster)
	}
	_, err := fmt.Fprintf(c.App.Writer, "%-4d%s  %s\n", w.Line.Stamp.Partition, w.Text[:len(w.Text)-1], said)
	return err
}

func replay(c *cli.Context, r *loss.Replay) error {
	if err := program.Confirm(c, "Send the missing writes of keys that nobody has written in "+r.Survivor.Cluster()+" since?"); err != nil {
		return err
	}
	client, err := r.Survivor.Peer.Redis(c.Context, r.Survivor.Namespace, c.String("password"))
	if err != nil {
		return err
	}
	defer client.Close()
	r.Client = client
	left := uint64(0)
	r.Left = func(key []byte, why string) error {
		left++
		if c.Bool("json") {
			return feeds.JSONLine(c.App.Writer, named(key, map[string]any{"left": why}))
		}
		_, err := fmt.Fprintf(c.App.Writer, "left alone: %q: %s\n", key, why)
		return err
	}
	sent, err := r.Run(c.Context)
	if err != nil {
		return err
	}
	if c.Bool("json") {
		err = feeds.JSONLine(c.App.Writer, map[string]any{"sent": sent, "left": left})
	} else {
		_, err = fmt.Fprintf(c.App.Writer, "the writes of %s are sent, those of %d left alone\n", term.Count(sent, "key"), left)
	}
	if err == nil && left > 0 {
		err = &failure.Failure{Code: failure.Differ}
	}
	return err
}

func exportCommand() *cli.Command {
	return &cli.Command{
		Name:      "export",
		Usage:     "save the writes of a cluster that another one lacks, while the cluster can be reached",
		UsageText: "zankv-repair export FILE --cluster HOST:GRPC[,…] --survivor HOST:GRPC[,…]|--since PLACE [--namespace NAME]",
		Description: `Writes the changes to a file, as zankv-cdc tail prints them. zankv-cdc verify FILE checks it, and loss --file FILE reads it.

Without a way to the survivor, --since says where they begin: a time, or the positions in the report of failover, as 0=2-1041,1=2-99.

Examples:
   zankv-repair export unsent.jsonl --cluster 10.1.0.1:12382 --survivor 10.2.0.1:12382
   zankv-repair export unsent.jsonl --cluster 10.1.0.1:12382 --since 0=2-1041,1=2-99`,
		Flags: []cli.Flag{
			nodesFlag("cluster", "`HOST:GRPC[,…]` of the cluster"),
			nodesFlag("survivor", "`HOST:GRPC[,…]` of the cluster that lacks the writes"),
			&cli.StringFlag{Name: "since", Usage: "`PLACE` where they begin, if the survivor can't be reached"},
			&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace"},
			jsonFlag(), timeoutFlag(0),
		},
		Action: continuing(runExport),
	}
}

func runExport(c *cli.Context) error {
	if c.NArg() != 1 {
		return failure.Misuse(errors.New("export: name one file"))
	}
	if c.IsSet("since") == c.IsSet("survivor") {
		return failure.Misuse(errors.New("export: give either --survivor or --since"))
	}
	from, done, err := openCluster(c, "cluster")
	if err != nil {
		return err
	}
	defer done()
	partitions, err := exported(c, from)
	if err != nil {
		return err
	}
	path := c.Args().First()
	size, err := loss.Export(c.Context, from, partitions, path)
	if err != nil {
		return err
	}
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, map[string]any{"file": path, "bytes": size})
	}
	_, err = fmt.Fprintf(c.App.Writer, "%s: %s\n", path, term.Bytes(size))
	return err
}

// exported returns the partitions, and where their missing writes begin.
func exported(c *cli.Context, from *contents.Live) ([]tail.Partition, error) {
	if c.IsSet("survivor") {
		survivor, done, err := openCluster(c, "survivor")
		if err != nil {
			return nil, err
		}
		defer done()
		return loss.Missing(c.Context, from, survivor)
	}
	places, err := tail.ParsePlaces(c.String("since"), tail.CheckFrom)
	if err != nil {
		return nil, misused(c, "since", err)
	}
	var all tail.Numbers
	for number := range uint32(from.Partitions()) {
		all = append(all, number)
	}
	if err := places.Fit(all); err != nil {
		return nil, misused(c, "since", err)
	}
	none, err := tail.ParsePlaces("", tail.CheckUntil)
	if err != nil {
		return nil, err
	}
	return tail.Place(all, places, none)
}
