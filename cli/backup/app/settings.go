package app

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/backupfmt"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/backup/settings"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// profileWithin bounds the questions whose answers only make a note.
const profileWithin = 10 * time.Second

const onlyKeys = "the backup holds no users, settings, scripts and changefeeds"

// readSettings returns the settings for the manifest, or nil without --settings. leftOut describes what the
// backup won't hold beside keys; "" if there is nothing.
func readSettings(c *cli.Context, nodes []string, top *replaypb.TopologyResponse, archive *backupfmt.Archive,
) (s *backupfmt.Settings, leftOut string, err error) {
	cluster := client.Dial(nodes)
	defer cluster.Close()
	d := clusterclient.DatabaseOf(top, c.String("namespace"))
	switch {
	case c.Bool("settings") && d.Number != 0:
		return nil, "", failure.Misuse(fmt.Errorf("--settings: a database has none of its own: back up %s", d.Home))
	case c.Bool("settings"):
		s, p, err := settings.Read(c.Context, cluster.Profile(d.Home))
		if err != nil {
			return nil, "", client.Wrong("--settings", err)
		}
		return s, settings.LeftOut(p, true, archive), nil
	case c.Bool("stale") || d.Number != 0: // there may be no leader to ask
		return nil, onlyKeys, nil
	}
	ctx, cancel := context.WithTimeout(c.Context, profileWithin)
	defer cancel()
	p, _, err := cluster.Profile(d.Home).Whole(ctx)
	if err != nil {
		return nil, onlyKeys + "; they weren't read: " + err.Error(), nil
	}
	return nil, settings.LeftOut(p, false, archive), nil
}
