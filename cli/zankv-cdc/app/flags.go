package app

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

func nodesFlag() cli.Flag {
	return &cli.StringFlag{Name: "nodes", Value: program.LocalNode, EnvVars: []string{"ZANKV_NODES"},
		Usage: "`HOST:GRPC[,…]` of one or more nodes; the others are discovered"}
}

// chosenDatabases reads --namespace and --database. It returns a single database as its namespace, and the
// numbers only if there are several.
func chosenDatabases(c *cli.Context) (namespace string, several []int, err error) {
	numbers, err := program.Databases(c)
	if len(numbers) == 1 {
		return database.Name(c.String("namespace"), numbers[0]), nil, nil
	}
	return c.String("namespace"), numbers, err
}

func jsonFlag() cli.Flag {
	return &cli.BoolFlag{Name: "json", Usage: "print results as JSON, and errors as JSON on standard error"}
}

func namespaceFlag() cli.Flag {
	return &cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace"}
}

// addresses returns the addresses in --nodes.
func addresses(c *cli.Context) ([]string, error) {
	all := client.Addresses(c.String("nodes"))
	if len(all) == 0 {
		return nil, failure.Misuse(fmt.Errorf("%s: --nodes is missing: name at least one node, as 127.0.0.1:12382", c.Command.Name))
	}
	return all, nil
}

// misused returns an error that names the command, its wrong option and the reason.
func misused(c *cli.Context, flag string, err error) error {
	return failure.Misuse(fmt.Errorf("%s: --%s: %w", c.Command.Name, flag, err))
}

func filterFlags() []cli.Flag {
	return []cli.Flag{
		program.TablesFlag(),
		&cli.StringSliceFlag{Name: "key", Usage: "only keys that match one of these `PATTERNS`, in the syntax of KEYS, separated by commas (a comma within one: \\,); may be repeated"},
		&cli.StringSliceFlag{Name: "op", Usage: "only these `OPS`, separated by commas, or with ! all but these; may be repeated. There are " + strings.Join(event.OpNames(), " ")},
		&cli.StringSliceFlag{Name: "origin", Usage: "only changes first made in these clusters: `IDS`, separated by commas; !ID excludes a cluster; may be repeated"},
	}
}

// filter reads the filter from the options.
func filter(c *cli.Context) (changefeed.Filter, error) {
	tables, err := program.Tables(c, "table")
	if err != nil {
		return changefeed.Filter{}, err
	}
	f := changefeed.Filter{
		Tables: tables, Keys: program.List(c.StringSlice("key"), true), Ops: program.List(c.StringSlice("op"), false),
		Origins: program.List(c.StringSlice("origin"), false),
	}
	for flag, values := range map[string][]string{"table": f.Tables, "key": f.Keys, "op": f.Ops, "origin": f.Origins} {
		if c.IsSet(flag) && len(values) == 0 {
			return f, misused(c, flag, errors.New("names nothing"))
		}
	}
	return f, nil
}

// placeIn returns the positions or times in an option, with the times in RFC 3339.
func placeIn(c *cli.Context, flag string, parse program.TimeParser) (string, error) {
	place, err := program.Place(c.String(flag), time.Now(), parse)
	if err != nil {
		return "", misused(c, flag, err)
	}
	return place, nil
}

// bounds returns the places in --from and in the option that ends the range.
func bounds(c *cli.Context, end string) (from, to string, err error) {
	if from, err = placeIn(c, "from", program.Start); err == nil {
		to, err = placeIn(c, end, program.Moment)
	}
	return from, to, err
}
