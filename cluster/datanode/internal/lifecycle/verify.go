package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition"
)

// The transport's checksums prove that a copy equals the sender's files, damage included. So the receiver
// reads every block of a snapshot, however it came, before raft hears of it. If the copy is bad, the
// sender checks its own store. If that is damaged, the sender retires, and the next leader sends. If not,
// the receiver's disk is to blame, and the sender waits longer before each further attempt.

const (
	firstCopyPause   = time.Second
	longestCopyPause = 10 * time.Minute
)

var errUnwanted = errors.New("the replica no longer waits for this copy")

type copyTo struct {
	group uint64
	node  transport.NodeID
}

// TakeCopy verifies a snapshot that has arrived in dir, and passes it to raft or to a rebuild.
func (rs *Rebuilds) TakeCopy(ctx context.Context, s transport.SnapshotHeader, dir string) error {
	b, _ := rs.get(s.Group)
	group := rs.o.Raft.Group(s.Group)
	err := partition.VerifyCopy(ctx, rs.stores.open, dir)
	if rs.o.Raft.Group(s.Group) != group { // its successor has cleared the directory away
		return errUnwanted
	}
	if b.standIn != nil && (err == nil || partition.IsDamage(err)) {
		err = errors.Join(err, countCopy(filepath.Dir(dir)))
		defer rs.poke()
	}
	if err == nil && b.standIn != nil {
		err = b.standIn.Fits(dir)
	}
	if err == nil {
		err = datadir.NameCopy(filepath.Dir(dir))
	}
	switch {
	case partition.IsDamage(err):
		return fmt.Errorf("%w: the copy is damaged: %w", transport.ErrCorrupt, err)
	case err != nil:
		return err
	case b.standIn == nil:
		return rs.o.Raft.DeliverSnapshot(s.Group, s.Message, dir)
	}
	err = errUnwanted
	rs.change(s.Group, func(now *rebuild) {
		if now.standIn == b.standIn && now.arrived == "" {
			now.standIn.Group().AskForState(false)
			now.arrived, err = dir, nil
		}
	})
	return err
}

// StoredFile is transport.Options.Stored. A copy shares no file with a damaged store.
func StoredFile(dir, name string) string {
	if datadir.HasFile(filepath.Dir(dir), damagedFile) {
		return ""
	}
	return partition.StoredFile(dir, name)
}

// Sender is the transport as raft uses it.
type Sender struct {
	*transport.Transport
	Table  *replicas.Table
	pauses sync.Map // copyTo → the last time.Duration
}

// SendSnapshot implements multiraft.Sender. Raft makes no further attempt before it returns.
func (s *Sender) SendSnapshot(ctx context.Context, to transport.NodeID, h transport.SnapshotHeader, dir string) error {
	err := s.Transport.SendSnapshot(ctx, to, h, dir)
	pauses, key := &s.pauses, copyTo{h.Group, to}
	if err == nil {
		pauses.Delete(key)
	}
	if !badCopy(err) {
		return err
	}
	r := s.Table.ReplicaOfGroup(h.Group)
	if r == nil {
		return err
	}
	if r.CheckSender(ctx); r.Damage() == nil {
		pause := firstCopyPause
		if last, ok := pauses.Load(key); ok {
			pause = min(2*last.(time.Duration), longestCopyPause)
		}
		pauses.Store(key, pause)
		_ = wait.For(ctx, pause)
	}
	return err
}

// badCopy reports whether a snapshot failed because its files were damaged, or couldn't be read here.
func badCopy(err error) bool {
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok {
		return remote.Status == transport.StatusCorrupt
	}
	_, local := errors.AsType[*fs.PathError](err)
	return local
}
