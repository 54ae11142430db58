package memory

import (
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
)

// Gauge returns the share of the memory that is still available, from 0 to 1. Any goroutine may call it.
type Gauge func() float64

// NewGauge returns the gauge of a process with a bound in bytes. It reports the lowest of three shares: that of
// the bound, of the process's control groups, and of the machine.
func NewGauge(bound int64) Gauge {
	s := newSystem(os.DirFS("/"))
	return func() float64 { return min(s.available(), 1-float64(Resident())/float64(bound)) }
}

// system is the machine, with the control groups of this process.
type system struct {
	root   fs.FS
	groups []limitedGroup
}

// limitedGroup is a control group that may have less memory than the machine.
type limitedGroup struct {
	dir     string
	version int
	limit   int64
}

// newSystem reads the limits, once.
func newSystem(root fs.FS) system {
	s, machine := system{root: root}, machineBytes(root)
	for _, own := range groups(root) {
		for dir := range own.withParents {
			if limit := limitOf(root, dir); limit > 0 && limit < machine {
				s.groups = append(s.groups, limitedGroup{dir, own.Version, limit})
			}
		}
	}
	return s
}

// available returns the share of the memory that is available where that is lowest, or 0 if the system doesn't
// say. The page cache counts as available.
func (s system) available() float64 {
	info := read(s.root, "proc/meminfo")
	share := float64(figure(info, "MemAvailable:")) / float64(max(figure(info, "MemTotal:"), 1))
	for _, group := range s.groups {
		usage, prefix := "memory.current", ""
		if group.version == 1 {
			usage, prefix = "memory.usage_in_bytes", "total_"
		}
		used, err := strconv.ParseInt(read(s.root, path.Join(group.dir, usage)), 10, 64)
		if err != nil {
			return 0
		}
		stat := read(s.root, path.Join(group.dir, "memory.stat"))
		used -= figure(stat, prefix+"active_file") + figure(stat, prefix+"inactive_file")
		share = min(share, 1-float64(used)/float64(group.limit))
	}
	return share
}

// figure returns the number in the line that begins with a name, or 0.
func figure(text, name string) int64 {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			n, _ := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
			return n
		}
	}
	return 0
}
