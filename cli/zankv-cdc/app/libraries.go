package app

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/replay"
)

// librariesWithin is short, because the change stream can be read while a partition has no leader.
const librariesWithin = 2 * time.Second

// librariesLeftOut returns a warning if the namespace has function libraries or indexes, since the lines
// of the change stream are only about keys. It returns "" if there are none, or if no leader answers.
func librariesLeftOut(ctx context.Context, cluster *client.Cluster, namespace string) string {
	names, err := cluster.Libraries(ctx, namespace, librariesWithin)
	if err != nil || len(names) == 0 {
		return ""
	}
	remedy := "FUNCTION DUMP and backup save them"
	if slices.ContainsFunc(names, library.IsIndex) {
		remedy = "backup saves them"
	}
	return fmt.Sprintf("the change stream has only keys, and leaves out the %s; %s", libraries.Named(names), remedy)
}

// warnOfLibraries prints that warning for a new changefeed, unless it writes to another cluster.
func warnOfLibraries(c *cli.Context, spec *changefeed.Spec) {
	nodes, err := addresses(c)
	if err != nil || strings.HasPrefix(spec.SinkURI, replay.Scheme) {
		return
	}
	cluster := client.Dial(nodes)
	defer cluster.Close()
	if warning := librariesLeftOut(c.Context, cluster, spec.Namespace); warning != "" {
		fmt.Fprintln(c.App.ErrWriter, "warning:", warning)
	}
}
