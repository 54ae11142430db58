// Package program is the frame of the commands: results on standard output, errors with a stable
// code and an exit code, options before or after the arguments, help, shell completion and the version.
//
// No value of a command line is dropped silently. An option adds up when it is repeated if it is a
// cli.StringSliceFlag, or if its placeholder shows a list, as NUMBERS or ID[,…]. See repeated.go.
package program

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/systemd"
)

// Main runs the command line of this process, and exits.
func Main(newApp func(stdin io.Reader, stdout, stderr io.Writer) *cli.App) {
	// With SIGPIPE ignored, a closed pipe makes a write fail instead of ending the process. So a
	// command can finish in order.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), StopSignals()...)
	code := Run(AsProcess(ctx), newApp(os.Stdin, os.Stdout, os.Stderr), os.Args)
	stop()
	os.Exit(code)
}

// StopSignals returns the signals that end a command in order. A closed terminal sends SIGHUP, which counts
// unless the program was started with it ignored, as by nohup. Servers call IgnoreHangup later.
func StopSignals() []os.Signal {
	if signal.Ignored(syscall.SIGHUP) {
		return []os.Signal{os.Interrupt, syscall.SIGTERM}
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}
}

type processKey struct{}

// AsProcess marks the context of a command that has its process to itself.
func AsProcess(ctx context.Context) context.Context {
	return context.WithValue(ctx, processKey{}, true)
}

// IgnoreHangup keeps SIGHUP from ending a server. Operators and logrotate send it to ask for a reload.
func IgnoreHangup(ctx context.Context) {
	if ctx.Value(processKey{}) != nil {
		signal.Ignore(syscall.SIGHUP)
	}
}

// Prepare sets the fields of an app and its commands that all programs have in common.
func Prepare(app *cli.App) *cli.App {
	app.HideHelpCommand = true
	app.OnUsageError = misuse
	// Patterns of keys may contain commas, so each command splits its own lists.
	app.DisableSliceFlagSeparator = true
	// Only Main exits the process.
	app.ExitErrHandler = func(*cli.Context, error) {}
	app.Action = group
	Each(app.Commands, func(c *cli.Command) {
		c.OnUsageError = misuse
		c.HideHelpCommand = true
		for _, option := range c.Flags {
			if f, ok := option.(*cli.BoolFlag); ok {
				f.DisableDefaultText = true
			}
		}
		if len(c.Subcommands) > 0 {
			c.Action = group
		} else if c.Action != nil {
			c.Action = addressed(explained(c.Action))
		}
	})
	Connects(app.Commands...)
	return Frame(app)
}

// Frame gives an app --version, and the commands version and completion. Prepare includes it.
func Frame(app *cli.App) *cli.App {
	app.Version = cmp.Or(app.Version, Version())
	Each(app.Commands, func(c *cli.Command) {
		if c.Action == nil {
			c.Action = group
		}
	})
	app.Commands = append(app.Commands, versionCommand(), completionCommand(app.Name))
	return app
}

// Dispatch runs a command line, or answers a shell's request for completions. Run includes it.
func Dispatch(ctx context.Context, app *cli.App, args []string) error {
	if last := len(args) - 1; last > 0 && args[last] == completionRequest {
		return complete(app, args[1:last])
	}
	args, warnings, err := normalize(app, withHelpOption(args))
	if err != nil {
		return failure.Misuse(err)
	}
	for _, warning := range warnings {
		Warn(app, warning)
	}
	return withLikelyOption(app.RunContext(ctx, args), app, args)
}

// PrintError prints an error of Dispatch with its remedy, for a program that has no error codes.
func PrintError(stderr io.Writer, name string, err error) {
	f := failure.Failure{Message: err.Error(), Action: failure.ReadOnlyRemedy(err)}
	if known, ok := errors.AsType[*failure.Failure](err); ok {
		f.Action = cmp.Or(known.Action, f.Action)
	}
	f.Print(systemd.Journal(stderr, systemd.Error), name)
}

