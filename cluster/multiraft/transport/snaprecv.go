package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
)

func addChecksum(sum uint32, b []byte) uint32 { return crc32.Update(sum, castagnoli, b) }

// receiver receives one snapshot.
type receiver struct {
	t    *Transport
	from NodeID
	conn net.Conn
	r    *bufio.Reader
	manifest
	dir  string
	made bool         // whether dir was created
	held map[int]held // what the folder holds of the files, by index, until they are done

	ctx    context.Context // ends when the sender is gone
	cancel context.CancelFunc
	ended  chan struct{} // closed when the folder is no longer used
	disk   *disk         // set once files arrive

	buf   []byte
	sums  []byte // the checksums of the files done so far
	done  int64  // their bytes
	moved int64  // those of them that arrived on this connection

	// free releases the token for incoming snapshots. It is called before the sender gets the
	// result, so that the sender's next transfer finds a free one.
	free func()
	wmu  sync.Mutex // guards writes to conn: results and working frames come from two goroutines

	releaseSpace func() // nil without a claim
}

// handleSnapshot receives one snapshot, starting after the hello.
func (in *inbound) handleSnapshot(conn net.Conn, h hello) {
	select {
	case in.snapshots <- struct{}{}:
	default:
		in.refuse(conn, h, refusef(StatusBusy, "%d snapshots are being received, which is the limit: try again later",
			cap(in.snapshots)))
		return
	}
	free := sync.OnceFunc(func() { <-in.snapshots })
	defer free()
	if !in.welcome(conn, StatusOK, "") {
		return
	}
	rc := &receiver{t: in.t, from: h.from, conn: conn, r: bufio.NewReaderSize(conn, 64<<10), free: free, held: map[int]held{}, ended: make(chan struct{})}
	rc.ctx, rc.cancel = context.WithCancel(in.t.ctx)
	defer rc.cancel()
	defer stepBack()()
	if err := rc.run(); err != nil {
		if errors.Is(err, ErrCorrupt) {
			in.t.metrics.corrupt.Add(1)
		}
		in.t.log.Warn("snapshot not received", "from", uint64(h.from), "group", rc.header.Group, "err", err)
		return
	}
}

func (rc *receiver) run() error {
	if err := rc.begin(); err != nil {
		rc.fail(frameAnswer, err)
		return err
	}
	defer rc.supersede()()
	stop := rc.keepWorking()
	defer stop()
	kind := byte(frameAnswer)
	err := rc.answer()
	if err == nil {
		kind, err = frameResult, rc.receive()
	}
	if rc.releaseSpace != nil {
		rc.releaseSpace()
	}
	if err != nil {
		rc.leave(err)
		rc.t.handler.AbortSnapshot(rc.from, rc.header, rc.dir, err)
		rc.fail(kind, err)
		return err
	}
	if err := rc.t.handler.FinishSnapshot(rc.from, rc.header, rc.dir); err != nil {
		rc.remove()
		rc.fail(frameResult, err)
		return fmt.Errorf("finish: %w", err)
	}
	rc.t.metrics.snapReceived.Add(1)
	rc.t.log.Info("snapshot received", "from", uint64(rc.from), "group", rc.header.Group,
		"files", len(rc.files), "bytes", rc.done, "received", rc.moved)
	rc.free()
	// If the result is lost, the sender tries again.
	_ = rc.send(appendFrame(nil, frameResult, encodeStatus(StatusOK, "")))
	return nil
}

// begin reads the manifest and asks the handler for a directory.
func (rc *receiver) begin() error {
	kind, payload, err := rc.next()
	if err != nil {
		return err
	}
	if kind != frameManifest {
		return corruptf("frame of type %d where a manifest is due", kind)
	}
	if rc.manifest, err = decodeManifest(payload); err != nil {
		return err
	}
	rc.buf = nil // a manifest may be large, so don't keep its buffer
	dir, accept, err := rc.t.handler.BeginSnapshot(rc.from, rc.header)
	if err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	if !accept {
		return refusef(StatusRefused, "node %d doesn't want a snapshot of group %d now", rc.t.opts.Self, rc.header.Group)
	}
	rc.dir = dir
	return nil
}

