package health

import (
	"fmt"
	"strings"
	"time"
)

// CommandPanic means that a node has recovered from a bug in a client's command. It is never serious: any client
// could then fail the checks of a rolling upgrade, which may be the remedy.
const CommandPanic Code = "command-panic"

// panicsLast is how long a panic is reported.
const panicsLast = time.Hour

// Panic is the last panic of a command. Anybody may read the command's name, so it has no arguments.
type Panic struct {
	Command string
	At      time.Time
}

func commandPanics(p *Picture) []Finding {
	var names []string
	for _, one := range p.Panics {
		if p.Now.Sub(one.At) <= panicsLast {
			names = append(names, strings.ToUpper(one.Command))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []Finding{{Code: CommandPanic, Severity: Warning, Node: p.Node,
		Reason: fmt.Sprintf("in the last hour, %s has hit a bug in %s; only the command's client got an error",
			p.node(p.Node), strings.Join(names, ", ")),
		Action: `report the bug with the stack that follows "recovered from a panic" in the node's log. ` +
			"The node needs no restart"}}
}
