package memory

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Detect returns the lowest limit of this process's control group and its parents, or the machine's
// memory if that is less. Bytes is 0 if the system provides neither.
func Detect() Limit { return detect(os.DirFS("/")) }

func detect(root fs.FS) Limit {
	limit := Limit{machineBytes(root), Machine}
	lower := func(n int64) {
		if n > 0 && (n < limit.Bytes || limit.Bytes == 0) {
			limit = Limit{n, Container}
		}
	}
	for _, g := range groups(root) {
		// Version 1 also tells the limits of parents that a container can't see.
		lower(figure(read(root, path.Join(g.Dir, "memory.stat")), "hierarchical_memory_limit"))
		for dir := range g.withParents {
			lower(limitOf(root, dir))
		}
	}
	return limit
}

func machineBytes(root fs.FS) int64 { return figure(read(root, "proc/meminfo"), "MemTotal:") << 10 }

// limitOf returns the limit that is set in a control group's directory, or 0.
func limitOf(root fs.FS, dir string) (limit int64) {
	// Above memory.high the kernel throttles a process until it is of no use.
	for _, file := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
		n, err := strconv.ParseInt(read(root, path.Join(dir, file)), 10, 64) // "max" is no limit
		if err == nil && n > 0 && (n < limit || limit == 0) {
			limit = n
		}
	}
	return limit
}

// Group is a control group of this process, in a hierarchy that can limit memory.
type Group struct {
	Dir     string // its directory
	Version int    // of cgroup: 1 or 2
	mount   string // the directory of the highest group that is visible
}

// withParents yields the directories of the group and of its visible parents.
func (g Group) withParents(yield func(dir string) bool) {
	for dir := g.Dir; yield(dir) && len(dir) > len(g.mount); {
		dir = path.Dir(dir)
	}
}

// Groups returns the control groups of this process that can limit its memory.
func Groups() []Group { return groups(os.DirFS("/")) }

// groups reads the formats that cgroups(7) and proc_pid_mountinfo(5) describe.
func groups(root fs.FS) (found []Group) {
	own := map[int]string{} // by version
	for line := range strings.Lines(read(root, "proc/self/cgroup")) {
		switch f := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(f) < 3:
		case f[1] == "":
			own[2] = f[2]
		case namesMemory(f[1]):
			own[1] = f[2]
		}
	}
	for line := range strings.Lines(read(root, "proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		mount, system := strings.Fields(before), strings.Fields(after)
		if len(mount) < 5 || len(system) < 3 {
			continue
		}
		version := map[string]int{"cgroup": 1, "cgroup2": 2}[system[0]]
		if own[version] == "" || version == 1 && !namesMemory(system[2]) {
			continue
		}
		top, dir := unescape(mount[3]), unescape(mount[4])
		// A container may have only its own group mounted.
		below, ok := strings.CutPrefix(own[version]+"/", strings.TrimSuffix(top, "/")+"/")
		if ok && !strings.HasPrefix(below, "../") {
			found = append(found, Group{Dir: path.Join(dir, below), Version: version, mount: dir})
		}
	}
	return found
}

func namesMemory(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }

// unescape undoes the octal escapes of a path in mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// read returns a file's text, or "" if it can't be read.
func read(root fs.FS, name string) string {
	b, _ := fs.ReadFile(root, strings.TrimPrefix(name, "/"))
	return strings.TrimSpace(string(b))
}

// Resident returns the resident memory of this process in bytes, or 0 if the system doesn't provide it.
func Resident() int64 {
	var size, pages int64
	_, _ = fmt.Sscan(read(os.DirFS("/"), "proc/self/statm"), &size, &pages)
	return pages * int64(os.Getpagesize())
}
