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
	limit := Limit{Source: Machine}
	if _, err := fmt.Sscanf(read(root, "proc/meminfo"), "MemTotal: %d kB", &limit.Bytes); err == nil {
		limit.Bytes <<= 10
	}
	lower := func(text string) { // "max" is no limit
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > 0 && (n < limit.Bytes || limit.Bytes == 0) {
			limit = Limit{n, Container}
		}
	}
	for _, g := range groups(root) {
		// Version 1 also tells the limits of parents that a container can't see.
		for line := range strings.Lines(read(root, path.Join(g.Dir, "memory.stat"))) {
			if text, ok := strings.CutPrefix(line, "hierarchical_memory_limit "); ok {
				lower(strings.TrimSpace(text))
			}
		}
		for dir := g.Dir; ; dir = path.Dir(dir) {
			// Above memory.high the kernel throttles a process until it is of no use.
			for _, file := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
				lower(read(root, path.Join(dir, file)))
			}
			if len(dir) <= len(g.mount) {
				break
			}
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
