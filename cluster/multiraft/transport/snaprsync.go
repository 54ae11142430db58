package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Rsync describes the rsync daemon that serves this node's files to the other nodes. They run the
// program rsync to fetch a snapshot from it.
type Rsync struct {
	Port   int
	Module string
	// Root is the folder that the module serves. The snapshots lie in it.
	Root string
	// Off is asked before each snapshot whether this node must do without rsync. It may be nil.
	Off func() bool
}

func (r *Rsync) usable() bool { return r != nil && (r.Off == nil || !r.Off()) }

// rsyncSource is the folder of a snapshot on an rsync daemon.
type rsyncSource struct {
	port   uint16
	module string
	path   string // below the module's folder
}

const maxPath = 4096

// plainPath is what a module's name and a path may consist of. A daemon expands other characters,
// such as *.
var plainPath = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_./-]*$`)

// rsyncSource returns where the other nodes find a folder, or nil if no rsync daemon serves it.
func (t *Transport) rsyncSource(dir string) *rsyncSource {
	r := t.opts.Rsync
	if !r.usable() {
		return nil
	}
	path, err := filepath.Rel(r.Root, dir)
	if err != nil || !filepath.IsLocal(path) || !plainPath.MatchString(path) {
		t.log.Error("rsync can't serve a snapshot outside its module", "dir", dir, "root", r.Root)
		return nil
	}
	return &rsyncSource{port: uint16(r.Port), module: r.Module, path: path}
}

// url returns the source on a host.
func (s *rsyncSource) url(host string) (string, error) {
	if !plainPath.MatchString(s.module) || strings.Contains(s.module, "/") || !plainPath.MatchString(s.path) || !filepath.IsLocal(s.path) {
		return "", corruptf("offer of rsync's module %q with path %q", s.module, s.path)
	}
	return "rsync://" + net.JoinHostPort(host, strconv.Itoa(int(s.port))) + "/" + s.module + "/" + s.path + "/", nil
}

// fetch lets rsync fetch the files, if both nodes are configured for it. If it can't, the sender
// sends the rest. In any case the sender compares all files before they count as received.
func (rc *receiver) fetch() error {
	if !rc.t.opts.Rsync.usable() || rc.offer.rsync == nil {
		return nil
	}
	addr, _ := rc.t.opts.Resolve(rc.from)
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("address of node %d: %w", rc.from, err)
	}
	url, err := rc.offer.rsync.url(host)
	if err != nil {
		return err
	}
	if err := rc.rsync(url); err != nil {
		if rc.ctx.Err() != nil {
			return rc.ctx.Err()
		}
		rc.t.log.Error("rsync can't fetch a snapshot, so the files come as without rsync", "from", uint64(rc.from), "group", rc.header.Group, "err", err)
	}
	return rc.sweep()
}

// rsync runs the program until it has all files. It starts it again when the limit has changed,
// and after a failure if some bytes arrived before that. One runs at a time, so that the limit
// holds for all together.
func (rc *receiver) rsync(url string) error {
	select {
	case rc.t.rsyncs <- struct{}{}:
		defer func() { <-rc.t.rsyncs }()
	case <-rc.ctx.Done():
		return rc.ctx.Err()
	}
	dir, err := filepath.Abs(rc.dir) // rsync takes a:b/c for a host
	if err != nil {
		return err
	}
	for {
		perSecond, changed := rc.t.limit.get()
		before := bytesIn(dir)
		ctx, stop := context.WithCancel(rc.ctx)
		go func() {
			select {
			case <-changed:
				stop()
			case <-ctx.Done():
			}
		}()
		err := runRsync(ctx, url, dir, perSecond, rc.t.opts.SnapshotIdle)
		interrupted := ctx.Err() != nil
		stop()
		if err == nil || rc.ctx.Err() != nil {
			return err
		}
		if !interrupted && bytesIn(dir) <= before {
			return err
		}
	}
}

// bytesIn returns the size of the files in a folder.
func bytesIn(dir string) (sum int64) {
	entries, _ := os.ReadDir(dir) // rsync reports what is wrong with the folder
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

// runRsync runs the program once. If ctx ends, the partial file stays.
func runRsync(ctx context.Context, url, dir string, perSecond int64, idle time.Duration) error {
	seconds := strconv.Itoa(int(max(idle/time.Second, 1)))
	cmd := exec.CommandContext(ctx, "rsync", "--recursive", "--times", "--partial", "--no-motd", "--contimeout="+seconds, "--timeout="+seconds,
		"--bwlimit="+strconv.FormatInt((perSecond+1023)/1024, 10), "--", url, dir+"/")
	var said strings.Builder
	cmd.Stderr = &said
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	setDeathSignal(cmd)
	runtime.LockOSThread() // the death signal comes when the thread that started the program ends
	defer runtime.UnlockOSThread()
	err := cmd.Run()
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w%s: %s", url, err, advice(err), clip(strings.TrimSpace(said.String())))
}

// advice says what to do about the failures that a wrong configuration causes.
func advice(err error) string {
	var exit *exec.ExitError
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return " (install the program rsync on this node)"
	case !errors.As(err, &exit):
		return ""
	case exit.ExitCode() == 5:
		return " (does the module exist in that node's rsyncd.conf, and may this node read it?)"
	case exit.ExitCode() == 10 || exit.ExitCode() == 35:
		return " (does an rsync daemon run there, on this port?)"
	case exit.ExitCode() == 23:
		return " (is the module's path that node's data_dir, and may the daemon read it?)"
	}
	return ""
}
