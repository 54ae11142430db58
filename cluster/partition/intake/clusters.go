package intake

import (
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// maxClusterNames bounds the clusters to which a partition gives numbers. Numbers are never freed.
const maxClusterNames = 1024

// Clusters are the numbers that stand for clusters in a partition's versions, as the leader of one
// term knows them. A number given in this term stays with its cluster, even if the event that first
// needed it is dropped. So several events may assign it, until one of them is applied.
type Clusters struct {
	Self event.ClusterNumber // this cluster's
	// names has the assigned numbers, and those that the next event to need them assigns.
	names event.Names
}

// NumberClusters starts a term with the assigned numbers, and that of this cluster, self.
func NumberClusters(self string, assigned event.Names) *Clusters {
	c := &Clusters{names: slices.Clone(assigned)}
	c.Self = c.names.Number([]byte(self))
	return c
}

// AssignSelf makes the batch assign this cluster's number, unless an applied event has done so.
// known are the numbers in applied state.
func (c *Clusters) AssignSelf(b *Batch, known event.Names) { c.assign(b, known, c.Self) }

// assignAll makes the batch assign the numbers of all clusters whose assignment isn't applied yet.
func (c *Clusters) assignAll(b *Batch, known event.Names) {
	if len(known) == len(c.names) {
		return
	}
	for n := 1; n < len(c.names); n++ {
		c.assign(b, known, event.ClusterNumber(n))
	}
}

func (c *Clusters) assign(b *Batch, known event.Names, n event.ClusterNumber) {
	if int(n) < len(known) && known[n] != "" {
		return
	}
	name := event.ClusterName{Number: n, ID: c.names[n]}
	if !slices.Contains(b.Event.Clusters, name) {
		b.Event.Clusters = append(b.Event.Clusters, name)
	}
}

// admit returns an error if the clusters in a range would exceed the limit.
func (c *Clusters) admit(names event.Names) error {
	if len(c.names)+len(names) <= maxClusterNames {
		return nil
	}
	unknown := 0
	for _, id := range names {
		if id != "" && !slices.Contains(c.names, id) {
			unknown++
		}
	}
	if len(c.names)+unknown > maxClusterNames {
		return fmt.Errorf("it brings versions of %d clusters that aren't known here, and %d are: at most %d can be", unknown, len(c.names)-1, maxClusterNames-1)
	}
	return nil
}
