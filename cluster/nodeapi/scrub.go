package nodeapi

import (
	"time"

	"github.com/zankv/zankv/cdc/base/redact"
	"github.com/zankv/zankv/cluster/meta"
)

// ScrubPath is the beginning of the routes that compare replicas. A leader posts its requests to
// ScrubPath/PARTITION/replica.
const ScrubPath = "/cluster/scrub"

// ScrubState sums up a partition's comparisons.
type ScrubState string

// The states of a partition.
const (
	ScrubNever   ScrubState = "never"   // no pass has begun
	ScrubRunning ScrubState = "running" // a pass is under way
	ScrubEqual   ScrubState = "equal"   // all voters were equal in the last pass
	// ScrubAlone means that the only replica's files were read, and nothing was compared.
	ScrubAlone ScrubState = "alone"
	// ScrubIncomplete means that a voter has missed a part of the last pass. The others were equal.
	ScrubIncomplete ScrubState = "incomplete"
	ScrubRepairing  ScrubState = "repairing" // an odd replica is about to be rebuilt, or is being rebuilt
	// ScrubUndecided means that replicas differ, and none is known to be right everywhere.
	ScrubUndecided ScrubState = "undecided"
)

// ScrubStatus is what a partition's leader knows about its comparisons.
type ScrubStatus struct {
	Partition string     `json:"partition"`
	State     ScrubState `json:"state"`
	// Compared is the end of the last pass in which every voter had answered for every part.
	Compared time.Time `json:"compared,omitzero"`
	Overdue  bool      `json:"overdue"`
	// Pass is the number of the last or running pass, Bytes the size of the rows that it has read
	// on each replica. Missing says why it is incomplete.
	Pass    uint64 `json:"pass"`
	Bytes   int64  `json:"bytes"`
	Missing string `json:"missing,omitempty"`

	Differences []ScrubDifference `json:"differences,omitempty"`
	// Rebuilt is the last difference for which a replica was rebuilt, with the time of the order.
	Rebuilt *ScrubDifference `json:"rebuilt,omitempty"`
}

// ScrubDifference describes a part in which replicas differ.
type ScrubDifference struct {
	// Odd is the node whose replica is wrong; 0 for a tie.
	Odd meta.NodeID `json:"node_id,omitempty"`
	// Groups are the nodes that have answered. Those of one group agree.
	Groups [][]meta.NodeID `json:"groups"`
	// Where names the first key that differs, if that was found.
	Where string    `json:"where,omitempty"`
	Time  time.Time `json:"time"`
	// Pass is the number of the pass that found it.
	Pass uint64 `json:"pass"`
}

// HideKeys removes the keys from a status.
func (st *ScrubStatus) HideKeys() {
	st.Missing = redact.Data(st.Missing)
	for i := range st.Differences {
		st.Differences[i].Where = ""
	}
	if st.Rebuilt != nil {
		st.Rebuilt.Where = ""
	}
}
