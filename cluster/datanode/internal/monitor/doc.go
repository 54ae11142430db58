// Package monitor observes a node and reports on it. Health takes the pictures that
// cluster/monitoring/health judges. Stats has the figures, and Clocks compares the nodes' clocks.
//
// Health and metrics still answer while the disk hangs.
package monitor
