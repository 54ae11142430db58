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

var swapClusters = strings.NewReplacer("dc-a", "dc-b", "dc-b", "dc-a", ":1238", ":1248", ":1248", ":1238")

// command returns the manual's command that contains a text. There B is the primary after the failover, so the
// clusters swap their names while A is. If the operator follows the report of failover, its commands come first.
func (d *drill) command(text string) string {
	d.Helper()
	adapt := func(s string) string { return s }
	if d.primary.ID == "dc-a" {
		adapt = swapClusters.Replace
	}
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
