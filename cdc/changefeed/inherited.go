package changefeed

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// Inherited describes the end of a stream of Changes that a changefeed takes over. The zero Inherited means that the
// sink has no line of the partition.
type Inherited struct {
	// Cluster wrote the last line, in its Turn, for its Partition.
	Cluster   string `json:"cluster"`
	Turn      uint64 `json:"turn,omitempty"`
	Partition uint32 `json:"partition"`
	// The stream has that cluster's events up to After, and Begun changes of the event at Next.
	After   event.Position `json:"after"`
	History event.History  `json:"history,omitempty"`
	Next    event.Position `json:"next,omitzero"`
	Begun   uint32         `json:"begun,omitempty"`
	// Time is that of the last line, in ns since 1970.
	Time int64 `json:"time"`
	// Broken says that the stream ends within a snapshot, or with a line that can't be read.
	Broken bool `json:"broken,omitempty"`
}

// Has reports whether a mutation came from the earlier writer's cluster, and the stream has it from there. i may
// be nil.
func (i *Inherited) Has(m *event.Mutation, names event.Names) bool {
	o := m.Origin
	switch {
	case i == nil || o == nil || names.ID(o.Cluster) != i.Cluster:
		return false
	case o.Partition == i.Partition && o.Position == i.Next:
		return m.Version.Time < i.Time+int64(i.Begun) // the version of change n is the event's time plus n
	}
	// The partitions from before a growth have lower positions. The time tells a rebuilt cluster's positions apart.
	return o.Position.Compare(i.After) <= 0 && m.Version.Time < i.Time+int64(time.Second)
}

// FilteringWriter is a Writer that leaves some changes out.
type FilteringWriter interface {
	// Passes reports whether it would write a mutation.
	Passes(m *event.Mutation, names event.Names) bool
}
