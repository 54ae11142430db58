package primacy

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
)

// State is a cluster's part in a namespace.
type State string

// The states of a Record.
const (
	Primary State = "primary"
	Shared  State = "shared"  // opened by hand, so other clusters may be open too
	Leaving State = "leaving" // closed by a planned switch that can still be aborted
	Standby State = "standby"
)

// Open reports whether clients can write in this state.
func (s State) Open() bool { return s == Primary || s == Shared }

// Rank orders the openings of a namespace across its clusters.
type Rank struct {
	Generation int64  `json:"generation,omitempty"`
	Cluster    string `json:"cluster,omitempty"`
	// Sole says that clusters of a lower rank have to close.
	Sole bool `json:"sole,omitempty"`
}

// Above reports whether r is the later opening. Cluster ids break ties, and generation 0 is above nothing.
func (r Rank) Above(other Rank) bool {
	order := cmp.Or(cmp.Compare(r.Generation, other.Generation), cmp.Compare(r.Cluster, other.Cluster))
	return r.Generation > 0 && order > 0
}

// Name returns the cluster's id for a message. A caller of release 1.1.0 gives none.
func (r Rank) Name() string { return cmp.Or(r.Cluster, "another cluster") }

// Record is the role of a namespace in one cluster. The store has its JSON, behind event.SwitchFormat.
type Record struct {
	// Revision grows with each change, and is 0 before the first. Ordered is the revision of the last change
	// that the partitions have to follow.
	Revision uint64 `json:"revision,omitempty"`
	Ordered  uint64 `json:"ordered,omitempty"`
	State    State  `json:"state,omitempty"`
	// Generation and Sole are those of the last opening.
	Generation int64 `json:"generation,omitempty"`
	Sole       bool  `json:"sole,omitempty"`
	// Heard is the highest opening of another cluster for which this one has closed.
	Heard Rank `json:"heard,omitzero"`
	// Switch is the last planned switch away from this cluster, until nothing of it is left to do.
	Switch *Switch `json:"switch,omitempty"`
}

// Switch is a planned switch, as the old primary records it. It is under way while the record is Leaving.
// Afterwards it was committed if it has a Grant, and otherwise aborted.
type Switch struct {
	// ID is the same for all namespaces that one command switches.
	ID string `json:"id"`
	// To is the new primary as it was at the beginning, and Nodes are its gRPC addresses.
	To    Peer     `json:"to"`
	Nodes []string `json:"nodes,omitempty"`
	// Was is the state that an abort restores. Sole is that of the grant.
	Was  State `json:"was,omitempty"`
	Sole bool  `json:"sole,omitempty"`
	// Feeds are the changefeeds that move.
	Feeds []Feed `json:"changefeeds,omitempty"`
	Grant *Grant `json:"grant,omitempty"`
}

// Feed is a changefeed that moves with a switch.
type Feed struct {
	ID string `json:"id"`
	// Paused says that it was paused before the switch. Drained says that its stream ends exactly with the
	// old primary's last change.
	Paused  bool `json:"paused,omitempty"`
	Drained bool `json:"drained,omitempty"`
}

// Grant lets one cluster open once it has the old primary's last events.
type Grant struct {
	To Rank `json:"to"`
	// History is that of the new primary's partition 0, so that a rebuilt cluster can't use the grant.
	History event.History `json:"history"`
	Ends    Ends          `json:"ends"`
}

// Peer is what a caller has read of another cluster.
type Peer struct {
	Rank
	History event.History `json:"history,omitzero"`
	State   State         `json:"state,omitempty"` // "" if the cluster didn't answer
	// Open says that clients may be able to write to some partition.
	Open  bool `json:"open,omitempty"`
	Heard Rank `json:"heard,omitzero"`
}

// Current returns the record as it holds, given the role of the partition that stores it. That role also
// changes without a call: by the node's configuration, and before the first record.
func (r Record) Current(own Partition) Record {
	if r.Revision == 0 {
		r.State, r.Generation, r.Sole = Primary, own.Generation, own.Sole
		if own.Switched && !own.Sole {
			r.State = Shared
		}
	}
	if own.Closed && r.State.Open() {
		r.State, r.Ordered = Standby, 0 // no order may undo start_closed
	}
	return r
}

// Order returns what the partitions have to follow. Its Revision is 0 if there is nothing.
func (r Record) Order() Order {
	return Order{
		Revision: r.Ordered, Closed: !r.State.Open(), Leaving: r.State == Leaving,
		Generation: r.Generation, Sole: r.Sole, Heard: r.Heard.Generation,
	}
}

// Encode returns the stored form. Equal records have equal bytes.
func (r Record) Encode() []byte {
	text, _ := json.Marshal(r) // strings and numbers always encode
	return text
}

// DecodeRecord reads the stored form. No bytes are the zero Record.
func DecodeRecord(row []byte) (r Record, err error) {
	if len(row) > 0 {
		if err = json.Unmarshal(row, &r); err != nil {
			err = fmt.Errorf("the record of the namespace's role: %w", err)
		}
	}
	return r, err
}
