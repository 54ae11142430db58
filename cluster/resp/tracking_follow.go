package resp

import (
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// A replica that doesn't lead invalidates keys when it applies their changes, as the leader does.
// A key enters the table before it is read. The read, here or at the leader, finds at least the
// state that this replica has then. So the replica applies every change that the read has missed
// while the key is in the table. Two things remain:
//
//   - A reply from the leader's node may show changes that this replica hasn't applied. Such a
//     reply waits for the replica (catchUp), so that its invalidations come first.
//   - A replica may stop applying without knowing it: it is cut off, removed from its group, or
//     short of disk space. So the leaders are asked how far they are (auditTracked).
//
// Whenever the replica turns out to be behind, or that can't be decided, all keys of the partition
// are invalidated.

// auditEvery is the pause between two audits, and the time by which a replica may lag.
const auditEvery = 250 * time.Millisecond

// catchUp returns when the changes that a forwarded lane's replies may show are invalidated.
func (s *Server) catchUp(l *lane) {
	if !s.Tracks(l.ns.Name, l.partition) {
		return
	}
	if exec := s.backend.Executor(l.ns, l.partition); exec == nil || l.shown.Term == 0 || !exec.Reach(l.shown) {
		s.tracked.dropAll(partitionName{l.ns.Name, l.partition})
	}
}

// noteStaleRead tracks the keys that a client in BCAST mode reads from a follower without asking
// the leader (READONLY). The leader's message about a change may come before the follower applies
// it, so the client could cache the old value after that message.
func (c *conn) noteStaleRead(ns *Namespace, spec *command.Spec, args [][]byte) {
	mode := c.tracking.mode.Load()
	if mode == nil || !mode.bcast {
		return
	}
	for _, i := range spec.KeyPositions(nil, args) {
		exec := c.srv.backend.Executor(ns, ns.partition(args[i]))
		if exec != nil && !exec.Leading() && mode.covers(string(args[i])) {
			c.track(ns, args[i])
		}
	}
}

// auditTracked invalidates the keys of replicas that don't keep up with their leaders, until the
// server closes.
func (s *Server) auditTracked() {
	var due map[partitionName]command.ReadPoint
	for s.pause(auditEvery) {
		for at, point := range due {
			if !s.hasApplied(at, point) {
				s.tracked.dropAll(at)
			}
		}
		due = s.leadersProgress()
	}
}

// hasApplied reports whether this node's replica follows the point's leader and has reached it.
func (s *Server) hasApplied(at partitionName, point command.ReadPoint) bool {
	_, exec := s.replica(at)
	if exec == nil || point.Term == 0 {
		return false
	}
	here := exec.Progress()
	return here.Term == point.Term && here.Index >= point.Index && (point.History == 0 || here.History == point.History)
}

// replica returns this node's replica of a partition with its namespace, or a nil Executor.
func (s *Server) replica(at partitionName) (*Namespace, Executor) {
	ns, ok := s.backend.Namespace(at.namespace)
	if !ok || at.number >= ns.Partitions {
		return nil, nil
	}
	return ns, s.backend.Executor(ns, at.number)
}

// leadersProgress returns a point for each partition with tracked keys that this node doesn't lead.
// The point is zero if there is no replica here, or if no leader has answered.
func (s *Server) leadersProgress() map[partitionName]command.ReadPoint {
	points := make(map[partitionName]command.ReadPoint)
	followed := make(map[*Namespace][]int)
	for _, at := range s.tracked.partitions() {
		ns, exec := s.replica(at)
		if exec != nil && exec.Leading() {
			continue
		}
		if points[at] = (command.ReadPoint{}); exec != nil {
			followed[ns] = append(followed[ns], at.number)
		}
	}
	var mu sync.Mutex
	var group sync.WaitGroup
	for ns, numbers := range followed {
		group.Go(func() {
			replicas := s.statuses(ns, numbers, s.backend.Leader, 0)
			mu.Lock()
			defer mu.Unlock()
			for number, r := range replicas {
				if r.Leads {
					points[partitionName{ns.Name, number}] = command.ReadPoint{Term: r.Term, Index: r.Index, History: r.History}
				}
			}
		})
	}
	group.Wait()
	return points
}