// supersede ends an earlier transfer of the same group and waits for it. Its sender may have died,
// which the connection doesn't show at once, and this transfer goes on with its files. done must
// be called at the end.
func (rc *receiver) supersede() (done func()) {
	in, group := rc.t.inbound, rc.header.Group
	in.mu.Lock()
	before := in.mu.receiving[group]
	in.mu.receiving[group] = rc
	in.mu.Unlock()
	if before != nil {
		before.cancel()
		_ = before.conn.Close()
		<-before.ended
	}
	return func() {
		in.mu.Lock()
		if in.mu.receiving[group] == rc {
			delete(in.mu.receiving, group)
		}
		in.mu.Unlock()
		close(rc.ended)
	}
}

// answer creates the directory, takes what there is of the files without the sender's help, and
// tells the sender.
func (rc *receiver) answer() error {
	if err := rc.makeDir(); err != nil {
		return fmt.Errorf("make directory for snapshot: %w", err)
	}
	var all []held
	if rc.offer != nil {
		rc.link()
	}
	if err := rc.claimSpace(); err != nil {
		return err
	}
	if rc.offer != nil {
		if err := rc.fetch(); err != nil {
			return err
		}
		var err error
		if all, err = rc.survey(); err != nil {
			return err
		}
	}
	return rc.send(appendFrame(nil, frameAnswer, encodeAnswer(StatusOK, "", all)))
}

// receive writes all files and syncs them and their directory.
func (rc *receiver) receive() error {
	rc.disk = newDisk(rc.t.opts.Step)
	err := rc.receiveFiles()
	if derr := rc.disk.finish(); err == nil {
		err = derr
	}
	if err != nil {
		return err
	}
	return durable.SyncDir(rc.dir)
}

func (rc *receiver) receiveFiles() error {
	for i, f := range rc.files {
		if err := rc.file(i, f); err != nil {
			return err
		}
	}
	payload, err := rc.expect(frameEnd)
	if err != nil {
		return err
	}
	c := fieldReader{b: payload}
	n, size, sum := c.u32(), c.u64(), c.u32()
	if int(n) != len(rc.files) || size != uint64(rc.done) || sum != checksum(rc.sums) {
		return corruptf("end of %d files, %d bytes, checksum %08x; received %d files, %d bytes, checksum %08x",
			n, size, sum, len(rc.files), rc.done, checksum(rc.sums))
	}
	return nil
}

// file receives one file: the file frame, its data and the file end.
func (rc *receiver) file(index int, f file) error {
	payload, err := rc.expect(frameFile)
	if err != nil {
		return err
	}
	from, err := rc.start(payload, index, f)
	if err != nil {
		return err
	}
	out, err := rc.openFile(f, from)
	if err != nil {
		return err
	}
	sum, err := rc.data(out, f, from)
	if err != nil {
		_ = rc.disk.add(block{out: out, last: true, mode: 0o600}) // the next transfer may append to it
		return err
	}
	rc.sums = le.AppendUint32(rc.sums, sum)
	rc.done += f.size
	return rc.disk.add(block{out: out, at: f.size, last: true, mode: f.mode})
}

// start decodes a file frame. It returns the held bytes behind which the file continues.
func (rc *receiver) start(payload []byte, index int, f file) (from held, err error) {
	c := fieldReader{b: payload}
	if got := c.u32(); c.bad || int(got) != index {
		return held{}, corruptf("file %d of the manifest begins where file %d (%s) is due", got, index, f.name)
	}
	if len(c.b) == 0 {
		return held{}, nil
	}
	from = rc.held[index]
	if at := c.u64(); c.bad || len(c.b) != 0 || at != uint64(from.size) {
		return held{}, corruptf("file %s continues at %d, and %d bytes are held", f.name, at, from.size)
	}
	return from, nil
}

