package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// ManyClients means that a node or a namespace is near its limit of connections.
	ManyClients Code = "many-clients"
	// ClientsRefused means that a node has refused a namespace's connections or commands at a limit.
	ClientsRefused Code = "clients-refused"
)

// Tenant describes a namespace's clients at a node.
type Tenant struct {
	// Namespace is "" for connections that have named none. MaxClients is its own limit, or 0.
	Namespace           string
	Clients, MaxClients int
	// Refused has the time of each limit's last refusal, by its name in the manual.
	Refused map[string]time.Time
}

const (
	// manyPercent is the share of a limit from which connections are many.
	manyPercent = 80
	// refusedFor is how long a refusal is reported.
	refusedFor = time.Minute
)

// reportedElsewhere are the limits with findings of their own.
var reportedElsewhere = []string{"client_memory", "disk_hung", "disk_space"}

func (t *Tenant) String() string {
	if t.Namespace == "" {
		return "the shared port"
	}
	return "namespace " + t.Namespace
}

func clients(p *Picture) (all []Finding) {
	total, most := 0, 0
	for _, t := range p.Tenants {
		total, most = total+t.Clients, max(most, t.Clients)
	}
	for _, t := range p.Tenants {
		many := Finding{Code: ManyClients, Severity: Warning, Partition: t.Namespace, Node: p.Node,
			Action: "look for a leak with CLIENT LIST on the shared port, and end it with CLIENT KILL. Otherwise "}
		switch {
		case t.MaxClients > 0 && 100*t.Clients >= manyPercent*t.MaxClients:
			many.Reason = fmt.Sprintf("%s has %d of its %d connections to %s", &t, t.Clients, t.MaxClients, p.node(p.Node))
			many.Action += fmt.Sprintf("raise the limit: placedriver ctl namespace set %s --max-clients %d",
				t.Namespace, 2*t.MaxClients)
			all = append(all, many)
		case t.Clients == most && most > 0 && 100*total >= manyPercent*p.MaxClients:
			many.Reason = fmt.Sprintf("%s has %d of its %d connections, and %d belong to %s", p.node(p.Node), total,
				p.MaxClients, t.Clients, &t)
			many.Action += "raise max_clients, or add nodes"
			all = append(all, many)
		}
		all = append(all, t.refusals(p)...)
	}
	return all
}

func (t *Tenant) refusals(p *Picture) []Finding {
	limits := slices.DeleteFunc(slices.Sorted(maps.Keys(t.Refused)), func(limit string) bool {
		return p.Now.Sub(t.Refused[limit]) > refusedFor || slices.Contains(reportedElsewhere, limit)
	})
	if len(limits) == 0 {
		return nil
	}
	return []Finding{{Code: ClientsRefused, Severity: Warning, Partition: t.Namespace, Node: p.Node,
		Fails: slices.ContainsFunc(limits, func(limit string) bool { return strings.HasSuffix(limit, "_clients") }),
		Reason: fmt.Sprintf("in the last minute, %s has refused clients of %s at the limit %s", p.node(p.Node), t,
			strings.Join(limits, " and ")),
		Action: `"When a node refuses clients" in the manual's limits.md has the remedy for each limit`}}
}
