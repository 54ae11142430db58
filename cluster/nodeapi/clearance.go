package nodeapi

import "github.com/zankv/zankv/cluster/meta"

// ClearanceRequest is the body of POST /cluster/scrub/{partition}/removal, by which the placement driver asks a
// partition's leader whether a replica may be removed.
type ClearanceRequest struct {
	Node meta.NodeID `json:"node_id"`
	// Pass is that of the previous answer; 0 in the first request.
	Pass uint64 `json:"pass"`
}

// Clearance is the answer to a ClearanceRequest.
type Clearance struct {
	// Cleared means that the replica was compared with the others since the first request, and none differed.
	Cleared bool `json:"cleared"`
	// Pass is the number of the comparison that began for this removal, or 0. Bytes is how much it has read.
	Pass  uint64 `json:"pass"`
	Bytes int64  `json:"bytes"`
	// Obstacle says why waiting may not be enough, or is empty.
	Obstacle string `json:"obstacle,omitempty"`
}
