//go:build !linux

package transport

// freeBytes is unknown on this system: a full disk shows when a write fails.
func freeBytes(string) (free uint64, ok bool) { return 0, false }
