package drills

import (
	"os"
	"slices"
	"strings"
)

// runbook has the commands of a text: its indented lines that begin with a tool's name.
type runbook struct {
	commands []string
	used     map[string]bool
}

func (d *drill) readRunbook(path string) *runbook {
	r := &runbook{used: map[string]bool{}}
	for line := range strings.Lines(string(sure(os.ReadFile(path))(d))) {
		command := strings.TrimSpace(line)
		tool, _, _ := strings.Cut(command, " ")
		if strings.HasPrefix(line, "    ") && (tools[tool] != nil || tool == "curl") {
			r.commands = append(r.commands, command)
		}
	}
	return r
}

// find returns the shortest command that contains a text, or "".
func (r *runbook) find(text string) (found string) {
	for _, command := range r.commands {
		if strings.Contains(command, text) && (found == "" || len(command) < len(found)) {
			found = command
		}
	}
	r.used[found] = true
	return found
}

func (r *runbook) unused() []string {
	return slices.DeleteFunc(slices.Clone(r.commands), func(command string) bool { return r.used[command] })
}

// recast returns a function that puts two clusters in the place of the manual's A and B.
func recast(a, b *cluster) func(string) string {
	return strings.NewReplacer(
		"dc-a", a.ID, "127.0.0.1:12380", a.HTTP, "127.0.0.1:12382", a.GRPC,
		"dc-b", b.ID, "127.0.0.1:12480", b.HTTP, "127.0.0.1:12482", b.GRPC,
	).Replace
}

// command returns the manual's command that contains a text, with the standby as A and the primary as B. If the
// operator follows the report of failover, its commands come first.
func (d *drill) command(text string) string {
	d.Helper()
	adapt := recast(d.standby, d.primary)
	if d.report != nil && d.report.find(adapt(text)) != "" {
		return d.report.find(adapt(text))
	}
	found := d.manual.find(text)
	if found == "" {
		d.Fatalf("the runbook has no command with %q", text)
	}
	return adapt(found)
}

// option returns the word that follows another one in a command.
func option(command, word string) string {
	words := strings.Fields(command)
	return words[slices.Index(words, word)+1]
}
