package app

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/loss"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
)

func lossCommand() *cli.Command {
	return &cli.Command{
		Name:  "loss",
		Usage: "list unreplicated writes: those that a cluster acknowledged and the survivor never received",
		UsageText: "zankv-repair loss --nodes HOST:GRPC[,…]|--file FILE --survivor HOST:GRPC[,…] " +
			"[--by-key] [--replay] [--json]",
		Description: `Prints a line for each write. If the survivor has a later write of the same string, field,
member or expiry, that write supersedes it, and the line says so. A running syncer from the cluster to the survivor
delivers the missing writes in the meantime; pause it to see all of them. --by-key prints a line for each key instead.

With three or more clusters, it also lists the writes that the cluster has received from a third one, if the
survivor takes that cluster's changes too. So if a dead cluster fed two others, one of them shows what the other
lacks.

--replay sends the missing writes as new writes, for the keys that nobody has written in the survivor since. It sends
a stream only if the survivor lacks it. Repair the other keys with diff and apply.

Examples:
   zankv-repair loss --nodes 10.1.0.1:12382 --survivor 10.2.0.1:12382
   zankv-repair loss --file unsent.jsonl --survivor 10.2.0.1:12382 --replay

Exit codes:
   0  nothing is missing
   1  writes are missing; with --replay, not all of them were sent
   2  invalid command line
   3  the log no longer has them
   4  the survivor never received anything from that cluster or its sources
   5  a cluster didn't answer, the file lacks a database, or --replay couldn't check a list`,
		Flags: []cli.Flag{
			namedClusterFlag("the cluster that was lost and is back, or of one that it fed"),
			&cli.StringFlag{Name: "file", Usage: "`FILE` that export wrote, instead of --nodes"},
			nodesFlag("survivor", "`HOST:GRPC[,…]` of the cluster that served in the meantime"),
			&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace, with its databases"},
			&cli.BoolFlag{Name: "by-key", Usage: "sum up the writes of each key in one line"},
			&cli.BoolFlag{Name: "replay", Usage: "send the writes that are safe"},
			&cli.BoolFlag{Name: "no-confirm", Usage: "don't ask before --replay"},
			passwordFlag(),
			jsonFlag(), timeoutFlag(0),
		},
		Action: whole(withLostLibraries(runLoss)),
	}
}

func runLoss(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	if c.IsSet("file") == c.IsSet("nodes") {
		return failure.Misuse(errors.New("loss: give either --nodes or --file"))
	}
	survivor, err := dial(c, "survivor")
	if err != nil {
		return err
	}
	defer survivor.Close()
	var lost *loss.Lost
	var cluster *client.Cluster
	if c.IsSet("file") {
		lost, err = loss.InFiles(c.Context, c.String("file"), c.String("namespace"), c.IsSet("namespace"), survivor)
	} else {
		if cluster, err = dial(c, "nodes"); err != nil {
			return err
		}
		defer cluster.Close()
		lost, err = loss.InCluster(c.Context, cluster, c.String("namespace"), survivor)
	}
	if err != nil {
		return err
	}
	if err := nameOtherNamespaces(c, lost.Databases[0].Name, cluster, survivor); err != nil {
		return err
	}
	return showLoss(c, lost)
}

