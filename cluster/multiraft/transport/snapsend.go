package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"
)

// sender sends one snapshot.
type sender struct {
	t     *Transport
	to    NodeID
	ctx   context.Context
	conn  net.Conn
	dir   string
	offer *offer
	files []file
	held  map[int]held // by index; set before answered is closed

	buf   []byte // buffer for one data frame: the header and dataStep bytes
	sums  []byte // the checksums of the files done so far
	done  int64  // their bytes
	moved int64  // those of them that were sent

	broken bool // a write has failed

	answered chan struct{} // closed when the receiver has accepted the snapshot
	ended    chan struct{} // closed when listen has returned
	// err is the result of listen, set before ended is closed. It is nil if the receiver reported
	// success.
	err error
}

func newSender(ctx context.Context, t *Transport, to NodeID, conn net.Conn, dir string, m manifest) *sender {
	return &sender{
		t: t, to: to, ctx: ctx, conn: conn, dir: dir, offer: m.offer, files: m.files, held: map[int]held{}, buf: make([]byte, headerSize+dataStep),
		answered: make(chan struct{}), ended: make(chan struct{}),
	}
}

// run sends the snapshot and returns the outcome. An error from the receiver takes precedence over
// a local one, because it explains why the connection broke.
func (s *sender) run(manifest []byte) error {
	go func() {
		defer close(s.ended)
		s.err = s.listen()
		_ = s.conn.SetWriteDeadline(aLongTimeAgo) // abort a pending write: nobody needs it any more
	}()
	streamed := make(chan error)
	go func() {
		defer stepBack()()
		streamed <- s.stream(manifest)
	}()
	err := <-streamed
	if err != nil {
		if !s.broken {
			s.abort(err)
		}
		// The receiver's reason may still be on its way. Wait for it only briefly.
		_ = s.conn.SetReadDeadline(time.Now().Add(time.Second))
	}
	<-s.ended
	var remote *RemoteError
	if err == nil || errors.As(s.err, &remote) {
		return s.err
	}
	return err
}

// listen reads the receiver's frames until the result. It returns nil only for a result with
// StatusOK.
func (s *sender) listen() error {
	r := bufio.NewReaderSize(s.conn, 4096)
	answered := false
	for {
		_ = s.conn.SetReadDeadline(time.Now().Add(s.t.opts.SnapshotIdle))
		kind, payload, err := readFrame(r, receiverLimits, nil)
		if err != nil {
			return fmt.Errorf("transport: no result from node %d: %w", s.to, err)
		}
		if kind == frameWorking {
			continue
		}
		status, reason, all, err := decodeStatus(kind, payload)
		switch {
		case err != nil:
			return err
		case status != StatusOK:
			return &RemoteError{Node: s.to, Status: status, Reason: reason}
		case (kind == frameAnswer) == answered:
			return corruptf("node %d has sent a frame of type %d out of turn", s.to, kind)
		case kind == frameResult:
			return nil
		}
		answered = true
		for _, h := range all {
			s.held[h.index] = h
		}
		close(s.answered)
	}
}

// stream writes the manifest, the files and the end frame.
func (s *sender) stream(manifest []byte) error {
	if err := s.write(appendFrame(nil, frameManifest, manifest)); err != nil {
		return err
	}
	select {
	case <-s.answered:
	case <-s.ended:
		return nil // run takes the reason from s.err
	}
	for i, f := range s.files {
		if err := s.file(i, f); err != nil {
			return err
		}
	}
	end := le.AppendUint32(nil, uint32(len(s.files)))
	end = le.AppendUint64(end, uint64(s.done))
	end = le.AppendUint32(end, checksum(s.sums))
	if s.offer.rsync != nil && s.moved > 0 {
		s.t.log.Warn("rsync hasn't fetched all of a snapshot, the rest was sent as without rsync: the other node's log says why, unless it is of an earlier release",
			"to", uint64(s.to), "bytes", s.moved)
	}
	return s.write(appendFrame(s.buf[:0], frameEnd, end))
}

func (s *sender) file(index int, f file) (err error) {
	opened, err := os.Open(filepath.Join(s.dir, f.name))
	if err != nil {
		return fmt.Errorf("transport: read snapshot: %w", err)
	}
	defer func() { _ = opened.Close() }()
	in := s.t.inSteps(opened)
	from, err := s.verify(in, index, f)
	if err != nil {
		return fmt.Errorf("transport: read snapshot: %w", err)
	}
	begin := le.AppendUint32(nil, uint32(index))
	if from.size > 0 {
		begin = le.AppendUint64(begin, uint64(from.size))
	}
	if err := s.write(appendFrame(s.buf[:0], frameFile, begin)); err != nil {
		return err
	}
	sum, err := s.data(in, f, from)
	if err != nil {
		return err
	}
	s.done += f.size
	end := le.AppendUint64(nil, uint64(f.size))
	end = le.AppendUint32(end, sum)
	s.sums = le.AppendUint32(s.sums, sum)
	return s.write(appendFrame(s.buf[:0], frameFileEnd, end))
}

// verify compares the bytes that the receiver holds with the file's. If they are equal, it returns
// them, and in continues behind them. Otherwise the file is sent from its beginning.
func (s *sender) verify(in io.ReadSeeker, index int, f file) (from held, err error) {
	theirs, ok := s.held[index]
	if !ok || theirs.size > f.size {
		return held{}, nil
	}
	ours, err := digest(in, theirs.size)
	if err == nil && ours.digest == theirs.digest {
		return ours, nil
	}
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) { // data reports a file that is too short
		return held{}, err
	}
	_, err = in.Seek(0, io.SeekStart)
	return held{}, err
}

// data sends the file's bytes behind those that the receiver holds, exactly as many as the
// manifest says. It returns the checksum of the whole file.
func (s *sender) data(in io.ReadSeeker, f file, from held) (sum uint32, err error) {
	sum = from.sum
	for at := from.size; at < f.size; {
		step := s.buf[headerSize:][:min(f.size-at, s.t.limit.step())]
		n, err := io.ReadFull(in, step)
		at += int64(n)
		if err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				return 0, errShort(f, at)
			}
			return 0, fmt.Errorf("transport: read snapshot: %w", err)
		}
		if err := s.t.limit.wait(s.ctx, n); err != nil {
			return 0, err
		}
		sum = addChecksum(sum, step)
		putHeader(s.buf, frameData, 0, step)
		if err := s.write(s.buf[:headerSize+n]); err != nil {
			return 0, err
		}
		s.moved += int64(n)
		s.t.metrics.snapSentBytes.Add(uint64(n))
	}
	return sum, nil
}

// write writes within the idle timeout. It may overwrite the past deadline that listen sets at the
// end. That is harmless: it can happen only once, and the next call finds ended closed or fails by
// itself.
func (s *sender) write(b []byte) error {
	select {
	case <-s.ended:
		return net.ErrClosed
	default:
	}
	_ = s.conn.SetWriteDeadline(time.Now().Add(s.t.opts.SnapshotIdle))
	if _, err := s.conn.Write(b); err != nil {
		s.broken = true
		return fmt.Errorf("transport: write snapshot: %w", err)
	}
	return nil
}

// abort sends the receiver the reason why the transfer stops.
func (s *sender) abort(err error) {
	_ = s.write(appendFrame(nil, frameAbort, []byte(clip(err.Error()))))
}
