package processes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/zankv/zankv/cluster/memory"
)

// MemoryGroup is a control group below this process's own. The kernel kills its processes when they
// exceed its limit.
type MemoryGroup struct {
	dir string
	// Wrapper starts a program in the group; see Process.Wrapper.
	Wrapper []string
}

// NewMemoryGroup creates a group with a limit in bytes and no swap. Most users other than root may not.
func NewMemoryGroup(ctx context.Context, limit int64) (*MemoryGroup, error) {
	err := errors.New("processes: can't create a control group")
	for _, own := range memory.Groups() {
		dir, failed := os.MkdirTemp(own.Dir, "zankv-test")
		if failed == nil {
			g := &MemoryGroup{dir, []string{"sh", "-c", `echo $$ > "$0"/cgroup.procs && exec "$@"`, dir}}
			if failed = g.limit(ctx, own.Version, strconv.FormatInt(limit, 10)); failed == nil {
				return g, nil
			}
			failed = errors.Join(failed, g.Close())
		}
		err = fmt.Errorf("%w; %w", err, failed)
	}
	return nil, err
}

// limit sets the limit, and tries whether a process can enter the group.
func (g *MemoryGroup) limit(ctx context.Context, version int, bytes string) error {
	limit, swap, swapBytes := "memory.max", "memory.swap.max", "0"
	if version == 1 {
		limit, swap, swapBytes = "memory.limit_in_bytes", "memory.memsw.limit_in_bytes", bytes
	}
	if err := g.set(limit, bytes); err != nil {
		return err
	}
	if err := g.set(swap, swapBytes); err != nil && !errors.Is(err, fs.ErrNotExist) { // a kernel without swap
		return err
	}
	_, err := Output(ctx, g.Wrapper[0], append(g.Wrapper[1:], "true")...)
	return err
}

func (g *MemoryGroup) set(name, value string) error {
	f, err := os.OpenFile(filepath.Join(g.dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}

// Close removes the group. Its processes must have ended.
func (g *MemoryGroup) Close() error { return os.Remove(g.dir) }
