package engine

import "errors"

// Callers distinguish these errors with errors.Is. Any other error of an engine means that the disk
// or the engine failed. Then unflushed writes may be lost, and the engine accepts no more writes
// until it is opened again.
var (
	// ErrClosed is returned by every call on an engine that was closed.
	ErrClosed = errors.New("engine: closed")
	// ErrInUse is returned by Close while iterators or snapshots are open, and by Open for a
	// directory that is already open.
	ErrInUse = errors.New("engine: in use")
	// ErrNoSpace means a full disk or an exhausted quota. Nothing is damaged: opened again once
	// there is space, the engine holds a prefix of the batches.
	ErrNoSpace = errors.New("engine: no space left on the device")
	// ErrCorrupt means that a file is missing, can't be read, or doesn't have the content that was
	// written to it. The engine never repairs that: the replica must be recreated.
	ErrCorrupt = errors.New("engine: corrupt")
)
