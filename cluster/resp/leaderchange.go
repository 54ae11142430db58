package resp

import "sync"

// leaderNotifier wakes those who wait for a partition's next leader.
type leaderNotifier struct {
	mu   sync.Mutex
	next map[partitionName]chan struct{} // closed when the partition has another leader
}

type partitionName struct {
	namespace string
	number    int
}

// after returns a channel that is closed when a partition gets another leader from now on.
func (n *leaderNotifier) after(at partitionName) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	next := n.next[at]
	if next == nil {
		if n.next == nil {
			n.next = make(map[partitionName]chan struct{})
		}
		next = make(chan struct{})
		n.next[at] = next
	}
	return next
}

func (n *leaderNotifier) tell(at partitionName) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if next := n.next[at]; next != nil {
		close(next)
		delete(n.next, at)
	}
}

// LeaderChanged tells the server that Backend.Leader names another leader of a partition than
// before. Commands that wait for a leader then continue at once, and so do those that were forwarded
// to the former leader and are known to have changed nothing. Clients forget the keys of the
// partition that they have cached. LeaderChanged doesn't block.
func (s *Server) LeaderChanged(namespace string, partition int) {
	s.tracked.dropAll(partitionName{namespace, partition})
	s.channels.Lost(namespace) // what the former leader hasn't told
	s.news.tell(partitionName{namespace, partition})
	s.forwarder.expire(s.now())
}
