// Package memory keeps a process of data nodes within one bound on its memory.
//
// Detect finds the system's limit, Plan divides the bound into parts, and each cache and buffer
// enforces its own part. The parts are ceilings that are rarely reached together, and some memory
// belongs to none: copies of a large value on its way, garbage, malloc's free blocks. So a Guard
// watches the resident size. It gives Go's heap the memory that the rest leaves, and reports a
// shortage, during which the node takes less work. Large work asks it for room first.
//
// Invariants:
//
//  1. From a bound of 4 GiB for each node, every part has at least its usual size.
//  2. A part exceeds its usual size only under a bound that the operator has set, because other
//     processes may share a machine or a control group. Beyond their parts, caches have only memory
//     that Lend takes back when the system needs it.
//  3. A part that the operator has set keeps its size. Without a set bound, Plan never fails.
//
// Concurrency: Plan is pure. One Guard runs in a process; any goroutine may ask it.
package memory
