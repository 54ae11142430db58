package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
)

// The classes of errors. Compacted (stale) and unavailable entries are reported as
// raft.ErrCompacted and raft.ErrUnavailable, as raft's Storage requires.
var (
	// ErrCorrupt: the bytes on disk differ from the bytes that were written. Stop and never repair
	// silently. The error is a *CorruptError.
	ErrCorrupt = errors.New("wal: corrupt")
	// ErrLost: durable frames are missing, or the whole log is. Stop: the rest must not pass for a
	// complete log.
	ErrLost = errors.New("wal: the log has lost acknowledged writes")
	// ErrVersion: a newer program wrote this file in a format that this program doesn't know. The
	// file isn't corrupt.
	ErrVersion = errors.New("wal: unknown format version")
	// ErrPoisoned: an earlier write or sync failed, so it is unknown how much is durable. The
	// process has to exit and recover from disk.
	ErrPoisoned = errors.New("wal: poisoned by a failed write")
	// ErrClosed: the log was closed.
	ErrClosed = errors.New("wal: closed")
	// ErrRemoved: the group was removed after the caller got its handle.
	ErrRemoved = errors.New("wal: group removed")
	// ErrTooLarge: an entry exceeds MaxEntryBytes, an index exceeds its limit, or a group has too
	// many bytes of entries for Rewrite. Nothing was written.
	ErrTooLarge = errors.New("wal: too large")
	// ErrGap: the entries don't follow the group's last index. This is a bug of the caller. Nothing
	// was written.
	ErrGap = errors.New("wal: entries don't follow the log")
)

// CorruptError names the file and the offset of the damage. errors.Is(err, ErrCorrupt) holds.
type CorruptError struct {
	File   string
	Offset int64
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("wal: corrupt: file %s offset %d: %s", e.File, e.Offset, e.Reason)
}

// Is makes every CorruptError an ErrCorrupt.
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }

func corrupt(file string, offset int64, format string, args ...any) error {
	return &CorruptError{File: file, Offset: offset, Reason: fmt.Sprintf(format, args...)}
}

// isDamage reports whether an error shows that a file's content is gone. A lack of rights or descriptors doesn't.
func isDamage(err error) bool {
	causes := []error{ErrCorrupt, fs.ErrNotExist, syscall.EIO, syscall.EISDIR, syscall.EUCLEAN, syscall.EBADMSG}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
