package engine

import "context"

// Range is the keys with Lower ≤ key < Upper. Neither bound is empty.
type Range struct{ Lower, Upper []byte }

// Piece is a range with an estimate of its size in the engine's files.
type Piece struct {
	Range
	Bytes uint64
}

// Compacter is an Engine in which deleted and overwritten rows take space until their files are
// rewritten.
type Compacter interface {
	// Pieces cuts a range into one or more consecutive pieces of about size bytes. Rows that aren't
	// flushed don't count.
	Pieces(r Range, size uint64) ([]Piece, error)
	// Compact rewrites the files of a range without the rows that no reader can see. It changes no
	// content. If ctx ends, it abandons the unfinished files and returns ctx's error. Only one
	// goroutine at a time may call it.
	Compact(ctx context.Context, r Range) error
}

// DeletionCounter is an Iterator of a Compacter. Its moves take time for each deleted row on their way,
// until a compaction removes it. Call neither method after Close.
type DeletionCounter interface {
	// CountDeleted makes the following moves count those rows.
	CountDeleted()
	// Deleted returns the count.
	Deleted() int64
}
