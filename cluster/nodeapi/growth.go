package nodeapi

import "github.com/zankv/zankv/cdc/event"

// The steps of POST /growth/NAMESPACE/STEP?attempt=N, in the order in which the placement driver asks for them.
const (
	// GrowthFlush writes the copies to disk, so that little is left to write while clients wait. It returns
	// when the changefeeds have shown that they keep up.
	GrowthFlush = "flush"
	// GrowthHold returns when the node's clients wait.
	GrowthHold = "hold"
	// GrowthSeal returns Sealed.
	GrowthSeal = "seal"
)

// Growth answers GET /growth/NAMESPACE?partitions=N: what a node knows about a growth of a namespace and its databases.
// With check=true it also tries the changefeeds' sinks.
type Growth struct {
	Copies []Copy `json:"copies"`
	// Room is the free space that the node may use, in bytes.
	Room uint64 `json:"room_bytes"`
	// Holder names a consumer whose log makes Room smaller, or is "".
	Holder    string     `json:"holder,omitempty"`
	Obstacles []Obstacle `json:"obstacles,omitempty"`
	Readers   []Reader   `json:"readers,omitempty"`
	// Spanning are the commands that the node's clients have used since its start, and that would span partitions.
	Spanning []string `json:"spanning,omitempty"`
	// WatchedSeconds is the time that Spanning covers. Release 1.2.0 names none. Unseen says which commands it lacks.
	WatchedSeconds int64    `json:"watched_seconds,omitempty"`
	Unseen         []string `json:"unseen,omitempty"`
}

// Copy describes a replica, and its copies for the new partitions.
type Copy struct {
	Partition string `json:"partition"`
	Bytes     uint64 `json:"bytes"` // of the replica
	// Progress goes from 0 to 1.
	Progress float64 `json:"progress"`
	Complete bool    `json:"complete"`
}

// Obstacle is something that keeps a namespace from growing.
type Obstacle struct {
	Reason string `json:"reason"`
	Remedy string `json:"remedy"`
	// FullSync says that it is none if the order allows a full sync.
	FullSync bool `json:"full_sync,omitempty"`
}

// Reader is a changefeed, a link or another holder of positions, and what it will see of a growth.
type Reader struct {
	Name string `json:"name"`
	Sees string `json:"sees"`
	// Dropped says that it loses its position.
	Dropped bool `json:"dropped,omitempty"`
}

// Sealed says that a node's replicas are sealed, their copies durable, and their last events in all changefeeds' sinks.
type Sealed struct {
	// Leads says for each replica, by its partition's name, whether it leads.
	Leads map[string]bool `json:"leads"`
	// Ends has the end of each replica's log, by its partition's name. Release 1.2.0 names none.
	Ends map[string]event.End `json:"ends,omitempty"`
	// Highest has the highest term and the highest index of the replicas.
	Highest event.Position `json:"highest"`
	// Created is the time at which the newest changefeed was created, in ns since 1970.
	Created int64 `json:"created,string"`
}