// Warn prints a warning on standard error.
func Warn(app *cli.App, text string) {
	w := systemd.Journal(cmp.Or[io.Writer](app.ErrWriter, os.Stderr), systemd.Warning)
	_, _ = fmt.Fprintf(w, "%s: warning: %s\n", app.Name, text)
}

// withHelpOption turns the command "help WORDS" into "WORDS --help".
func withHelpOption(args []string) []string {
	if len(args) < 2 || args[1] != "help" {
		return args
	}
	return slices.Concat(args[:1], args[2:], []string{"--help"})
}

// Each calls f for all commands and their subcommands.
func Each(commands []*cli.Command, f func(*cli.Command)) {
	for _, c := range commands {
		f(c)
		Each(c.Subcommands, f)
	}
}

// Run runs a command line and returns the exit code. Results go to the app's Writer. Errors,
// warnings, questions and progress go to its ErrWriter. With --json an error is one line of JSON.
func Run(ctx context.Context, app *cli.App, args []string) int {
	app.Action = addressed(explained(app.Action))
	if args[len(args)-1] != completionRequest {
		args = optionsFirst(app, args)
	}
	err := Dispatch(ctx, app, args)
	if err == nil {
		return 0
	}
	f, w := failure.Of(err), systemd.Journal(app.ErrWriter, systemd.Error)
	f.Action = cmp.Or(failure.ReadOnlyRemedy(err), f.Action)
	switch {
	case f.Message == "": // the command has already printed everything
	case slices.Contains(args, "--json") || slices.Contains(args, "-json"):
		f.PrintJSON(w)
	default:
		f.Print(w, app.Name)
	}
	return f.Code.Exit()
}

func misuse(_ *cli.Context, err error, _ bool) error { return failure.Misuse(err) }

// group is the action of a command that only has subcommands. It prints the help.
func group(c *cli.Context) error {
	if c.Args().Present() {
		return UnknownCommand(c)
	}
	if c.Command.HelpName == c.App.HelpName {
		return cli.ShowAppHelp(c)
	}
	return cli.ShowSubcommandHelp(c)
}

// optionsFirst moves a command's options before its arguments. People write "verify FILE --json",
// but the parser accepts options only before the arguments.
func optionsFirst(app *cli.App, args []string) []string {
	commands, at := app.Commands, 1
	var command *cli.Command
	for at < len(args) {
		i := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.HasName(args[at]) })
		if i < 0 {
			break
		}
		command, commands = commands[i], commands[i].Subcommands
		at++
	}
	if command == nil || len(command.Subcommands) > 0 {
		return args
	}
	var options, others []string
	for rest := args[at:]; len(rest) > 0; rest = rest[1:] {
		name := strings.TrimLeft(rest[0], "-")
		switch {
		case rest[0] == "--":
			return slices.Concat(args[:at], options, others, rest)
		case name != rest[0] && (name == "help" || name == "h"): // the parser would take an argument for a topic
			return append(args[:at:at], rest[0])
		case name == rest[0] || name == "":
			others = append(others, rest[0])
		default:
			options = append(options, rest[0])
			if len(rest) > 1 && takesValue(command, name) {
				options, rest = append(options, rest[1]), rest[1:]
			}
		}
	}
	return slices.Concat(args[:at], options, others)
}

// takesValue reports whether the next argument is the option's value.
func takesValue(c *cli.Command, name string) bool {
	option, ok := optionOf(c, name).(cli.DocGenerationFlag)
	return ok && option.TakesValue()
}

// shared is --help or --version. The library gives all apps the same option and writes to it while
// it parses a command line. This one stays as it is, so apps can run side by side.
type shared struct{ *cli.BoolFlag }

func init() {
	cli.HelpFlag = shared{cli.HelpFlag.(*cli.BoolFlag)}
	cli.VersionFlag = shared{cli.VersionFlag.(*cli.BoolFlag)}
}

// Apply implements cli.Flag.
func (s shared) Apply(set *flag.FlagSet) error {
	own := *s.BoolFlag
	return own.Apply(set)
}
