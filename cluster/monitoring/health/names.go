package health

import (
	"fmt"
	"strings"
)

// NamesUnresolved means that a process can't look up the host names of running nodes or drivers.
const NamesUnresolved Code = "names-unresolved"

// unresolved returns the condition of a process that can't look up some names. node is 0 for a placement driver.
func unresolved(names []string, node uint64, process string) []Finding {
	if len(names) == 0 {
		return nil
	}
	const shown = 3
	list := strings.Join(names[:min(len(names), shown)], ", ")
	if len(names) > shown {
		list += fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return []Finding{{Code: NamesUnresolved, Severity: Warning, Fails: true, Node: node, patience: patienceElection,
		Reason: fmt.Sprintf("%s can't resolve %s, and uses the last addresses that it knows", process, list),
		Action: "repair DNS. Until then, restart or move no node: it couldn't reach the others"}}
}
