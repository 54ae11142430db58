package program

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// withoutEffect is the description of the options that only the original ZanKV acts on.
const withoutEffect = "without effect"

// OriginalFlags returns hidden options that scripts for the original ZanKV's servers may give: those
// of its logging library, and the named ones, with - for _. They have no effect.
func OriginalFlags(names ...string) []cli.Flag {
	var all []cli.Flag
	for _, name := range []string{"logtostderr", "alsologtostderr"} {
		all = append(all, &cli.BoolFlag{Name: name, Hidden: true, Usage: withoutEffect})
	}
	for _, name := range []string{"stderrthreshold", "vmodule", "log_backtrace_at", "log_dir"} {
		all = append(all, &cli.StringFlag{Name: name, Hidden: true, Usage: withoutEffect})
	}
	for _, name := range names {
		all = append(all, &cli.StringFlag{Name: strings.ReplaceAll(name, "_", "-"), Hidden: true, Usage: withoutEffect})
	}
	return all
}

// WarnOfIgnored logs one warning with the ignored keys of a configuration and the OriginalFlags that
// were given, if there are any.
func WarnOfIgnored(c *cli.Context, log *slog.Logger, keys []string) {
	all := slices.Clone(keys)
	for _, option := range c.App.Flags {
		name := option.Names()[0]
		if f, ok := option.(cli.DocGenerationFlag); ok && f.GetUsage() == withoutEffect && c.IsSet(name) {
			all = append(all, "-"+name)
		}
	}
	if len(all) > 0 {
		log.Warn("settings of the original ZanKV have no effect here; see the manual, under Configuration",
			"ignored", strings.Join(all, ","))
	}
}
