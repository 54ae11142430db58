// Package handover moves leaderships on purpose: all of them away from a node that stops, and later
// back to the partitions' preferred leaders. A node also gives way to one that package fitness finds placed better.
package handover
