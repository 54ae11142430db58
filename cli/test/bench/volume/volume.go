// Package volume mounts an ext4 file system on a model of a cloud's network disk. It needs root, FUSE, a loop device
// and mkfs.ext4.
//
// The model is a block device, so it sees what the kernel makes of buffered writes and readahead. Its content lies in
// memory: a stall of the machine's own disk would look like one of the server.
package volume

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// Volume is a mounted file system. It has no limits at first.
type Volume struct {
	// Dir is its root.
	Dir string
	*Device
	undo []func() error
}

// Check returns an error if this process can't mount a volume.
func Check() error {
	_, err := exec.LookPath("mkfs.ext4")
	const readAndWrite = unix.R_OK | unix.W_OK
	err = errors.Join(err, unix.Access("/dev/fuse", readAndWrite), unix.Access("/dev/loop-control", readAndWrite))
	if err != nil {
		return fmt.Errorf("a model of a network disk needs root, FUSE, loop devices and mkfs.ext4: %w", err)
	}
	return nil
}

// Mount creates a volume of so many bytes below a directory.
func Mount(ctx context.Context, parent string, bytes int64) (*Volume, error) {
	v := &Volume{}
	if err := v.mount(ctx, parent, bytes); err != nil {
		return nil, errors.Join(fmt.Errorf("mount a volume: %w", err), v.Close())
	}
	return v, nil
}

func (v *Volume) mount(ctx context.Context, parent string, bytes int64) error {
	dir, err := os.MkdirTemp(parent, "volume-")
	if err != nil {
		return err
	}
	v.undo = append(v.undo, func() error { return os.RemoveAll(dir) })
	fd, err := unix.MemfdCreate("volume", unix.MFD_CLOEXEC)
	if err != nil {
		return err
	}
	v.Dir, v.Device = filepath.Join(dir, "root"), &Device{content: os.NewFile(uintptr(fd), "volume"), size: bytes}
	v.undo = append(v.undo, v.content.Close)
	served := filepath.Join(dir, "model")
	if err := errors.Join(v.content.Truncate(bytes), os.Mkdir(v.Dir, 0o700), os.Mkdir(served, 0o700)); err != nil {
		return err
	}
	server, err := fs.Mount(served, &directory{device: v.Device}, &fs.Options{MountOptions: fuse.MountOptions{
		DirectMount: true, DisableXAttrs: true, MaxWrite: operationBytes,
		ExtraCapabilities: fuse.CAP_ASYNC_DIO, MaxBackground: 128,
	}, AttrTimeout: new(24 * time.Hour)})
	if err != nil {
		return err
	}
	v.undo = append(v.undo, server.Unmount)
	loop, err := run(ctx, "losetup", "--direct-io=on", "--show", "--find", filepath.Join(served, deviceName))
	if err != nil {
		return err
	}
	v.undo = append(v.undo, func() error {
		_, err := run(context.WithoutCancel(ctx), "losetup", "--detach", loop)
		return err
	})
	if _, err := run(ctx, "mkfs.ext4", "-N", "20000", "-E", "nodiscard,lazy_itable_init=0", loop); err != nil {
		return err
	}
	if err := unix.Mount(loop, v.Dir, "ext4", 0, ""); err != nil {
		return err
	}
	v.undo = append(v.undo, func() error { return unix.Unmount(v.Dir, 0) })
	return nil
}

func run(ctx context.Context, name string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

// Close removes the volume. Its files must be closed.
func (v *Volume) Close() error {
	for _, undo := range slices.Backward(v.undo) {
		if err := undo(); err != nil {
			return fmt.Errorf("remove the volume %s: %w", v.Dir, err)
		}
	}
	return nil
}
