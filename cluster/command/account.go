package command

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// ErrMemory ends an evaluation whose reply or working memory doesn't fit into its Account. The errors
// that wrap it are replies. Whoever evaluates the command has to undo its changes.
var ErrMemory = errors.New("nothing was changed")

const memoryPrefix = "OOM the command needs more memory"

var errBudget = fmt.Errorf(memoryPrefix+" than other clients leave at the moment (memory_bytes), try again later; %w",
	ErrMemory)

// LackedMemory reports whether an encoded reply is an error that wraps ErrMemory.
func LackedMemory(reply []byte) bool {
	return len(reply) > 0 && reply[0] == '-' && bytes.HasPrefix(reply[1:], []byte(memoryPrefix))
}

func errMost(most int64) error {
	return fmt.Errorf(memoryPrefix+" than the %d bytes that one client may take (memory_bytes), ask for less at once; %w",
		most, ErrMemory)
}

// freeBytes of each account don't count toward the node's budget. So small commands and replies in parts
// work while others have used it up, and they touch no memory that cores share.
const freeBytes = 256 << 10

// Account pays for the replies of one client, and for the working memory of its commands. Its methods may
// be called concurrently.
type Account struct {
	// Reserve takes n bytes from the node's budget, or returns them if n is negative. It reports whether
	// there were enough.
	Reserve func(n int64) bool
	// Most bounds the account.
	Most int64

	mu     sync.Mutex // held to change used and closed
	used   atomic.Int64
	closed bool
}

// Used returns the bytes that the account pays for.
func (a *Account) Used() int64 { return a.used.Load() }

// Clear returns everything to the budget. The account may be used again.
func (a *Account) Clear() {
	if used := a.Used(); used != 0 {
		a.give(used)
	}
}

// Close is Clear for an owner that leaves while its requests may still run. They get no more of the budget.
func (a *Account) Close() {
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	a.Clear()
}

func (a *Account) take(n int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	used := a.Used()
	if used+n > max(a.Most, freeBytes) {
		return errMost(max(a.Most, freeBytes))
	}
	if more := charged(used+n) - charged(used); more > 0 && (a.closed || !a.Reserve(more)) {
		return errBudget
	}
	a.used.Store(used + n)
	return nil
}

func (a *Account) give(n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	used := a.Used()
	left := max(used-n, 0) // Clear may have come first
	if less := charged(used) - charged(left); less > 0 {
		a.Reserve(-less)
	}
	a.used.Store(left)
}

func charged(used int64) int64 { return max(used-freeBytes, 0) }
