package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// SnapshotHeader describes a snapshot.
type SnapshotHeader struct {
	Group uint64
	// Message is the marshalled MsgSnap that raft gets once the files have arrived, at most 16 MiB.
	Message []byte
}

// RestName is the folder beside that of a snapshot in which the transport leaves the files of a
// transfer that broke off. The next transfer of the same parent folder goes on with them. The
// handler removes the folder when its group needs no snapshot.
const RestName = "in-rest"

// SnapshotHandler receives snapshots. After each BeginSnapshot that accepts, exactly one of
// FinishSnapshot and AbortSnapshot follows, from the same goroutine.
type SnapshotHandler interface {
	// BeginSnapshot decides whether to accept a snapshot, and in which directory its files go. dir
	// must not exist, but its parent must. The handler may keep the header. If accept is false, the
	// sender learns that the snapshot isn't wanted. The text of an error is sent to the sender.
	BeginSnapshot(from NodeID, h SnapshotHeader) (dir string, accept bool, err error)
	// FinishSnapshot takes over dir, whose files are complete, checked and synced. The sender
	// learns of success only after FinishSnapshot has returned nil. If it fails, dir is removed and
	// the sender gets the error's text. It may take long, because the sender waits.
	FinishSnapshot(from NodeID, h SnapshotHeader, dir string) error
	// AbortSnapshot reports that the transfer has failed. dir is gone: what has arrived is in
	// RestName or removed.
	AbortSnapshot(from NodeID, h SnapshotHeader, dir string, err error)
}

// politeness is the nice value of threads that move snapshots. Without other work they get all
// processors. Beside clients that keep the node busy, they get a tenth of a client's share.
const politeness = 10

// manifest describes a snapshot and its files.
type manifest struct {
	header SnapshotHeader
	offer  *offer // nil from earlier releases
	files  []file
}

// file is one file of a snapshot.
type file struct {
	name string // a single path element
	size int64
	mode fs.FileMode // permission bits
}

// listFiles lists the files of a snapshot directory, which must contain only regular files.
func listFiles(dir string) ([]file, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("transport: list snapshot: %w", err)
	}
	if len(entries) > maxFiles {
		return nil, fmt.Errorf("transport: snapshot %s has %d files, at most %d", dir, len(entries), maxFiles)
	}
	files := make([]file, 0, len(entries))
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return nil, fmt.Errorf("transport: list snapshot: %w", err)
		}
		if !info.Mode().IsRegular() {
			return nil, fmt.Errorf("transport: snapshot holds %s, which is not a regular file (%s)",
				filepath.Join(dir, e.Name()), info.Mode())
		}
		files = append(files, file{name: e.Name(), size: info.Size(), mode: info.Mode().Perm()})
	}
	return files, nil
}

// SendSnapshot sends the files in dir to a node. dir must be flat and must not change meanwhile.
// nil means that the other node's handler has taken the files over. If Options.OutgoingSnapshots
// transfers are running already, SendSnapshot waits for one to finish or for ctx to end.
//
// Errors are a *RemoteError from the other node (StatusBusy, StatusRefused, StatusDiskFull, …),
// ErrUnknownNode, ErrClosed, the error of ctx, or a local failure. After any error the transfer
// may be repeated, also from another node. It then skips what the receiver holds. If the error
// isn't a *RemoteError, the other node may have taken the snapshot nevertheless.
func (t *Transport) SendSnapshot(ctx context.Context, to NodeID, h SnapshotHeader, dir string) error {
	err := t.sendSnapshot(ctx, to, h, dir)
	if err != nil {
		return fmt.Errorf("send snapshot of group %d to node %d: %w", h.Group, to, err)
	}
	t.metrics.snapSent.Add(1)
	return nil
}

func (t *Transport) sendSnapshot(ctx context.Context, to NodeID, h SnapshotHeader, dir string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	select {
	case t.outgoing <- struct{}{}:
		defer func() { <-t.outgoing }()
	case <-ctx.Done():
		return t.contextError(ctx, ctx.Err())
	}
	if !t.begin() {
		return ErrClosed
	}
	defer t.wg.Done()
	files, err := listFiles(dir)
	if err != nil {
		return err
	}
	m := manifest{header: h, offer: &offer{rsync: t.rsyncSource(dir)}, files: files}
	encoded, err := encodeManifest(m)
	if err != nil {
		return err
	}
	conn, err := t.connect(ctx, to, kindSnapshot)
	if err != nil {
		return t.contextError(ctx, err)
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	s := newSender(ctx, t, to, conn, dir, m)
	return t.contextError(ctx, s.run(encoded))
}

// contextError replaces an error that was only a consequence of the end of ctx by the reason for that
// end. An answer from the other node takes precedence.
func (t *Transport) contextError(ctx context.Context, err error) error {
	var remote *RemoteError
	switch {
	case err == nil || ctx.Err() == nil || errors.As(err, &remote):
		return err
	case t.ctx.Err() != nil:
		return ErrClosed
	}
	return context.Cause(ctx)
}

// begin registers the caller's goroutine, so that Close waits for it. It returns false if the
// transport is closed.
func (t *Transport) begin() bool {
	t.peers.RLock()
	defer t.peers.RUnlock()
	if t.peers.closed {
		return false
	}
	t.wg.Add(1)
	return true
}

// errShort reports a file that ended before its size in the manifest.
func errShort(f file, got int64) error {
	return fmt.Errorf("transport: snapshot file %s has %d bytes, the manifest says %d: it must not change while it is sent: %w",
		f.name, got, f.size, io.ErrUnexpectedEOF)
}
