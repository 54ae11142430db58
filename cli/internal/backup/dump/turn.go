package dump

import "sync"

// turn decides which partition writes to the backup's files. It is the one of which the most has
// come, so that complete partitions don't wait for those that have just begun.
type turn struct {
	mu     sync.Mutex
	free   sync.Cond
	taken  bool
	shares map[uint32]float64 // how much of each partition has come, 0 to 1; more if it is complete
}

func newTurn() *turn {
	t := &turn{shares: map[uint32]float64{}}
	t.free.L = &t.mu
	return t
}

// offer returns true if it becomes the partition's turn.
func (t *turn) offer(partition uint32, share float64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.shares[partition] = share
	if t.taken {
		return false
	}
	for _, other := range t.shares {
		if other > share {
			return false
		}
	}
	t.taken = true
	return true
}

// wait returns when it is the turn of a complete partition.
func (t *turn) wait(partition uint32) {
	const complete = 2
	t.mu.Lock()
	defer t.mu.Unlock()
	t.shares[partition] = complete
	for t.taken {
		t.free.Wait()
	}
	t.taken = true
}

// leave forgets a partition. had says whether it was its turn.
func (t *turn) leave(partition uint32, had bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.shares, partition)
	if had {
		t.taken = false
		t.free.Signal()
	}
}
