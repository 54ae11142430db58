package engine

import "context"

// Checker is an Engine that reads its files piece by piece, so that damage may go unnoticed for long.
type Checker interface {
	// Damage returns the first ErrCorrupt that a call, an iterator, a snapshot or the engine's
	// background work has met, or nil. It reads nothing from the disk.
	Damage() error
	// Verify reads all rows that the files hold, past the engine's caches. It returns ErrCorrupt if a
	// file is damaged, and ctx's error if ctx ends first. Other calls may run meanwhile.
	Verify(ctx context.Context) error
}
