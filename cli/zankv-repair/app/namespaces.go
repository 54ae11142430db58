package app

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
)

// nameOtherNamespaces names the namespaces that a command about one of them leaves out. A cluster may be nil.
// The line goes to standard error even with --json, because programs take each result for a key.
func nameOtherNamespaces(c *cli.Context, checked string, clusters ...*client.Cluster) error {
	var others []string
	for _, cluster := range clusters {
		if cluster == nil {
			continue
		}
		top, err := cluster.Topology(c.Context, "")
		if err != nil {
			return err
		}
		// A cluster that lacks a database doesn't list its home.
		own := clusterclient.DatabaseOf(&replaypb.TopologyResponse{Namespaces: top.Namespaces}, checked).Home
		for _, name := range top.Namespaces {
			if home := clusterclient.DatabaseOf(top, name).Home; home != own && home != checked {
				others = append(others, home)
			}
		}
	}
	slices.Sort(others)
	switch others = slices.Compact(others); {
	case len(others) == 0:
		return nil
	case c.Bool("json"):
		return feeds.JSONLine(c.App.ErrWriter, map[string]any{"unchecked_namespaces": others})
	}
	_, err := fmt.Fprintf(c.App.ErrWriter, "only namespace %s was looked at; repeat with --namespace for: %s\n",
		checked, strings.Join(others, ", "))
	return err
}
