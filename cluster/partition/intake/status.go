package intake

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// ReplicationStatus describes the senders and peers of a partition, as applied by one replica.
type ReplicationStatus struct {
	Leading    bool
	Replicates bool
	Watermark  int64
	Senders    []SenderState  // in order of id
	Peers      []PeerState    // in order of id
	Syncs      []SyncState    // in order of cluster
	Origins    Origins        // without those that are gone
	Forgotten  []store.Origin // those that are gone
	// ConflictRows is the number of records in the conflict log, and ConflictBytes the size of all
	// its rows. Diverged is the number of keys with an open record, counted once per source.
	ConflictRows, ConflictBytes, Diverged uint64
	// Outcomes counts the conflicts that were logged since this replica began to lead, by the name
	// of their conflict.Reason. It is nil on other replicas.
	Outcomes           map[string]uint64
	Applied, LastEvent event.Position
	Life               Life // of the partition itself
}

// SenderState is a sender, and how far its changes are in.
type SenderState struct {
	ID store.SenderID
	store.Sender
	Missing []Missing
	// NeedsSync is the reason why the sender has to do a full sync, or empty.
	NeedsSync string
}

// PeerState is a peer, and how far it has this partition's changes.
type PeerState struct {
	Cluster string
	store.Peer
}

// ReplicationStatus reads the partition's senders and peers. It works on any replica.
func (r *Receiver) ReplicationStatus() (p ReplicationStatus, err error) {
	err = r.core.Read(func(s *store.Store) error {
		var err error
		if p, err = r.readReplicationStatus(s); err != nil {
			return fmt.Errorf("partition %s: places: %w", r.opts.Name, err)
		}
		return nil
	})
	if err != nil {
		return ReplicationStatus{}, err
	}
	return p, nil
}

func (r *Receiver) readReplicationStatus(s *store.Store) (p ReplicationStatus, err error) {
	snap := s.Snapshot()
	defer snap.Close()
	state, err := snap.State()
	if err != nil {
		return p, err
	}
	p = ReplicationStatus{Leading: r.core.Leading(), Applied: state.Applied, LastEvent: state.LastEvent}
	p.Life = Life{History: state.History, Born: state.Born}
	if p.Leading {
		p.Outcomes = r.outcomes.byName()
	}
	if p.Watermark, err = snap.Watermark(); err != nil {
		return p, err
	}
	since, err := s.Replicates()
	if err != nil {
		return p, err
	}
	p.Replicates = !since.IsZero()
	origins, err := snap.Origins(r.opts.Cut)
	if err != nil {
		return p, err
	}
	if err := r.addSenders(&p, snap, origins); err != nil {
		return p, err
	}
	p.Origins.Time, p.Origins.Wall = state.Clock, state.Wall
	for _, o := range origins {
		if o.Gone {
			p.Forgotten = append(p.Forgotten, o)
		} else {
			p.Origins.Of = append(p.Origins.Of, o)
		}
	}
	err = snap.Peers(func(cluster string, at store.Peer) bool {
		p.Peers = append(p.Peers, PeerState{cluster, at})
		return true
	})
	if err != nil {
		return p, err
	}
	c, err := countsOf(s)
	p.ConflictRows, p.ConflictBytes, p.Diverged = c.records, c.bytes(), c.diverged
	return p, err
}

// addSenders adds the senders and their full syncs to a status that has the watermark.
func (r *Receiver) addSenders(p *ReplicationStatus, snap *store.Snapshot, origins []store.Origin) error {
	all := make(sources)
	err := snap.Senders(func(id store.SenderID, at store.Sender) bool {
		p.Senders, all[sourceOf(id)] = append(p.Senders, SenderState{ID: id, Sender: at}), &knownSender{id: id, at: at}
		return true
	})
	if err != nil {
		return err
	}
	r.assumeSkips(all)
	for i := range p.Senders {
		s := &p.Senders[i]
		at := &all[sourceOf(s.ID)].at
		s.Missing, s.NeedsSync = all.missing(at, origins), all.needsSync(at, p.Watermark)
	}
	records, err := all.syncRecords(snap)
	for _, cluster := range slices.Sorted(maps.Keys(records)) {
		p.Syncs = append(p.Syncs, SyncState{cluster, records[cluster], all.progress(cluster)})
	}
	return err
}

// outcomes counts logged conflicts by conflict.Reason.
type outcomes [32]uint64

func (o *outcomes) count(one *conflict.Outcome) {
	if one.Logged() && int(one.Reason) < len(o) {
		o[one.Reason]++
	}
}

// outcomeCounters are the leader's counts, for any goroutine.
type outcomeCounters struct {
	mu struct {
		sync.Mutex
		outcomes
	}
}

func (c *outcomeCounters) add(o *outcomes) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, n := range o {
		c.mu.outcomes[i] += n
	}
}

func (c *outcomeCounters) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.outcomes = outcomes{}
}

func (c *outcomeCounters) byName() map[string]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := make(map[string]uint64)
	for i, n := range c.mu.outcomes {
		if n > 0 {
			names[conflict.Reason(i).String()] = n
		}
	}
	return names
}
