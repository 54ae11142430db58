package app

import (
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/placedriver"
)

// namedPartitions bounds the partitions that are named for each reason why some weren't asked.
const namedPartitions = 8

func indexCommand() *cli.Command {
	return &cli.Command{
		Name: "index", Usage: "show secondary indexes",
		Subcommands: []*cli.Command{
			command("list", "", "list the indexes with their state, progress and size", listIndexes,
				&cli.StringFlag{Name: "namespace", DefaultText: "all", Usage: "only the indexes of namespace `NAME`"}),
		},
	}
}

func listIndexes(c *cli.Context, d *drivers) error {
	var all placedriver.IndexList
	d.password = os.Getenv(direct.PasswordEnv)
	path := "/cluster/indexes?" + params("namespace", c.String("namespace")).Encode()
	err := d.askLeader(c.Context, path, &all)
	if err != nil {
		return err
	}
	if c.Bool("json") {
		err = printJSON(c.App.Writer, all)
	} else {
		err = list(c, all.Indexes, []string{"NAMESPACE", "INDEX", "STATE", "PROGRESS", "SIZE", "REPLICAS BUILT"}, indexRow)
	}
	if err != nil || all.Complete {
		return err
	}
	var gaps []string
	for _, gap := range all.Missing {
		names := strings.Join(gap.Partitions[:min(len(gap.Partitions), namedPartitions)], ", ")
		if more := len(gap.Partitions) - namedPartitions; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		gaps = append(gaps, names+": "+gap.Why)
	}
	return failure.New(failure.Unavailable, "", "not all replicas were asked: %s", strings.Join(gaps, "; "))
}

func indexRow(x placedriver.ListedIndex) []string {
	progress, size := fmt.Sprintf("%d%%", int(100*x.Progress)), bytesize.Text(x.Bytes)
	if x.State == placedriver.UnknownState {
		progress, size = term.None, term.None
	}
	return []string{x.Namespace, term.Plain(x.Name), x.State, progress, size, fmt.Sprintf("%d/%d", x.Built, x.Replicas)}
}
