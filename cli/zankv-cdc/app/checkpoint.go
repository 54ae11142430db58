package app

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

func checkpointCommand() *cli.Command {
	return &cli.Command{
		Name:      "checkpoint",
		Usage:     "show and set a changefeed's checkpoints",
		UsageText: "zankv-cdc checkpoint show|set [options]",
		Description: `A checkpoint is a position up to which the sink has stored everything durably. A starting
worker continues from the end that the sink itself reports, even if the checkpoint differs. Only a checkpoint that
was set manually takes precedence over the sink.`,
		Subcommands: []*cli.Command{checkpointShowCommand(), checkpointSetCommand()},
	}
}

func checkpointShowCommand() *cli.Command {
	return &cli.Command{
		Name:      "show",
		Usage:     "show each partition's checkpoint",
		UsageText: "zankv-cdc checkpoint show [--nodes HOST:GRPC[,…]] -c ID [--json]",
		Description: `TIME is an event time: the sink has everything before it. SAVED is when the checkpoint was
written. CHAIN is the hash chain at the position; a copy with a different chain there belongs to a different stream.
HISTORY is the id of the partition's history; in another history, the same position means a different event.

Example:
   zankv-cdc checkpoint show --nodes 10.0.0.1:12382 -c orders`,
		Flags: []cli.Flag{nodesFlag(), idFlag("`ID` of the changefeed"), jsonFlag()},
		Action: func(c *cli.Context) error {
			return one(c, func(ctx context.Context, client *admin.Client, id string) (feeds.Status, error) {
				return client.Get(ctx, id)
			},
				func(s *feeds.Status) error { return feeds.Checkpoints(c.App.Writer, s, time.Now()) })
		},
	}
}

func checkpointSetCommand() *cli.Command {
	return &cli.Command{
		Name:      "set",
		Usage:     "set the checkpoints of a paused changefeed",
		UsageText: "zankv-cdc checkpoint set [--nodes HOST:GRPC[,…]] -c ID --partition NUMBERS --position PLACE|--snapshot [--json]",
		Description: `The changefeed must be paused. When it is resumed, it continues from PLACE, whatever the sink
holds: an earlier PLACE repeats events, and a later one skips them. A replica must still have the position.
--unchecked skips this check; if the log no longer has the position, the changefeed continues from the archive or
from a snapshot.

With --snapshot, the changefeed first writes the whole state. Readers replace their data with it, so they are
correct again whatever the sink lacks or holds. Use it after a cluster was rebuilt or a topic lost messages. If the
sink holds another history, only --snapshot works, and a position is refused.

A link between clusters is refused, because its target keeps its checkpoints.

Examples:
   Write the whole state, then the changes after it:
      zankv-cdc checkpoint set --nodes 10.0.0.1:12382 -c orders --partition all --snapshot
   Send everything after 2-1041 again:
      zankv-cdc checkpoint set --nodes 10.0.0.1:12382 -c orders --partition 0 --position 2-1041
   Skip everything that wasn't sent yet, in all partitions:
      zankv-cdc checkpoint set --nodes 10.0.0.1:12382 -c orders --partition all --position latest`,
		Flags: []cli.Flag{
			nodesFlag(), idFlag("`ID` of the changefeed"), &cli.StringFlag{Name: "partition", Usage: "`NUMBERS` of the partitions, separated by commas; or all"},
			&cli.StringFlag{Name: "position", Usage: "continue from this `PLACE`: after a position (2-1041, or " +
				"with its history 2-1041@9f2c51d0a7b3e644), with the whole event of a change (2-1041.3), " +
				"earliest, latest, or a time (as in tail); for several partitions 0=2-1041,1=2-99"},
			&cli.BoolFlag{Name: "snapshot", Usage: "continue with a snapshot of the state instead of a position"},
			&cli.BoolFlag{Name: "unchecked", Usage: "don't check that the partition has the position"}, jsonFlag(),
		},
		Action: setCheckpoint,
	}
}

func setCheckpoint(c *cli.Context) error {
	at, err := checkpoint(c)
	if err != nil {
		return err
	}
	return one(c, func(ctx context.Context, client *admin.Client, id string) (feeds.Status, error) {
		if s, err := client.Get(ctx, id); err != nil {
			return s, err
		} else if s.Spec.IsLink() {
			return s, failure.New(failure.Invalid, "if the link is stuck, follow zankv-cdc doctor -c "+id,
				"changefeed %s is a link, and continues where its target's data ends: it has no checkpoint to set", id)
		}
		return client.SetCheckpoint(ctx, id, at)
	},
		func(s *feeds.Status) error {
			if err := feeds.Checkpoints(c.App.Writer, s, time.Now()); err != nil {
				return err
			}
			if s.Spec.AllDatabases {
				if err := say(c, "that is database 0; set further ones with -c %s_dbN", s.Spec.ID); err != nil {
					return err
				}
			}
			return say(c, "it continues from there when it is resumed: zankv-cdc changefeed resume -c %s",
				cmp.Or(s.Spec.Parent, s.Spec.ID))
		})
}

// checkpoint reads the partitions and their new checkpoint from the options.
func checkpoint(c *cli.Context) (at admin.Checkpoint, err error) {
	place, err := program.Times(c.String("position"), time.Now(), program.Start)
	switch {
	case err != nil:
		return at, misused(c, "position", err)
	case place == "" && !c.Bool("snapshot"):
		return at, misused(c, "position", errors.New("is missing: give the position to continue after, as 2-1041; "+
			"or --snapshot"))
	case place != "" && c.Bool("snapshot"):
		return at, misused(c, "snapshot", errors.New("contradicts --position: name one of them"))
	}
	if listed := strings.Contains(place, "="); listed == c.IsSet("partition") {
		return at, misused(c, "partition", errors.New("name the partitions to set, or all; not if --position is a list that names them"))
	}
	var numbers tail.Numbers
	if c.IsSet("partition") {
		if numbers, err = tail.ParseNumbers(c.String("partition")); err != nil {
			return at, misused(c, "partition", err)
		}
	}
	if c.Bool("snapshot") {
		return admin.Checkpoint{Partitions: numbers, At: admin.SnapshotPlace}, nil
	}
	places, err := tail.ParsePlaces(program.WholeEvents(place), tail.CheckFrom)
	if err != nil {
		return at, misused(c, "position", err)
	}
	if c.IsSet("partition") {
		err = places.Fit(numbers)
	}
	if err != nil {
		return at, misused(c, "position", err)
	}
	return admin.Checkpoint{Partitions: numbers, At: place, Unchecked: c.Bool("unchecked")}, nil
}
