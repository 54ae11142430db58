package volume

import (
	"context"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/time/rate"

	"github.com/zankv/zankv/cdc/base/wait"
)

// The limits are those of Amazon's default volume, gp3. It saves up its allowances for 1/savedShare of a second.
const (
	latency                             = time.Millisecond
	operationsPerSecond, bytesPerSecond = 3000, 125 << 20
	operationBytes                      = 256 << 10
	savedShare                          = 20
)

// Device is the file behind the loop device. Its requests get their allowances in the order of their arrival.
type Device struct {
	fs.Inode
	content *os.File
	size    int64
	limits  atomic.Pointer[limits]
}

type limits struct{ operations, bytes *rate.Limiter }

// Limit turns the limits on or off.
func (d *Device) Limit(on bool) {
	if d.limits.Store(nil); on {
		d.limits.Store(&limits{
			operations: rate.NewLimiter(operationsPerSecond, operationsPerSecond/savedShare),
			bytes:      rate.NewLimiter(bytesPerSecond, bytesPerSecond/savedShare),
		})
	}
}

func (d *Device) serve(ctx context.Context, bytes int) {
	if l := d.limits.Load(); l != nil {
		queued := max(l.operations.Reserve().Delay(), l.bytes.ReserveN(time.Now(), bytes).Delay())
		_ = wait.For(ctx, queued+latency)
	}
}

// Read implements fs.NodeReader.
func (d *Device) Read(ctx context.Context, _ fs.FileHandle, b []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	d.serve(ctx, len(b))
	n, err := d.content.ReadAt(b[:min(int64(len(b)), max(d.size-off, 0))], off)
	return fuse.ReadResultData(b[:n]), fs.ToErrno(err)
}

// Write implements fs.NodeWriter.
func (d *Device) Write(ctx context.Context, _ fs.FileHandle, b []byte, off int64) (uint32, syscall.Errno) {
	d.serve(ctx, len(b))
	n, err := d.content.WriteAt(b, off)
	return uint32(n), fs.ToErrno(err)
}

// Fsync implements fs.NodeFsyncer. A network disk has no cache to flush.
func (*Device) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return fs.OK }

// Open implements fs.NodeOpener.
func (*Device) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_PARALLEL_DIRECT_WRITES | fuse.FOPEN_DIRECT_IO, fs.OK
}

// Getattr implements fs.NodeGetattrer.
func (d *Device) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Size = uint64(d.size)
	return fs.OK
}

const deviceName = "device"

// directory has the device as its only file.
type directory struct {
	fs.Inode
	device *Device
}

// OnAdd implements fs.NodeOnAdder.
func (d *directory) OnAdd(ctx context.Context) {
	d.AddChild(deviceName, d.NewPersistentInode(ctx, d.device, fs.StableAttr{Mode: fuse.S_IFREG}), true)
}
