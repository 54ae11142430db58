package health

import (
	"fmt"
	"strings"
	"time"
)

// SlowCommand means that the evaluation of one write has held up a partition for seconds.
const SlowCommand Code = "slow-command"

// LongCommand is such a write. Key may be empty.
type LongCommand struct {
	Name, Key string
	Took      time.Duration
	Running   bool
}

func (c *LongCommand) conditions(partition string, node uint64) []Finding {
	if c.Name == "" {
		return nil
	}
	what := strings.ToUpper(c.Name)
	if c.Key != "" {
		what += fmt.Sprintf(" on the key %q", c.Key)
	}
	held := fmt.Sprintf(" has held up the writes to %s for %s", partition, c.Took.Round(time.Second))
	return []Finding{{Code: SlowCommand, Severity: Warning, Partition: partition, Node: node,
		Reason: strings.ToUpper(c.Name) + held, withData: what + held,
		Action: "SLOWLOG GET shows the command and its client. Let it handle fewer elements at a time"}}
}
