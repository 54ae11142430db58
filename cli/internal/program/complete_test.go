package program

import (
	"strings"
	"testing"
)

// The commands of app fail, so exit code 0 shows that none has run.
func TestCompletionRequests(t *testing.T) {
	for line, want := range map[string]string{
		"x":                     "find feed version completion",
		"x feed":                "show",
		"x --":                  "--help --version",
		"x feed show --f":       "--from",
		"x find a -fr":          "--from",
		"x find --json --h":     "--help",
		"x find -- a":           "",
		"x find --from --j":     "",
		"x find --from=a --j":   "--json",
		"x find --from -1 --js": "--json",
		"x completion":          "bash zsh",
	} {
		a, stdout, stderr := app()
		code := Run(t.Context(), a, append(strings.Fields(line), completionRequest))
		if got := strings.Join(strings.Fields(stdout.String()), " "); code != 0 || got != want {
			t.Errorf("%s: got %q, want %q; exit %d %s", line, got, want, code, stderr)
		}
	}
}
