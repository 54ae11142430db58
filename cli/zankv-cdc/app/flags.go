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

func databaseFlag() cli.Flag {
	return &cli.IntFlag{Name: "database", DefaultText: "all", Usage: "only the database with this `NUMBER`, 0 to 15"}
}

// chosenNamespace returns the namespace that --namespace and --database name.
func chosenNamespace(c *cli.Context) (string, error) {
	number := c.Int("database")
	if number < 0 || number >= database.Count {
		return "", misused(c, "database", fmt.Errorf("want a number from 0 to %d", database.Count-1))
	}
	return database.Name(c.String("namespace"), number), nil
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
		&cli.StringSliceFlag{Name: "table", Usage: "only keys of these tables: `NAMES`, separated by commas; may be repeated"},
		&cli.StringSliceFlag{Name: "key", Usage: "only keys that match one of these `PATTERNS`, in the syntax of KEYS, separated by commas (a comma within one: \\,); may be repeated"},
		&cli.StringSliceFlag{Name: "op", Usage: "only these `OPS`, separated by commas, or with ! all but these; may be repeated. There are " + strings.Join(event.OpNames(), " ")},
		&cli.StringSliceFlag{Name: "origin", Usage: "only changes first made in these clusters: `IDS`, separated by commas; !ID excludes a cluster; may be repeated"},
	}
}

// filter reads the filter from the options.
func filter(c *cli.Context) (changefeed.Filter, error) {
	f := changefeed.Filter{
		Tables: program.List(c.StringSlice("table"), false), Keys: program.List(c.StringSlice("key"), true), Ops: program.List(c.StringSlice("op"), false),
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
