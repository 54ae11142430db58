package program

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/duration"
	"github.com/zankv/zankv/cdc/base/home"
)

// givenOption is an option of a command line, with the values of all its occurrences under any name.
type givenOption struct {
	cli.Flag
	values []string
}

// invocation is a command line, split as the library will split it.
type invocation struct {
	path    []string // the program and its subcommands
	command *cli.Command
	options []*givenOption
	// misplaced are the options before a subcommand that doesn't have them.
	misplaced []*givenOption
	arguments []string
}

// normalize rewrites a command line for the library, which keeps only the last value of an option, ignores
// options before a subcommand, and knows neither days, sizes nor ~. Each value that the result lacks has
// a warning.
func normalize(app *cli.App, args []string) (normal, warnings []string, err error) {
	line, ok := splitCommandLine(app, args)
	if !ok {
		return args, nil, nil
	}
	for _, o := range line.misplaced {
		text := fmt.Sprintf("--%s is not an option of %s", o.Names()[0], strings.Join(line.path[1:], " "))
		if o.selects() {
			return nil, nil, fmt.Errorf("%s: leave it out", text)
		}
		warnings = append(warnings, text+", and has no effect")
	}
	normal = line.path
	for _, o := range line.options {
		values, warning, err := o.combine()
		if err != nil {
			return nil, nil, err
		}
		if warning != "" {
			warnings = append(warnings, warning)
		}
		for _, value := range values {
			if value, err = convert(o.Flag, value); err != nil {
				return nil, nil, fmt.Errorf("--%s: %w", o.Names()[0], err)
			}
			normal = append(normal, "--"+o.Names()[0]+"="+value)
		}
	}
	return append(normal, line.arguments...), warnings, nil
}

// splitCommandLine returns false if the library will answer with help, or that a value is missing.
func splitCommandLine(app *cli.App, args []string) (*invocation, bool) {
	line := &invocation{path: []string{args[0]}, command: &cli.Command{Subcommands: app.Commands, Flags: app.Flags}}
	for rest := args[1:]; len(rest) > 0; rest = rest[1:] {
		if sub := line.command.Command(rest[0]); sub != nil {
			line.path, line.command = append(line.path, rest[0]), sub
			continue
		}
		word, isOption := strings.CutPrefix(rest[0], "-")
		name, value, hasValue := strings.Cut(strings.TrimPrefix(word, "-"), "=")
		if isOption && slices.Contains(cli.HelpFlag.Names(), name) {
			return nil, false
		}
		option := optionOf(line.command, name)
		if !isOption || option == nil { // the library reports an unknown option
			line.arguments = rest
			break
		}
		switch {
		case hasValue:
		case !takesValue(line.command, name):
			value = "true"
		case len(rest) == 1:
			return nil, false
		default:
			value, rest = rest[1], rest[1:]
		}
		line.options = append(line.options, &givenOption{option, []string{value}})
	}
	line.groupOptions()
	return line, true
}

// groupOptions gives all options to the last subcommand, and leaves one entry for each.
func (l *invocation) groupOptions() {
	var grouped []*givenOption
	for _, o := range l.options {
		own := optionOf(l.command, o.Names()[0])
		switch i := slices.IndexFunc(grouped, func(g *givenOption) bool { return g.Flag == own }); {
		case own == nil:
			l.misplaced = append(l.misplaced, o)
		case i < 0:
			grouped = append(grouped, &givenOption{own, o.values})
		default:
			grouped[i].values = append(grouped[i].values, o.values...)
		}
	}
	l.options = grouped
}

// optionOf returns the command's option with this name or alias, or nil.
func optionOf(c *cli.Command, name string) cli.Flag {
	for _, option := range c.Flags {
		if slices.Contains(option.Names(), name) {
			return option
		}
	}
	return nil
}

// placeholderOf returns the word that stands for an option's value in the help, or "".
func placeholderOf(option cli.Flag) string {
	return strings.Trim(placeholder.FindString(option.(cli.DocGenerationFlag).GetUsage()), "`")
}

// pathPlaceholders mark the options whose value is a path. In place of an address, some take a backup or an archive.
var pathPlaceholders = []string{"FILE", "DIRECTORY", "DIR", "PATH", "URI", "URL", "HOST:GRPC[,…]"}

// ExpandPaths expands ~ in a path, or in each of several with commas between them. A shell doesn't do
// that behind = or a comma.
func ExpandPaths(value string) (_ string, err error) {
	paths := strings.Split(value, ",")
	for i := 0; i < len(paths) && err == nil; i++ {
		paths[i], err = home.Expand(paths[i])
	}
	return strings.Join(paths, ","), err
}

// convert returns a duration, a path, or an integer with the placeholder BYTES, as the library takes it.
func convert(option cli.Flag, value string) (string, error) {
	switch option.(type) {
	case *cli.StringFlag, *cli.StringSliceFlag:
		if slices.Contains(pathPlaceholders, placeholderOf(option)) {
			return ExpandPaths(value)
		}
	case *cli.DurationFlag:
		d, err := duration.Parse(value)
		return d.String(), err
	case *cli.IntFlag, *cli.Int64Flag, *cli.Uint64Flag:
		if _, err := strconv.ParseInt(value, 0, 64); err != nil && placeholderOf(option) == "BYTES" {
			n, err := bytesize.Parse(value)
			return strconv.FormatInt(n, 10), err
		}
	}
	return value, nil
}
