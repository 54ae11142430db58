package transport

import (
	"errors"
	"fmt"
	"syscall"
)

// The classes of errors. ErrCorrupt is corrupt, and the connection is dropped. ErrClosed and
// network errors are unavailable: retry with backoff. The class of a RemoteError depends on its
// Status.
var (
	// ErrClosed is returned by calls on a transport that was closed.
	ErrClosed = errors.New("transport: closed")
	// ErrCorrupt is wrapped by every error about bytes that violate the format.
	ErrCorrupt = errors.New("transport: corrupt")
	// ErrUnknownNode is returned when Options.Resolve doesn't know the node.
	ErrUnknownNode = errors.New("transport: unknown node")
)

func corruptf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

// versionError reports a format version that this node doesn't support.
type versionError struct {
	what string
	got  uint16
}

func (e *versionError) Error() string {
	return fmt.Sprintf("transport: %s has format version %d, this node speaks version %d: upgrade the older node",
		e.what, e.got, formatVersion)
}

// Status is the other node's answer. The numbers are part of the wire format.
type Status uint16

const (
	// StatusOK: continue, or done.
	StatusOK Status = 1
	// StatusVersion: the node doesn't support the format version of the hello.
	StatusVersion Status = 2
	// StatusCluster: the node belongs to another cluster.
	StatusCluster Status = 3
	// StatusNode: the connection reached a different node than it meant, or the dialling node
	// claims the id of the dialled one.
	StatusNode Status = 4
	// StatusOutrun: the same process already has a newer connection.
	StatusOutrun Status = 5
	// StatusBusy: too many connections or snapshots at once; try later.
	StatusBusy Status = 6
	// StatusCorrupt: the received bytes violate the format or fail their checksum.
	StatusCorrupt Status = 7
	// StatusRefused: the node doesn't want this snapshot or line.
	StatusRefused Status = 8
	// StatusDiskFull: the disk has no room for the snapshot.
	StatusDiskFull Status = 9
	// StatusFailed: any other failure, described by the reason.
	StatusFailed Status = 10
)

var statusNames = map[Status]string{
	StatusOK: "ok", StatusVersion: "unknown format version", StatusCluster: "wrong cluster", StatusNode: "wrong node",
	StatusOutrun: "outrun by a newer connection", StatusBusy: "busy", StatusCorrupt: "corrupt",
	StatusRefused: "not wanted", StatusDiskFull: "disk full", StatusFailed: "failed",
}

func (s Status) String() string {
	if name, ok := statusNames[s]; ok {
		return name
	}
	return fmt.Sprintf("status %d", uint16(s))
}

// mismatch reports whether retrying is useless until DNS, the configuration or the software changes.
func (s Status) mismatch() bool {
	return s == StatusVersion || s == StatusCluster || s == StatusNode
}

// RemoteError is a refusal or a failure that the other node reported.
type RemoteError struct {
	Node   NodeID
	Status Status
	Reason string
}

func (e *RemoteError) Error() string {
	return fmt.Sprintf("transport: node %d: %s: %s", e.Node, e.Status, e.Reason)
}

// refusal is an error that is reported to the other node with this status.
type refusal struct {
	status Status
	err    error
}

func (e *refusal) Error() string { return e.err.Error() }
func (e *refusal) Unwrap() error { return e.err }

func refusef(status Status, format string, args ...any) error {
	return &refusal{status: status, err: fmt.Errorf(format, args...)}
}

// statusOf returns the status with which err is reported to the other node.
func statusOf(err error) Status {
	var r *refusal
	var v *versionError
	switch {
	case err == nil:
		return StatusOK
	case errors.As(err, &r):
		return r.status
	case errors.As(err, &v):
		return StatusVersion
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return StatusDiskFull
	case errors.Is(err, ErrCorrupt):
		return StatusCorrupt
	}
	return StatusFailed
}
