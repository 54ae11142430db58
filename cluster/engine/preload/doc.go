// Package preload finds the rows that some work would wait for, and loads them side by side.
//
// The work runs against a Job, which reads from the caches alone and notes each miss. Job.Load then reads all
// missed rows at once, on any goroutine, and the work runs again. So no work has to declare its rows. A Fetcher
// is for work whose reads needn't overlap.
//
// Invariants:
//
//  1. Preloading never changes the result of a read. A loaded row is dropped when its key is written.
//  2. The row of a Get stays until its Job is released, whatever the caches drop, as long as the Pool has
//     memory for it. The rows of a walk are left to the caches.
//  3. Work that keeps missing becomes Spent. Its owner then reads in place, so all work ends.
//
// Concurrency: a Job is for one goroutine at a time. Any goroutine may use a Pool and an Engine.
package preload
