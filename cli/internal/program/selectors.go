package program

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cli/internal/failure"
)

// TablesHint helps a user whose --table has matched no key.
const TablesHint = `--table takes the part of a key before the colon, not a pattern; write a comma in a name as \,`

// TablesFlag returns --table, for Tables or Names.
func TablesFlag() cli.Flag {
	return &cli.StringSliceFlag{Name: "table",
		Usage: "only keys of these tables: `NAMES`, separated by commas (a comma within one: \\,); may be repeated"}
}

// Names returns the names in a cli.StringSliceFlag, each once. Commas separate them, and \, is a comma
// within a name.
func Names(c *cli.Context, flag string) []string { return SplitNames(c.StringSlice(flag)) }

// SplitNames is Names for the values of an option.
func SplitNames(values []string) (all []string) {
	for _, name := range List(values, true) {
		if name = strings.ReplaceAll(name, `\,`, ","); !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

// Tables is Names for a filter that compares them with the tables of keys. It refuses a name with a colon,
// because a key's table ends at its first colon.
func Tables(c *cli.Context, flag string) ([]string, error) {
	all := Names(c, flag)
	for _, name := range all {
		if table, _, found := strings.Cut(name, ":"); found {
			return nil, failure.Misuse(fmt.Errorf(
				"--%s %q matches no key: a table is the part of a key before the first colon, as %q",
				flag, name, table))
		}
	}
	return all, nil
}

// DatabasesFlag returns --database, for Databases.
func DatabasesFlag() cli.Flag {
	return &cli.StringFlag{Name: "database", DefaultText: "all",
		Usage: "only these databases: `NUMBERS` from 0 to 15, separated by commas"}
}

// Databases returns the numbers in --database in ascending order, or nil if the option isn't set.
func Databases(c *cli.Context) (all []int, err error) {
	if !c.IsSet("database") {
		return nil, nil
	}
	for word := range strings.SplitSeq(c.String("database"), ",") {
		n, err := strconv.ParseInt(strings.TrimSpace(word), 0, 0)
		if err != nil || n < 0 || n >= database.Count {
			return nil, failure.Misuse(fmt.Errorf("--database: got %.40q, want numbers from 0 to %d",
				word, database.Count-1))
		}
		all = append(all, int(n))
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}
