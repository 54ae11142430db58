// Package remedy adds a cluster's address to the commands in a text for operators.
//
// The part that finds a problem doesn't know by which address an operator reaches the cluster. So it writes a
// command without one, and the tool that prints the text completes it. Without an address, a pasted command would
// go to the cluster on the operator's machine.
//
// A command for another cluster either has its address already, or is followed by "in" and that cluster.
package remedy

import (
	"regexp"
	"strings"

	"github.com/zankv/zankv/cdc/base/shell"
)

// Cluster says how to reach a cluster. Nodes and Drivers are lists with commas. Any field may be empty.
type Cluster struct {
	Nodes   string // gRPC addresses
	Drivers string // HTTP addresses
}

var (
	// command matches the name of a command that talks to one cluster, and its changefeed if that comes next.
	command = regexp.MustCompile(`\b(?:` +
		`zankv-cdc (?:(?:changefeed|checkpoint|consumers) [a-z][a-z-]*|doctor|history|tail|import|sync)|` +
		`zankv-repair (?:conflicts [a-z]+|status|close|restored|fullsync|undo|loss|export)|` +
		`placedriver ctl (?:health|optimize|tls|[a-z]+ [a-z][a-z-]*))\b(?: -c [\w.-]*[\w-])?`)
	// end matches what can't belong to a command's options.
	end = regexp.MustCompile("[;.:] |[)\"\n]|, (?:and|or|then) |zankv-(?:cdc|repair) |placedriver ctl ")
	// addressed matches the options of a command that needs no further address.
	addressed = regexp.MustCompile(`--(?:nodes|driver|clusters?|help)\b`)
	// elsewhere matches the rest of a command that the text assigns to a cluster, and that cluster.
	elsewhere = regexp.MustCompile("^(?:[^`]*`)? in ([^ ,]+)")
)

// Complete gives the cluster's address to each command in a text that names no cluster.
func (c Cluster) Complete(text string) string { return c.CompleteIn("", text) }

// CompleteIn gives the cluster's address to each command in a text that is followed by "in" and the id.
func (c Cluster) CompleteIn(id, text string) string {
	var b strings.Builder
	for {
		at := command.FindStringIndex(text)
		if at == nil {
			return b.String() + text
		}
		words, rest := text[at[0]:at[1]], text[at[1]:]
		b.WriteString(text[:at[1]])
		text = rest
		if at := end.FindStringIndex(rest); at != nil {
			rest = rest[:at[0]]
		}
		meant := ""
		if found := elsewhere.FindStringSubmatch(rest); found != nil {
			meant = found[1]
		}
		if option, address := c.option(words, rest); meant == id && address != "" && !addressed.MatchString(rest) {
			b.WriteString(" " + option + " " + shell.Word(address))
		}
	}
}

// option returns the option by which a command names the cluster. address is "" if it should get none.
func (c Cluster) option(words, rest string) (option, address string) {
	switch {
	case words == "zankv-cdc sync" && strings.HasPrefix(rest, " --target ") && !strings.Contains(rest, "--source"):
		return "--source", c.Nodes
	case words == "zankv-cdc sync", words == "zankv-cdc import" && !strings.HasPrefix(rest, " --"):
		return "", "" // the text speaks of a process
	case words == "zankv-repair status": // its commas separate clusters
		first, _, _ := strings.Cut(c.Nodes, ",")
		return "--clusters", first
	case words == "placedriver ctl tls", strings.HasPrefix(words, "placedriver") && c.Drivers != "":
		return "--driver", c.Drivers // the --nodes of tls selects ports
	}
	return "--nodes", c.Nodes
}
