package app

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/placedriver"
)

// obstacles tells the operator why partitions make no progress, once for each reason.
type obstacles struct {
	concern func(*placedriver.PartitionHealth) bool
	told    map[string]bool
	growing string // the namespace whose growth concerns the operator
}

// obstaclesOn returns the obstacles of the partitions that have a replica on a node.
func obstaclesOn(node string) *obstacles {
	there := func(r placedriver.ReplicaHealth) bool { return fmt.Sprint(r.Node) == node }
	concern := func(p *placedriver.PartitionHealth) bool { return slices.ContainsFunc(p.Replicas, there) }
	return &obstacles{concern: concern, told: map[string]bool{}}
}

// obstaclesIn returns the obstacles of a namespace's partitions.
func obstaclesIn(namespace string) *obstacles {
	concern := func(p *placedriver.PartitionHealth) bool { return strings.HasPrefix(p.Name, namespace+"-") }
	return &obstacles{concern: concern, told: map[string]bool{}, growing: namespace}
}

// tell says a line for each reason that it hasn't said before.
func (o *obstacles) tell(say func(string), h *placedriver.Health) {
	for _, ns := range h.Namespaces {
		for i := 0; ns.Name == o.growing && ns.Growth != nil && i < len(ns.Growth.Obstacles); i++ {
			if why := ns.Growth.Obstacles[i]; !o.told[why.Reason] {
				o.told[why.Reason] = true
				say("the growth waits: " + withRemedy(why))
			}
		}
	}
	var reasons []string
	partitions := map[string][]string{}
	for _, p := range h.Partitions {
		if p.Blocked == "" || o.told[p.Blocked] || !o.concern(&p) {
			continue
		}
		if partitions[p.Blocked] = append(partitions[p.Blocked], p.Name); len(partitions[p.Blocked]) == 1 {
			reasons = append(reasons, p.Blocked)
		}
	}
	for _, why := range reasons {
		names := partitions[why]
		if len(names) > 1 {
			names[0] += " and " + term.Count(len(names)-1, "other partition")
		}
		o.told[why] = true
		say("blocked: " + names[0] + ": " + term.Plain(why))
	}
}
