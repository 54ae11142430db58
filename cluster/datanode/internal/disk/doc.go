// Package disk watches a node's disk. Space decides what may be written, and fits the log to the free
// space. Latency notices a disk that hangs. Reclaimer frees the space that nothing needs.
//
// The verdicts of Space and Latency may be read on any goroutine, and never wait for the disk.
package disk
