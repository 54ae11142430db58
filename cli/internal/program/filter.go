package program

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
)

// FilterFlags returns the options that select changes, for Filter.
func FilterFlags() []cli.Flag {
	return []cli.Flag{
		TablesFlag(),
		&cli.StringSliceFlag{Name: "key", Usage: "only keys that match one of these `PATTERNS`, in the syntax of " +
			"KEYS, separated by commas (a comma within one: \\,); may be repeated"},
		&cli.StringSliceFlag{Name: "op", Usage: "only these `OPS`, separated by commas, or with ! all but these; " +
			"may be repeated. There are " + strings.Join(event.OpNames(), " ")},
		&cli.StringSliceFlag{Name: "origin", Usage: "only changes first made in these clusters: `IDS`, separated " +
			"by commas; !ID excludes a cluster; may be repeated"},
	}
}

// Filter reads the filter from the options.
func Filter(c *cli.Context) (changefeed.Filter, error) {
	tables, err := Tables(c, "table")
	if err != nil {
		return changefeed.Filter{}, err
	}
	f := changefeed.Filter{
		Tables: tables, Keys: List(c.StringSlice("key"), true), Ops: List(c.StringSlice("op"), false),
		Origins: List(c.StringSlice("origin"), false),
	}
	for flag, values := range map[string][]string{"table": f.Tables, "key": f.Keys, "op": f.Ops, "origin": f.Origins} {
		if c.IsSet(flag) && len(values) == 0 {
			return f, failure.Misuse(fmt.Errorf("%s: --%s: names nothing", c.Command.Name, flag))
		}
	}
	return f, nil
}

// ContentFlags returns the options that select changes by what they write, for Content.
func ContentFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "field", Usage: "only changes of fields or members that match one of these " +
			"`PATTERNS`, as in --key; may be repeated"},
		&cli.StringSliceFlag{Name: "value", KeepSpace: true, Usage: "only writes of a value, item or score that " +
			"matches this `PATTERN`, in the syntax of KEYS; may be repeated"},
	}
}

// Content returns the patterns of those options. A value may be empty, and may have commas.
func Content(c *cli.Context) (fields, values []string, err error) {
	if fields = List(c.StringSlice("field"), true); c.IsSet("field") && len(fields) == 0 {
		err = failure.Misuse(fmt.Errorf("%s: --field: names nothing", c.Command.Name))
	}
	return fields, c.StringSlice("value"), err
}
