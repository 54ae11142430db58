package intake

import (
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/store"
)

// ExpiryCutoff returns the time (ms) up to which expired keys may be removed. wall is the current
// time.
//
// A key is absent for everybody from its expiry on. But another cluster can prolong it until its own
// wall clock is past the expiry, and that change must still find the key's content here. The
// watermark follows hybrid clocks, which may be ahead of a wall clock by MaxClockOffset. So the row
// stays that much longer, unless the other clusters have reported their wall clocks.
func (r Hooks) ExpiryCutoff(wall int64) int64 {
	if !r.replicates {
		return wall
	}
	passed := time.Duration(r.core.Store().Watermark()).Milliseconds()
	cutoff := min(wall, passed, max(passed-r.opts.Replication.MaxClockOffset.Milliseconds(), r.sinking.slowestWall-1))
	r.sinking.highestCutoff = max(r.sinking.highestCutoff, cutoff)
	return cutoff
}

// slowestWall returns a time (ms) that the wall clocks of all other clusters had reached before any
// change that is still to come. It returns 0 if one of them is unknown.
func (r *Receiver) slowestWall(now time.Time) (int64, error) {
	origins, err := r.origins()
	if err != nil || slices.ContainsFunc(origins, unheard) {
		return 0, err
	}
	least := now.UnixMilli()
	for _, held := range r.senders {
		if r.shares(held.id, &held.at) {
			least = min(least, held.wall)
		}
	}
	if r.core.ClosedToClients() {
		return least, nil
	}
	// A switchover makes a sender of a standby at any moment, without a full sync.
	err = r.core.Store().Peers(func(cluster string, _ store.Peer) bool {
		if r.senderCounts[cluster] == 0 {
			least = 0
		}
		return least > 0
	})
	return least, err
}

// noteSynced records the time up to which the changes of all other clusters are here. It is called
// when a full sync has ended, and for a new leader, which can't know when the last one did.
//
// A snapshot lacks the expired keys that its sender has removed, and a third cluster may still have
// their rows. If a client creates such a key here, the write must name a time after the key's end.
// Otherwise it joins the expired row there, and is lost. The watermark doesn't suffice, because it
// rises only after the peers have confirmed.
func (r *Receiver) noteSynced() error {
	origins, err := r.origins()
	if err != nil {
		return fmt.Errorf("partition %s: origins: %w", r.opts.Name, err)
	}
	origins = slices.DeleteFunc(origins, func(o store.Origin) bool { return o.Gone })
	if len(origins) == 0 {
		return nil
	}
	until := r.core.Store().State().Clock
	for _, o := range origins {
		until = min(until, o.Time)
	}
	r.syncedUntil = max(r.syncedUntil, until)
	return nil
}
