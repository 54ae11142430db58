package program

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
)

// completionRequest ends a command line for which a shell wants suggestions.
const completionRequest = "--generate-bash-completion"

// scripts are the completion scripts, with PROGRAM for the program's name. They send the words up to
// the cursor. Without suggestions the shell completes file names.
var scripts = map[string]string{
	"bash": `# Completion of PROGRAM's commands and options, for bash.
_PROGRAM_complete() {
  local program=${COMP_WORDS[0]/#\~/$HOME} word=${COMP_WORDS[COMP_CWORD]} sent='' found
  if [[ $word == -* ]]; then sent=$word; fi
  found=$("$program" "${COMP_WORDS[@]:1:COMP_CWORD-1}" "$sent" ` + completionRequest + ` 2> /dev/null)
  mapfile -t COMPREPLY < <(compgen -W "$found" -- "$word")
}
complete -o default -F _PROGRAM_complete PROGRAM
`,
	"zsh": `#compdef PROGRAM
# Completion of PROGRAM's commands and options, for zsh.
_PROGRAM() {
  local program=${words[1]/#\~/$HOME} sent=''
  local -a found
  if [[ $PREFIX == -* ]]; then sent=$PREFIX; fi
  found=(${(f)"$("$program" "${(@)words[2,CURRENT-1]}" "$sent" ` + completionRequest + ` 2> /dev/null)"})
  compadd -a found || _files
}
# zsh loads a file in $fpath as the body of the function.
if [[ $funcstack[1] == _PROGRAM ]]; then _PROGRAM "$@"; otherwise compdef _PROGRAM PROGRAM; fi
`,
}

func completionCommand(program string) *cli.Command {
	return &cli.Command{
		Name: "completion", ArgsUsage: "bash|zsh", Usage: "print a script for shell completion",
		Description:     "Example:\n   source <(" + program + " completion bash)",
		HideHelpCommand: true, OnUsageError: misuse,
		Action: func(c *cli.Context) error {
			script := scripts[c.Args().First()]
			if script == "" || c.NArg() != 1 {
				return failure.Misuse(errors.New("completion: want one argument, bash or zsh"))
			}
			_, err := io.WriteString(c.App.Writer, strings.ReplaceAll(script, "PROGRAM", program))
			return err
		},
	}
}

// suggestions returns what may follow the words: options if the last word begins with a dash, and
// else subcommands. The library's own answer isn't safe: it runs a command line that contains "--",
// as when somebody presses Tab after two dashes.
func suggestions(app *cli.App, words []string) (found []string) {
	app.Setup()
	at := &cli.Command{Subcommands: app.Commands, Flags: app.Flags}
	typed, value := "", false
	if last := len(words) - 1; last >= 0 && strings.HasPrefix(words[last], "-") {
		words, typed = words[:last], words[last]
	}
	for _, word := range slices.DeleteFunc(slices.Clone(words), func(w string) bool { return w == "" }) {
		if sub := at.Command(word); sub != nil && !value {
			at = sub
		}
		value = !value && strings.HasPrefix(word, "-") && takesValue(at, strings.TrimLeft(word, "-"))
	}
	switch {
	case value:
	case typed != "":
		for _, option := range append(at.VisibleFlags(), cli.HelpFlag) {
			name := "--" + option.Names()[0]
			if strings.HasPrefix(name, "--"+strings.TrimLeft(typed, "-")) && !slices.Contains(found, name) {
				found = append(found, name)
			}
		}
	case at.Name == "completion":
		found = []string{"bash", "zsh"}
	default:
		for _, sub := range at.VisibleCommands() {
			found = append(found, sub.Name)
		}
	}
	return found
}

// complete prints the suggestions, one a line.
func complete(app *cli.App, words []string) error {
	for _, s := range suggestions(app, words) {
		if _, err := fmt.Fprintln(app.Writer, s); err != nil {
			return err
		}
	}
	return nil
}
