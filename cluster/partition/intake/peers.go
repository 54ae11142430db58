package intake

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// maxPeers bounds the number of clusters that take a partition's changes.
const maxPeers = 64

// ConfirmPeer registers a cluster that takes this partition's changes, or records the time (ns) up
// to which it has them. That time never falls. The first peer makes the partition keep tombstones,
// which takes a barrier. since is the entry from which on it keeps them. Errors are Replay's.
//
// Even a call that brings nothing new writes an entry if none was written for long. Only entries
// advance the partition's clock (State), and that clock is all that a peer of an idle partition can
// be told to have. A replica's own clock promises nothing: the next leader's clock may be behind,
// and the leader's last writes may not have reached this replica.
func (r *Receiver) ConfirmPeer(ctx context.Context, cluster string, time int64) (since event.Position, err error) {
	if cluster == "" || cluster == r.opts.Cluster {
		return since, fmt.Errorf("partition %s: peer %q: %w: want another cluster's id", r.opts.Name, cluster, ErrMalformed)
	}
	registered := true
	err = r.core.Run(ctx, r.task(Reads, peerRowKey(cluster), func() (Ending, error) {
		at, known, err := r.peerAt(cluster)
		registered = known && r.replicates
		if err != nil || !registered || at.Confirmed >= time && !r.atRest(time == 0) {
			return Unchanged, err
		}
		return r.confirmPeer(cluster, max(time, at.Confirmed)), nil
	}))
	if err == nil && !registered {
		err = r.registerPeer(ctx, cluster, time)
	}
	if err == nil {
		since, err = r.replicatesSince()
	}
	if err != nil {
		return event.Position{}, fmt.Errorf("partition %s: peer %s: %w", r.opts.Name, cluster, err)
	}
	return since, nil
}

// restsAfter is how far the partition's clock may fall behind before an entry is written just to
// advance it. opensAfter holds for a link that opens. After a growth, its target may wait for a
// time that only a sibling of this partition has reached, and count writes as missing until then.
const (
	restsAfter = 30 * time.Second
	opensAfter = 50 * time.Millisecond
)

func (r *Receiver) atRest(opens bool) bool {
	most := restsAfter
	if opens {
		most = opensAfter
	}
	return r.core.Idle() && r.opts.Clock().UnixNano()-r.core.Store().State().Clock > int64(most)
}

// registerPeer registers a new peer. It is a barrier, because that may be the first one.
func (r *Receiver) registerPeer(ctx context.Context, cluster string, time int64) error {
	return r.core.Run(ctx, r.task(Barrier, peerRowKey(cluster), func() (Ending, error) {
		if err := r.Restored().refuse(); err != nil {
			return 0, err
		}
		at, known, err := r.peerAt(cluster)
		if err == nil && !known {
			err = r.admitPeer()
		}
		if err != nil {
			return 0, err
		}
		r.switchOn(r.core.Open())
		return r.confirmPeer(cluster, max(time, at.Confirmed)), nil
	}))
}

func (r *Receiver) confirmPeer(cluster string, time int64) Ending {
	r.moveRow(r.core.Open(), move{rowKey: peerRowKey(cluster), switches: true}, store.PeerChange(cluster, &store.Peer{Confirmed: time}))
	return Written
}

// RemovePeer forgets a peer, if it is registered. From then on no tombstone is kept for it. Errors
// are Replay's.
func (r *Receiver) RemovePeer(ctx context.Context, cluster string) error {
	rowKey := peerRowKey(cluster)
	err := r.core.Run(ctx, r.task(Writes, rowKey, func() (Ending, error) {
		_, known, err := r.peerAt(cluster)
		if err != nil || !known {
			return Unchanged, err
		}
		r.moveRow(r.core.Open(), move{rowKey: rowKey}, store.PeerChange(cluster, nil))
		return Written, nil
	}))
	if err != nil {
		return fmt.Errorf("partition %s: peer %s: %w", r.opts.Name, cluster, err)
	}
	return nil
}

func (r *Receiver) peerAt(cluster string) (at store.Peer, known bool, err error) {
	err = r.core.Store().Peers(func(id string, p store.Peer) bool {
		if id == cluster {
			at, known = p, true
		}
		return !known
	})
	return at, known, err
}

func (r *Receiver) admitPeer() error {
	n := 0
	err := r.core.Store().Peers(func(string, store.Peer) bool { n++; return true })
	if err == nil && n >= maxPeers {
		err = refusal(RefusedState, nil, "%d peers are registered, and there can be no more: remove those that are gone", n)
	}
	return err
}

func (r *Receiver) replicatesSince() (since event.Position, err error) {
	err = r.core.Read(func(s *store.Store) (err error) {
		since, err = s.Replicates()
		return err
	})
	return since, err
}
