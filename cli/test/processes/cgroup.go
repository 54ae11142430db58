package processes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/memory"
)

// Group is a control group below this process's own.
type Group struct {
	dir string
	// Wrapper starts a program in the group; see Process.Wrapper.
	Wrapper []string
}

// NewMemoryGroup creates a group with a limit in bytes and no swap. The kernel kills its processes when
// they exceed the limit. Most users other than root may not create groups.
func NewMemoryGroup(ctx context.Context, limit int64) (*Group, error) {
	return newGroup(ctx, memory.Groups(), func(g *Group, version int) error {
		return g.limitMemory(version, strconv.FormatInt(limit, 10))
	})
}

// NewCPUGroup creates a group that gets the time of so many CPUs, as a container with a CPU limit does.
func NewCPUGroup(ctx context.Context, cpus int) (*Group, error) {
	parents, err := cpuGroups()
	if err != nil {
		return nil, err
	}
	quota := strconv.Itoa(cpus * 100_000) // microseconds in each period of a new group
	return newGroup(ctx, parents, func(g *Group, version int) error {
		if version == 1 {
			return g.set("cpu.cfs_quota_us", quota)
		}
		return g.set("cpu.max", quota)
	})
}

// cpuGroups returns this process's groups that may have the CPU controller. It knows only the usual
// mount point of version 1.
func cpuGroups() ([]memory.Group, error) {
	groups := slices.DeleteFunc(memory.Groups(), func(g memory.Group) bool { return g.Version == 1 })
	own, err := os.ReadFile("/proc/self/cgroup")
	for line := range strings.Lines(string(own)) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) == 3 && slices.Contains(strings.Split(f[1], ","), "cpu") {
			groups = append(groups, memory.Group{Dir: filepath.Join("/sys/fs/cgroup/cpu", f[2]), Version: 1})
		}
	}
	return groups, err
}

// newGroup creates a group below the first parent where limit succeeds and a process can enter it.
func newGroup(ctx context.Context, parents []memory.Group, limit func(g *Group, version int) error) (*Group, error) {
	err := errors.New("processes: can't create a control group")
	for _, own := range parents {
		dir, failed := os.MkdirTemp(own.Dir, "zankv-test")
		if failed == nil {
			g := &Group{dir, []string{"sh", "-c", `echo $$ > "$0"/cgroup.procs && exec "$@"`, dir}}
			if failed = limit(g, own.Version); failed == nil {
				_, failed = Output(ctx, g.Wrapper[0], append(g.Wrapper[1:], "true")...)
			}
			if failed == nil {
				return g, nil
			}
			failed = errors.Join(failed, g.Close())
		}
		err = fmt.Errorf("%w; %w", err, failed)
	}
	return nil, err
}

func (g *Group) limitMemory(version int, bytes string) error {
	limit, swap, swapBytes := "memory.max", "memory.swap.max", "0"
	if version == 1 {
		limit, swap, swapBytes = "memory.limit_in_bytes", "memory.memsw.limit_in_bytes", bytes
	}
	if err := g.set(limit, bytes); err != nil {
		return err
	}
	if err := g.set(swap, swapBytes); !errors.Is(err, fs.ErrNotExist) { // a kernel without swap lacks the file
		return err
	}
	return nil
}

func (g *Group) set(name, value string) error {
	f, err := os.OpenFile(filepath.Join(g.dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}

// Close removes the group. Its processes must have ended.
func (g *Group) Close() error { return os.Remove(g.dir) }
