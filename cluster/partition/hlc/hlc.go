// Package hlc implements a partition's hybrid logical clock. Its times follow the wall clock and
// never repeat, even if the wall clock jumps. The package is pure: the wall clock's time is an
// argument.
//
// # Model
//
// The clock remembers the highest time that it has issued or observed, and the latest wall clock.
// Before a leader issues a time, it observes the highest version in its partition's rows. After
// that it observes the version of each event that it applies or receives. The row with the highest
// version is part of snapshots. So a new leader with a slow wall clock still issues times above all
// earlier ones.
//
// # Invariants
//
//  1. Next returns a time above every time issued or observed before, and reserves n times from
//     there on.
//  2. Next returns no time below the wall clock that it was given.
//  3. Wall never returns less than it did before, or less than was set, until the next SetWall.
//
// # Concurrency and crash safety
//
// Only the goroutine of the partition's queue may use the clock. The clock itself isn't durable.
// The code that applies events stores the highest time in a row of the partition, and observes it
// after a restart.
package hlc

import (
	"fmt"
	"math"
)

// Clock is the clock of one partition. The zero Clock has issued and observed nothing.
type Clock struct {
	last int64 // highest time issued or observed, ns since 1970
	wall int64 // latest wall clock returned or set, ms since 1970
}

// Next returns the first of n consecutive times, one for each mutation of an event. wall is the
// wall clock in ns since 1970. An event without versions of its own also needs one time. Next
// panics if int64 has no room above the highest observed time, which is in the year 2262. Incoming
// times that far ahead must be refused before they are observed (max_clock_offset).
func (c *Clock) Next(wall int64, n int) int64 {
	n = max(n, 1)
	if c.last > math.MaxInt64-int64(n) {
		panic(fmt.Sprintf("hlc: no %d times are left above %d: an absurd version was observed", n, c.last))
	}
	t := max(c.last+1, wall)
	c.last = t + int64(n) - 1
	return t
}

// Observe makes later results of Next greater than time, which is the highest version of an event
// or of the partition's rows.
func (c *Clock) Observe(time int64) { c.last = max(c.last, time) }

// Last returns the highest time issued or observed.
func (c *Clock) Last() int64 { return c.last }

// Wall returns the time for expiry and relative times, in ms since 1970. It is wall, or the latest
// earlier result if the wall clock ran backward.
func (c *Clock) Wall(wall int64) int64 {
	c.wall = max(c.wall, wall)
	return c.wall
}

// SetWall makes later results of Wall at least wall, in ms since 1970, and forgets the earlier ones.
// wall comes from the partition's rows.
func (c *Clock) SetWall(wall int64) { c.wall = wall }
