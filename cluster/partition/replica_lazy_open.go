package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/store"
)

// A node that starts has a store to open for each replica, and the engine needs some milliseconds of
// processor time for each. Only leaders need theirs at once. So a replica can join its raft group
// first (Options.StoreTurns). It opens the store when it becomes the leader, when somebody reads it, when
// many entries wait for it, or when it is the replica's turn.
//
// The replica then tells raft a position from the file positionFile, with the configuration there. The
// file is written after the store has the position durably, so the store has at least that. Its content
// is only a hint, and needs no sync:
//
//   - If it is missing or torn, the store is opened at once.
//   - If the log doesn't have the position, the store is opened at once. Then multiraft finds out
//     what was lost.
//   - If the store is further, raft delivers some entries again, and applyCommitted skips them. Raft
//     does the same after a crash, because the store loses what wasn't flushed.
//   - It lies in the store's folder, so it disappears with the store when a snapshot is installed.
//
// Until the store is open, the replica's goroutine holds the state lock, and whoever needs the store
// waits for that lock.

const positionFile = "position"

// positionFile, little-endian:
//
//	offset  size
//	0       1     format, 01
//	1       8     term
//	9       8     index
//	17            ConfState, raft's
//	        4     CRC-32C of everything before it
const positionFixed = 17

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (a *applier) positionPath() string { return filepath.Join(a.opts.Dir, storeDir, positionFile) }

// notePosition writes positionFile. The store must have the state durably. A failure costs the next
// start some time, and nothing else.
func (a *applier) notePosition(s *store.State) {
	le := binary.LittleEndian
	b := le.AppendUint64(le.AppendUint64([]byte{1}, s.Applied.Term), s.Applied.Index)
	b = append(b, s.ConfState...)
	_ = os.WriteFile(a.positionPath(), le.AppendUint32(b, crc32.Checksum(b, castagnoli)), 0o600)
}

// notedPosition returns the position and the configuration in positionFile, or false if it has none.
func (a *applier) notedPosition() (s store.State, ok bool) {
	b, err := os.ReadFile(a.positionPath())
	end := len(b) - crc32.Size
	if err != nil || end < positionFixed || b[0] != 1 || binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return s, false
	}
	s.Applied = event.Position{Term: binary.LittleEndian.Uint64(b[1:]), Index: binary.LittleEndian.Uint64(b[9:])}
	s.ConfState = b[positionFixed:end]
	return s, true
}

// mayOpenLate returns the state with which the replica can join its group before its store is open.
func (a *applier) mayOpenLate() (store.State, bool) {
	if a.opts.StoreTurns == nil {
		return store.State{}, false
	}
	s, ok := a.notedPosition()
	return s, ok && !s.Applied.IsZero() && a.logHas(s.Applied)
}

func (a *applier) logHas(p event.Position) bool {
	term, err := a.log.Term(p.Index)
	return err == nil && term == p.Term
}

// Late reports whether the store isn't open yet, because nothing has needed it since the start.
func (a *applier) Late() bool { return a.late.Load() }

// need asks for the store, if it isn't open yet.
func (a *applier) need() {
	if !a.late.Load() {
		return
	}
	wakeup.Send(a.needed)
}

// hold takes the state lock shared. If the store isn't open yet, hold asks for it and waits.
func (a *applier) hold() {
	a.need()
	a.state.RLock()
}

// openLate opens the store when it is needed. It returns false if the replica can't go on, or is
// closed first.
func (r *Replica) openLate() bool {
	open := r.awaitNeed()
	if open {
		if err := r.openNoted(); err != nil {
			r.opts.Fatal(fmt.Errorf("open %s: %w", r.name, err))
			open = false
		}
	}
	r.late.Store(false)
	r.state.Unlock()
	if open {
		r.noteApplied()
		r.box.poke() // awaitNeed has left work there
	} else {
		r.replies.failLanes(r.box.close())
	}
	return open
}

// awaitNeed returns true when the store is needed, or false when the replica is closed.
func (r *Replica) awaitNeed() bool {
	for r.followsWithoutStore() {
		select {
		case <-r.stop:
			return false
		case <-r.needed:
			return true
		case <-r.opts.StoreTurns:
			return true
		case <-r.box.wake:
		}
	}
	return true
}

// followsWithoutStore does what a follower without a store can do. It returns false if there is more
// to do.
func (r *Replica) followsWithoutStore() bool {
	r.box.Lock()
	work := &r.box.arrivals
	leads := slices.ContainsFunc(work.leadership, func(l multiraft.Leadership) bool { return l.Leading })
	if leads || len(work.calls)+len(work.unblocks) > 0 || r.backlog.Load() > replayBytes {
		r.box.Unlock()
		return false
	}
	leadership, lanes := work.leadership, work.lanes
	work.leadership, work.lanes = nil, nil
	r.box.Unlock()
	for _, l := range leadership {
		r.noteLeadership(l)
	}
	r.replies.failLanes(lanes)
	return true
}

// openNoted opens the store of a replica that has told raft the noted position. If a snapshot has
// arrived meanwhile, replaceStore installs it later.
func (a *applier) openNoted() error {
	if err := a.openStore(); err != nil {
		return err
	}
	err := a.checkNoted()
	if err == nil {
		err = a.markStart()
	}
	if err != nil {
		err = closeAfter(err, a.state.engine)
		a.store = nil
	}
	return err
}

// checkNoted finds out whether raft could begin at the noted position.
func (a *applier) checkNoted() error {
	state, noted := a.store.State(), a.applied.Load()
	if state.Applied.Index < noted {
		return fmt.Errorf("%w: it holds %s, and index %d was durable", multiraft.ErrStateLost, state.Applied, noted)
	}
	if !a.logHas(state.Applied) {
		err := fmt.Errorf("the log lacks %s, which the store has. Start the node again: it will align the log", state.Applied)
		return errors.Join(err, durable.Remove(a.positionPath()))
	}
	if state.Applied.Index > noted {
		a.notePosition(&state)
	}
	a.flushed.Store(state.Applied.Index)
	return nil
}
