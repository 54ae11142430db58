package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/test/processes"
)

// startLimit ends the start of a system that hangs.
const startLimit = 2 * time.Minute

// newProcess describes a child with a log in the run's directory.
func (o *Options) newProcess(name, path string, args ...string) *processes.Process {
	return processes.New(name, filepath.Join(o.Dir, name+".log"), path, args...)
}

// binaries returns the commands, which are built together with zankv.
func (o *Options) binaries() processes.Binaries {
	b := processes.BinariesIn(filepath.Dir(o.Zankv))
	b.Zankv, b.CDC = o.Zankv, o.ZankvCDC
	return b
}

// startCluster starts nodes as processes of their own, in a new directory.
func (o *Options) startCluster(ctx context.Context, name string, c processes.Options) (*processes.Cluster, error) {
	dir, err := os.MkdirTemp(o.Dir, name+"-")
	if err != nil {
		return nil, err
	}
	c.Binaries, c.Dir, c.Namespace = o.binaries(), dir, localNamespace
	return processes.Start(ctx, c)
}

// removeCluster kills a cluster and removes its files. c is nil if it was never started.
func removeCluster(c *processes.Cluster) {
	if c != nil {
		c.Kill()
		_ = os.RemoveAll(c.Dir)
	}
}

// stopProcess sends SIGTERM to a child, and kills it after 15 seconds.
func stopProcess(p *processes.Process) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	_ = p.Stop(ctx) // its exit code says nothing about the measurements
	p.Kill()
}

// measured runs a program to its end. It returns the duration and the highest memory use in MiB.
func (o *Options) measured(ctx context.Context, path string, args ...string) (seconds, mib float64, err error) {
	took, peak, err := o.newProcess(filepath.Base(path), path, args...).Measure(ctx)
	return took.Seconds(), inMiB(peak), err
}

func inMiB(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// version returns what a program prints for --version.
func version(ctx context.Context, path string) (string, error) {
	out, err := processes.Output(ctx, path, "--version")
	return strings.TrimSpace(out), err
}

// built checks that commands of ZanKV are there, before anything is started.
func built(paths ...string) error {
	for _, path := range paths {
		if err := binary(path, "build it with `make build`"); err != nil {
			return err
		}
	}
	return nil
}

// binary checks that a program is installed, before anything is started.
func binary(path, advice string) error {
	if _, err := exec.LookPath(path); err != nil {
		return fmt.Errorf("%w: %s", err, advice)
	}
	return nil
}
