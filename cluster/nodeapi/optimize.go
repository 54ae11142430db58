package nodeapi

import (
	"errors"
	"time"
)

// The reasons for which a node refuses to optimise.
var (
	ErrOptimizeOff     = errors.New("optimising is switched off on this node: POST /kv/enable_optimize switches it on")
	ErrOptimizeRunning = errors.New("this node is already optimising: GET /kv/optimize shows the progress")
)

// OptimizeStatus is the state of a node's optimizer.
type OptimizeStatus struct {
	Enabled bool `json:"enabled"`
	Running bool `json:"running"` // a job is
	// DeletedRanges counts the deleted ranges of keys that aren't compacted yet.
	DeletedRanges int `json:"deleted_ranges"`
	// Job is the running or the last job. It is nil if the node has had none since its start.
	Job *OptimizeProgress `json:"job,omitempty"`
}

// OptimizeState is the state of a job.
type OptimizeState string

// The states of a job.
const (
	OptimizePlanned OptimizeState = "dryrun"
	OptimizeRunning OptimizeState = "running"
	OptimizeDone    OptimizeState = "done"
	OptimizeStopped OptimizeState = "stopped"
	OptimizeFailed  OptimizeState = "failed"
)

// OptimizeProgress says how far a job is.
type OptimizeProgress struct {
	Scope   string        `json:"scope"`
	State   OptimizeState `json:"state"`
	Message string        `json:"message,omitempty"` // why it stopped or failed
	// Partition is the one at which the job is, or at which it stopped.
	Partition      string `json:"partition,omitempty"`
	Partitions     int    `json:"partitions"`
	PartitionsDone int    `json:"partitions_done"`
	// Skipped names the partitions whose replicas left the node during the job.
	Skipped []string `json:"skipped,omitempty"`
	// Bytes estimates the size of the rows to compact. It is corrected at each partition.
	Bytes     uint64 `json:"bytes"`
	BytesDone uint64 `json:"bytes_done"`
	// DiskBefore and DiskAfter are the sizes of the stores that are done.
	DiskBefore uint64    `json:"disk_bytes_before"`
	DiskAfter  uint64    `json:"disk_bytes_after"`
	Started    time.Time `json:"started,omitzero"`
	Seconds    float64   `json:"seconds"`
}
