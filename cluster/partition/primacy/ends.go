package primacy

import (
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Ends are the last events of a closed namespace and its databases. No client's write comes after them.
type Ends struct {
	Cluster    string `json:"cluster"`
	Hash       string `json:"partition_hash"`
	Partitions uint32 `json:"partitions"`
	// Logs leaves out the partitions without an event.
	Logs []End `json:"logs,omitempty"`
}

// End is the last event of one partition.
type End struct {
	Namespace string         `json:"namespace"`
	Partition uint32         `json:"partition"`
	History   event.History  `json:"history"`
	Position  event.Position `json:"position"`
}

// Sharing returns the ends of the partitions that can share keys with one partition of another cluster.
func (e Ends) Sharing(cut store.Partitioning, number uint32) Ends {
	all, source := e.Logs, store.Partitioning{Hash: e.Hash, Partitions: e.Partitions}
	e.Logs = nil
	for _, end := range all {
		if source.Shares(end.Partition, cut, number) {
			e.Logs = append(e.Logs, end)
		}
	}
	return e
}

// Lag is how much a cluster lacks of some Ends.
type Lag struct {
	Entries uint64 `json:"entries,omitempty"`
	// Missing describes some of the checkpoints that are behind. It is empty if nothing is lacking.
	Missing []string `json:"missing,omitempty"`
}

// mostMissing bounds Lag.Missing.
const mostMissing = 4

// Add adds the lag of other partitions.
func (l *Lag) Add(more Lag) {
	l.Entries += more.Entries
	l.Missing = append(l.Missing, more.Missing[:min(len(more.Missing), mostMissing-len(l.Missing))]...)
}

// Covered reports whether nothing is lacking.
func (l Lag) Covered() bool { return len(l.Missing) == 0 }

// Lag compares an end with a checkpoint for its partition. from is nil if there is none.
func (e End) Lag(from *store.Sender) Lag {
	var why string
	switch {
	case from == nil:
		from, why = new(store.Sender), "no checkpoint"
	case from.History.Differs(e.History):
		from, why = new(store.Sender), "the checkpoint belongs to an earlier log"
	case from.Sync != nil:
		why = "a full sync is under way"
	case Behind(from.Reached, e.Position):
		why = fmt.Sprintf("at %s, not %s", from.Reached, e.Position)
	default:
		return Lag{}
	}
	return Lag{
		Entries: max(e.Position.Index-min(e.Position.Index, from.Reached.Position.Index), 1),
		Missing: []string{fmt.Sprintf("%s-%d: %s", e.Namespace, e.Partition, why)},
	}
}

// Behind reports whether a checkpoint lacks anything up to the event at end.
func Behind(at store.MutationPosition, end event.Position) bool {
	return !end.IsZero() && at.Compare(store.MutationPosition{Position: end, Done: store.AllDone}) < 0
}
