package health

import "time"

// ClientMemory is the finding that a node has refused clients for lack of memory.
const ClientMemory Code = "client-memory"

// refusalsLast is how long a refusal is reported. A refusal frees memory, so no check would see the shortage itself.
const refusalsLast = 5 * time.Minute

func clientMemory(p *Picture) []Finding {
	if p.ClientsRefused.IsZero() || p.Now.Sub(p.ClientsRefused) > refusalsLast {
		return nil
	}
	return []Finding{{Code: ClientMemory, Severity: Warning, Node: p.Node,
		Reason: p.node(p.Node) + " has refused commands or closed connections in the last 5 minutes, " +
			"because its memory for clients was used up",
		Action: "raise memory_bytes, or send smaller pipelines. The node's log names the closed connections, and " +
			"tot-mem in CLIENT LIST shows the large ones"}}
}
