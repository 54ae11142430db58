package program

import (
	"cmp"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
)

// The library's templates don't wrap options, and show "(default: false)" and the like.
func init() { cli.HelpPrinter = printHelp }

const margin = "   "

// printHelp prints the help of an app or a command.
func printHelp(w io.Writer, _ string, of any) {
	c, ok := of.(*cli.Command)
	version := ""
	if !ok {
		app := of.(*cli.App)
		c, version = &cli.Command{
			HelpName: app.HelpName, Usage: app.Usage, UsageText: app.UsageText, Description: app.Description,
			Subcommands: app.Commands, Flags: app.Flags,
		}, app.Version
	}
	var sections []string
	section := func(heading, text string) {
		if text != "" {
			sections = append(sections, heading+"\n"+text)
		}
	}
	var commands, usage [][2]string
	for _, sub := range c.VisibleCommands() {
		if sub.Name != "help" {
			commands = append(commands, [2]string{strings.Join(sub.Names(), ", "), sub.Usage})
		}
	}
	section("NAME:", fill(margin, margin+margin, strings.Fields(c.HelpName+" - "+c.Usage), ""))
	section("USAGE:", synopsis(c, len(commands) > 0))
	section("VERSION:", fill(margin, margin, strings.Fields(version), ""))
	section("DESCRIPTION:", description(c.Description))
	section("COMMANDS:", columns(commands))
	categories := []string{""}
	for _, option := range c.VisibleFlags() {
		if !slices.Contains(categories, category(option)) {
			categories = append(categories, category(option))
		}
	}
	for _, name := range categories {
		usage = usage[:0]
		for _, option := range c.VisibleFlags() {
			if category(option) == name {
				usage = append(usage, describe(option.(cli.DocGenerationFlag)))
			}
		}
		section(cmp.Or(name, "OPTIONS:"), columns(usage))
	}
	_, _ = io.WriteString(w, strings.Join(sections, "\n"))
}

func category(option cli.Flag) string { return option.(cli.CategorizableFlag).GetCategory() }

// synopsis returns the forms of a command line.
func synopsis(c *cli.Command, group bool) (text string) {
	form := c.HelpName + " [options] " + c.ArgsUsage
	if group {
		form = c.HelpName + " COMMAND [options]"
	}
	for line := range strings.Lines(joined(cmp.Or(c.UsageText, form))) {
		text += fill(margin, margin+margin, options(line), "")
	}
	return text
}

var placeholder = regexp.MustCompile("`([^`]*)`")

// describe returns an option's names with its placeholder, and its usage with its default. A usage
// marks the placeholder with backquotes.
func describe(option cli.DocGenerationFlag) [2]string {
	var names []string
	for _, name := range option.Names() {
		names = append(names, "--"[:min(2, len(name))]+name)
	}
	head, text := strings.Join(names, ", "), option.GetUsage()
	if option.TakesValue() {
		value := "value"
		if marked := placeholder.FindStringSubmatch(text); marked != nil {
			value, text = marked[1], strings.Replace(text, marked[0], marked[1], 1)
		}
		head += " " + value
		given := option.GetDefaultText()
		if plain, err := strconv.Unquote(given); err == nil {
			given = plain
		}
		if given != "" {
			text += " (default:" + glue + given + ")"
		}
	}
	for _, variable := range option.GetEnvVars() {
		text += " [$" + variable + "]"
	}
	return [2]string{head, text}
}