// data hands the file's bytes over to be written to out, and checks them, with the held ones,
// against the file end frame.
func (rc *receiver) data(out *os.File, f file, from held) (sum uint32, err error) {
	got, sum := from.size, from.sum
	for {
		kind, payload, err := rc.next()
		if err != nil {
			return 0, err
		}
		if kind == frameFileEnd {
			return sum, checkEnd(payload, f, got, sum)
		}
		if kind != frameData || int64(len(payload)) > f.size-got {
			return 0, corruptf("file %s: frame of type %d with %d bytes after %d of %d bytes", f.name, kind, len(payload), got, f.size)
		}
		if err := rc.t.limit.wait(rc.ctx, len(payload)); err != nil {
			return 0, err
		}
		sum = addChecksum(sum, payload)
		got += int64(len(payload))
		rc.moved += int64(len(payload))
		rc.t.metrics.snapReceivedBytes.Add(uint64(len(payload)))
		if err := rc.disk.add(block{out: out, at: got - int64(len(payload)), data: payload}); err != nil {
			return 0, err
		}
		rc.buf = rc.disk.buffer()
	}
}

func checkEnd(payload []byte, f file, got int64, sum uint32) error {
	c := fieldReader{b: payload}
	size, want := c.u64(), c.u32()
	if c.bad || got != f.size || size != uint64(f.size) || want != sum {
		return corruptf("file %s: received %d bytes with checksum %08x; its end says %d and %08x, the manifest %d",
			f.name, got, sum, size, want, f.size)
	}
	return nil
}

// next reads a frame within the idle timeout. It turns an abort frame into an error.
func (rc *receiver) next() (kind byte, payload []byte, err error) {
	_ = rc.conn.SetReadDeadline(time.Now().Add(rc.t.opts.SnapshotIdle))
	kind, payload, err = readFrame(rc.r, senderLimits, rc.buf)
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return 0, nil, fmt.Errorf("read snapshot: %w", err)
	}
	rc.buf = payload[:0]
	if kind == frameAbort {
		return 0, nil, fmt.Errorf("the sender gave up: %s", payload)
	}
	return kind, payload, nil
}

func (rc *receiver) expect(kind byte) ([]byte, error) {
	got, payload, err := rc.next()
	if err == nil && got != kind {
		err = corruptf("frame of type %d where type %d is due", got, kind)
	}
	return payload, err
}

// keepWorking sends working frames until stop is called. If the sender is gone, it ends rc.ctx.
func (rc *receiver) keepWorking() (stop func()) {
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		ticker := time.NewTicker(rc.t.opts.SnapshotIdle / 4)
		defer ticker.Stop()
		frame := appendFrame(nil, frameWorking, nil)
		for {
			select {
			case <-ticker.C:
				if rc.send(frame) != nil {
					rc.cancel()
				}
			case <-quit:
				return
			}
		}
	}()
	return func() { close(quit); <-done }
}

func (rc *receiver) send(frame []byte) error {
	rc.wmu.Lock()
	defer rc.wmu.Unlock()
	_ = rc.conn.SetWriteDeadline(time.Now().Add(rc.t.opts.WriteTimeout))
	_, err := rc.conn.Write(frame)
	return err
}

// drainTime is how long the receiver continues reading after a failure. Closing a connection with
// unread bytes resets it, and the reset could reach the sender before it has read the reason.
const drainTime = 2 * time.Second

// fail sends the reason to the sender and discards the bytes that still arrive.
func (rc *receiver) fail(kind byte, err error) {
	rc.free()
	payload := encodeStatus(statusOf(err), err.Error())
	if kind == frameAnswer {
		payload = encodeAnswer(statusOf(err), err.Error(), nil)
	}
	if rc.send(appendFrame(nil, kind, payload)) != nil {
		return
	}
	_ = rc.conn.SetReadDeadline(time.Now().Add(drainTime))
	_, _ = io.Copy(io.Discard, rc.r)
}