// showLoss lists the missing writes of each database, and sends them if --replay says so. A database
// whose log can't be read doesn't hide the others.
func showLoss(c *cli.Context, lost *loss.Lost) error {
	var replays []*loss.Replay
	missing, covered, unread := uint64(0), uint64(0), lost.Unread
	for _, d := range lost.Databases {
		r := &loss.Replay{Database: d, Password: c.String("password")}
		summary := loss.Summary{}
		err := d.Find(c.Context, func(w *loss.Write) error {
			missing, r.Bytes = missing+1, r.Bytes+int64(len(w.JSON))
			if w.Covered.Time != 0 {
				covered++
			}
			if c.Bool("by-key") {
				summary.Add(w)
				return nil
			}
			return showWrite(c, d, w)
		})
		switch err = cmp.Or(err, showSummary(c, d, summary)); {
		case err != nil && (len(lost.Databases) == 1 || c.Context.Err() != nil):
			return err
		case err != nil:
			unread = errors.Join(unread, fmt.Errorf("%s: %w", d.Name, err))
		case r.Bytes > 0:
			replays = append(replays, r)
		}
	}
	if missing == 0 {
		return unread
	}
	if !c.Bool("json") {
		fmt.Fprintf(c.App.ErrWriter, "%s never reached %s; later writes cover %d\n", term.Count(missing, "write"), lost.Survivor, covered)
	}
	var err error = &failure.Failure{Code: failure.Differ}
	if c.Bool("replay") {
		err = replay(c, lost.Survivor, replays)
	}
	if unread != nil && (err == nil || failure.Of(err).Code == failure.Differ) {
		return unread
	}
	return err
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

func showWrite(c *cli.Context, d *loss.Database, w *loss.Write) error {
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
	database := ""
	if d.Number != 0 {
		database = d.Name + "-"
	}
	_, err := fmt.Fprintf(c.App.Writer, "%s%-4d%s  %s\n", database, w.Line.Stamp.Partition, w.Text[:len(w.Text)-1], said)
	return err
}

func showSummary(c *cli.Context, d *loss.Database, s loss.Summary) (err error) {
	for _, k := range s.Keys() {
		if c.Bool("json") {
			row := map[string]any{
				"type": k.Type.String(), "writes": k.Writes, "covered": k.Covered, "first": k.First, "last": k.Last,
			}
			if k.DeletedBy != "" {
				row["deleted_by"] = k.DeletedBy
			}
			err = feeds.JSONLine(c.App.Writer, named(k.Key, inDatabase(d.Number, row)))
		} else {
			_, err = fmt.Fprintf(c.App.Writer, "%s  %s\n", (&plan.Entry{Key: k.Key, Database: d.Number}).Name(), k)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func showLeft(c *cli.Context, d *loss.Database, key []byte, why string) error {
	row, in := map[string]any{"left": why}, ""
	if d.Number != 0 {
		row["namespace"], in = d.Name, " in "+d.Name
	}
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, named(key, row))
	}
	_, err := fmt.Fprintf(c.App.Writer, "left alone: %q%s: %s\n", key, in, why)
	return err
}

func replay(c *cli.Context, survivor string, all []*loss.Replay) (err error) {
	if err := program.Confirm(c, "Send the missing writes of keys that nobody has written in "+survivor+" since?"); err != nil {
		return err
	}
	var sent, present, left, unchecked uint64
	for _, r := range all {
		r.Left = func(key []byte, why string) error {
			left++
			return showLeft(c, r.Database, key, why)
		}
		r.Unproven = func(key []byte) {
			unchecked++
			fmt.Fprintf(c.App.ErrWriter, "not checked: %q in %s: the list was replaced since. Unless an earlier replay "+
				"did that, it may still have popped items\n", key, r.Database.Name)
		}
		if err := r.Run(c.Context); err != nil {
			return err
		}
		sent, present = sent+r.Sent, present+r.Present
	}
	object := map[string]any{"sent": sent, "left": left}
	text := fmt.Sprintf("sent the writes of %s, and skipped those of %d", term.Count(sent, "key"), left)
	if present > 0 {
		object["present"] = present
		text += fmt.Sprintf("; %s already has those of %d", survivor, present)
	}
	if unchecked > 0 {
		object["unchecked"] = unchecked
		text += fmt.Sprintf("; %s couldn't be checked", term.Count(unchecked, "list"))
	}
	if c.Bool("json") {
		err = feeds.JSONLine(c.App.Writer, object)
	} else {
		_, err = fmt.Fprintln(c.App.Writer, text)
	}
	if err == nil && left > 0 {
		err = &failure.Failure{Code: failure.Differ}
	} else if err == nil && unchecked > 0 {
		err = failure.New(failure.Incomplete, "look at them with LRANGE", "%s couldn't be checked",
			term.Count(unchecked, "list"))
	}
	return err
}

func exportCommand() *cli.Command {
	return &cli.Command{
		Name:      "export",
		Usage:     "save a cluster's unreplicated writes to a file, while the cluster is reachable",
		UsageText: "zankv-repair export FILE --nodes HOST:GRPC[,…] --survivor HOST:GRPC[,…]|--since PLACE [--namespace NAME]",
		Description: `Writes the changes to a file, as zankv-cdc tail prints them. zankv-cdc verify FILE checks it,
and loss --file FILE reads it. Database N of the namespace goes to FILE.dbN. Keep these files together: loss --file
FILE reads them all.

If the survivor is unreachable, --since says where the writes begin: a time, or the positions in the report of
failover, such as 0=2-1041,1=2-99. Positions apply to database 0; for the other databases, the whole log is then
saved.

Examples:
   zankv-repair export unsent.jsonl --nodes 10.1.0.1:12382 --survivor 10.2.0.1:12382
   zankv-repair export unsent.jsonl --nodes 10.1.0.1:12382 --since 0=2-1041,1=2-99`,
		Flags: []cli.Flag{
			clusterFlag("", "the cluster"),
			nodesFlag("survivor", "`HOST:GRPC[,…]` of the cluster that lacks the writes"),
			&cli.StringFlag{Name: "since", Usage: "`PLACE` where the writes begin, if the survivor can't be reached"},
			&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace, with its databases"},
			jsonFlag(), timeoutFlag(0),
		},
		Action: continuing(withLostLibraries(runExport)),
	}
}

func runExport(c *cli.Context) error {
	if c.NArg() != 1 {
		return failure.Misuse(errors.New("export: name one file"))
	}
	if c.IsSet("since") == c.IsSet("survivor") {
		return failure.Misuse(errors.New("export: give either --survivor or --since"))
	}
	since, err := program.Place(c.String("since"), time.Now(), program.Start)
	if err != nil {
		return misused(c, "since", err)
	}
	cluster, err := dial(c, "nodes")
	if err != nil {
		return err
	}
	defer cluster.Close()
	files, err := loss.Export(c.Context, cluster, c.String("namespace"), c.Args().First(),
		func(from *contents.Live) ([]tail.Partition, error) { return exported(c, from, since) })
	if err != nil {
		return err
	}
	for _, f := range files {
		if c.Bool("json") {
			err = feeds.JSONLine(c.App.Writer, map[string]any{"file": f.Path, "bytes": f.Size})
		} else {
			_, err = fmt.Fprintf(c.App.Writer, "%s: %s\n", f.Path, bytesize.Text(f.Size))
		}
		if err != nil {
			return err
		}
	}
	return nameOtherNamespaces(c, c.String("namespace"), cluster)
}

// exported returns the partitions of a database, and where their missing writes begin.
func exported(c *cli.Context, from *contents.Live, since string) ([]tail.Partition, error) {
	if c.IsSet("survivor") {
		survivor, err := dial(c, "survivor")
		if err != nil {
			return nil, err
		}
		defer survivor.Close()
		return loss.Missing(c.Context, from, survivor)
	}
	_, _, noPosition := event.ParsePositionOf(strings.TrimSpace(since))
	if from.Namespace != c.String("namespace") && (noPosition == nil || strings.Contains(since, "=")) {
		since = "earliest" // the positions are those of database 0
	}
	places, err := tail.ParsePlaces(since, tail.CheckFrom)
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
