// Package memory keeps a node within one bound on its memory.
package memory

const mib = 1 << 20

// Least is the smallest bound that an operator may set.
const Least = 256 * mib

// Parts holds the most bytes that each user of a node's memory may take.
type Parts struct {
	// Clients is for the commands, replies and state of all Redis connections.
	Clients int64
	// Scripts is for all Lua scripts that run or are compiled at the same time.
	Scripts int64
}

// Split divides a bound into parts.
func Split(bound int64) Parts {
	return Parts{Clients: min(bound*3/16, 512*mib), Scripts: bound / 8}
}
