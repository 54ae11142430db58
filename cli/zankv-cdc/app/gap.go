package app

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/program"
)

func acceptGapCommand() *cli.Command {
	return &cli.Command{
		Name:      "accept-gap",
		Usage:     "accept that the sink lacks changes",
		UsageText: "zankv-cdc changefeed accept-gap [--nodes HOST:GRPC[,…]] -c ID [--no-confirm] [--json]",
		Description: `Lists the gaps of the changefeed and of its databases, and asks for confirmation on a terminal;
elsewhere it needs --no-confirm. query and doctor then stop reporting these gaps. A changefeed with --on-gap fail
continues with a snapshot of the state.

Example:
   zankv-cdc changefeed accept-gap --nodes 10.0.0.1:12382 -c orders --no-confirm`,
		Flags:  []cli.Flag{nodesFlag(), idFlag("`ID` of the changefeed"), noConfirmFlag(), jsonFlag()},
		Action: acceptGap,
	}
}

func acceptGap(c *cli.Context) error {
	id, err := changefeedID(c)
	if err != nil {
		return err
	}
	return call(c, func(ctx context.Context, client *admin.Client) error {
		gaps, newest, err := openGaps(ctx, client, id)
		if err != nil {
			return err
		}
		text := fmt.Sprintf("changefeed %s has no gap", id)
		if list := strings.Join(gaps, "\n"); len(gaps) > 0 {
			if err := program.Confirm(c, list+"\nAccept the loss of these changes?"); err != nil {
				return err
			}
			ctx, cancel := within(ctx)
			defer cancel()
			if _, err := client.Update(ctx, id, admin.Change{GapsAccepted: newest}); err != nil {
				return err
			}
			text = "accepted:\n" + list
		}
		if c.Bool("json") {
			return feeds.JSON(c.App.Writer, map[string]any{"id": id, "accepted": len(gaps)})
		}
		return say(c, "%s", text)
	})
}

// openGaps describes the gaps of a changefeed and its children, and returns when the last one was found.
func openGaps(ctx context.Context, client *admin.Client, id string) (gaps []string, newest int64, err error) {
	if _, err := get(ctx, client, id); err != nil {
		return nil, 0, err
	}
	ctx, cancel := within(ctx)
	defer cancel()
	all, err := client.List(ctx, "")
	for _, s := range all {
		if s.Spec.ID != id && s.Spec.Parent != id {
			continue
		}
		newest = max(newest, s.NewestGap())
		for _, p := range standing.Of(&s, time.Now()) {
			if p.Gap != nil {
				gaps = append(gaps, fmt.Sprintf("%s-%d: %s", s.Spec.Namespace, p.Partition, p.Gap.Trouble(&s.Spec).Reason))
			}
		}
	}
	return gaps, newest, err
}
