// Package slowdisk gives a process that uses RocksDB the read latency of a network disk without a page cache.
//
// Each read of a table file waits, unless it continues the same thread's last read of that file. Any number of
// reads may wait at once. Writes and syncs keep their speed. The package needs gcc.
package slowdisk

import (
	"context"
	_ "embed" // for the library's source
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

//go:embed preloaded/delay.c
var source string

// Disk controls the delay of some processes.
type Disk struct {
	library string
	// control is a file with two numbers of 8 bytes: the delay in ns, and the count of delayed reads.
	control string
}

// New builds a disk without a delay, in a new directory below parent.
func New(ctx context.Context, parent string) (*Disk, error) {
	dir, err := os.MkdirTemp(parent, "slowdisk-")
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return nil, err
	}
	d := &Disk{filepath.Join(dir, "delay.so"), filepath.Join(dir, "control")}
	gcc := exec.CommandContext(ctx, "gcc", "-O2", "-shared", "-fPIC", "-o", d.library, "-x", "c", "-")
	gcc.Stdin = strings.NewReader(source)
	if out, err := gcc.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build %s: %w\n%s", d.library, err, out)
	}
	return d, os.WriteFile(d.control, make([]byte, 16), 0o600)
}

// Wrapper returns the words to put before a command line, so that its process has this disk.
func (d *Disk) Wrapper() []string {
	return []string{"env", "LD_PRELOAD=" + d.library, "ZANKV_SLOW_DISK=" + d.control}
}

// SetDelay sets the time of a read, which must be below a second.
func (d *Disk) SetDelay(delay time.Duration) error {
	f, err := os.OpenFile(d.control, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(binary.Write(f, binary.NativeEndian, delay), f.Close())
}

// Reads counts the reads that have waited.
func (d *Disk) Reads() (int64, error) {
	numbers, err := os.ReadFile(d.control)
	if err != nil {
		return 0, err
	}
	return int64(binary.NativeEndian.Uint64(numbers[8:])), nil
}
