package health

import (
	"fmt"
	"strings"
	"time"
)

// SlowCommand means that the evaluation of one write has held up a partition for seconds.
const SlowCommand Code = "slow-command"

// LongCommand is such a write. Key and Script may be empty.
type LongCommand struct {
	Name, Key string
	Script    string
	Took      time.Duration
	Running   bool
}

func (c *LongCommand) conditions(partition string, node uint64) []Finding {
	if c.Name == "" {
		return nil
	}
	name, action := strings.ToUpper(c.Name), "Let it handle fewer elements at a time"
	what := name
	if c.Script != "" {
		what += fmt.Sprintf(" of the script %q", c.Script)
		action = "End a running call with SCRIPT KILL, and a client's waiting ones with CLIENT KILL"
	}
	if c.Key != "" {
		what += fmt.Sprintf(" on the key %q", c.Key)
	}
	held := fmt.Sprintf(" has held up the writes to %s for %s", partition, c.Took.Round(time.Second))
	return []Finding{{Code: SlowCommand, Severity: Warning, Partition: partition, Node: node,
		Reason: name + held, withData: what + held,
		Action: "SLOWLOG GET shows the command and its client. " + action}}
}
