package app

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

func nodesFlag() cli.Flag {
	return &cli.StringFlag{Name: "nodes", Value: program.LocalNode, EnvVars: []string{program.NodesEnv},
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
