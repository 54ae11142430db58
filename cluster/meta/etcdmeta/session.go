package etcdmeta

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cluster/meta"
)

// AllocateNodeID implements meta.Registry.
func (s *Store) AllocateNodeID(ctx context.Context) (meta.NodeID, error) {
	cm, err := s.advance(ctx, func(cm *clusterMeta) { cm.MaxRegID = meta.NextNodeID(cm.MaxRegID) })
	return cm.MaxRegID, err
}

// session is one registration of a node. One goroutine renews it.
type session struct {
	store   *Store
	node    meta.Node
	value   string // value of the presence key; unique to this registration
	since   int64  // presence.Since
	written int64  // revision at which the session last wrote the presence key
	lease   clientv3.LeaseID
	lost    chan struct{}
	cancel  context.CancelFunc
	done    chan struct{}
	once    sync.Once
}

var errTaken = fmt.Errorf("%w: another process has registered the node id", meta.ErrStale)

// RegisterNode implements meta.Registry.
func (s *Store) RegisterNode(ctx context.Context, n meta.Node) (meta.Session, error) {
	if err := n.Validate(); err != nil {
		return nil, err
	}
	ses := &session{store: s, node: n, lost: make(chan struct{}), done: make(chan struct{})}
	ses.since = time.Now().UnixNano()
	ses.value = encode(presence{Node: n, Instance: rand.Text(), Since: ses.since})
	if err := ses.put(ctx, nil); err != nil {
		return nil, err
	}
	var life context.Context
	life, ses.cancel = context.WithCancel(s.ctx)
	s.wg.Go(func() { ses.keep(life) })
	return ses, nil
}

// admit makes sure that this node id is never allocated again, even if etcd has lost its record of
// it.
func (s *Store) admit(ctx context.Context, id meta.NodeID) error {
	cm, _, err := s.clusterMeta(ctx)
	if err != nil || id <= cm.MaxRegID {
		return err
	}
	s.log.Warn("etcd doesn't know this node's id any more: it was emptied, or restored from an older backup. The node registers again", "node", id, "highest", cm.MaxRegID)
	_, err = s.advance(ctx, func(cm *clusterMeta) { cm.MaxRegID = max(cm.MaxRegID, id) })
	return err
}

// put takes a new lease and writes the node's keys under it. If expect isn't nil, it writes only if
// the presence key has this revision (0: it doesn't exist).
func (ses *session) put(ctx context.Context, expect *int64) error {
	s := ses.store
	if err := s.admit(ctx, ses.node.ID); err != nil {
		return err
	}
	lease, err := s.grant(ctx, s.opts.LeaseTTL)
	if err != nil {
		return err
	}
	key := s.keys.node(ses.node.ID)
	var cmps []clientv3.Cmp
	if expect != nil {
		cmps = append(cmps, clientv3.Compare(clientv3.ModRevision(key), "=", *expect))
	}
	r, err := s.txn(ctx, "register "+key, cmps, []clientv3.Op{
		clientv3.OpPut(key, ses.value, clientv3.WithLease(lease)),
		clientv3.OpPut(s.keys.addr(ses.node.ID), encode(ses.node)),
	}, nil)
	if err != nil {
		return err
	}
	if !r.Succeeded {
		return fmt.Errorf("etcdmeta: register node %d: %w", ses.node.ID, meta.ErrStale)
	}
	ses.lease, ses.written = lease, r.Header.Revision
	return nil
}

// keep renews the lease until life ends or another process takes over the registration.
func (ses *session) keep(life context.Context) {
	defer close(ses.done)
	log := ses.store.log.With("node", ses.node.ID)
	every := time.NewTicker(ses.store.opts.LeaseTTL / 3)
	defer every.Stop()
	well := true
	for {
		select {
		case <-life.Done():
			return
		case <-every.C:
		}
		switch err := ses.renew(life); {
		case err == nil && !well:
			log.Info("node is registered again")
			well = true
		case errors.Is(err, errTaken):
			log.Error("registration is lost", "err", err)
			close(ses.lost)
			return
		case err != nil && life.Err() == nil && well:
			log.Warn("registration can't be renewed; retrying", "err", err)
			well = false
		}
	}
}

// renew checks that the presence key is still this session's, and renews the lease. If the key or
// the lease is gone, it registers again. If another process registers between the check and the
// write, the write's comparison fails, and the next renewal reports the takeover.
func (ses *session) renew(ctx context.Context) error {
	s := ses.store
	r, err := s.get(ctx, s.keys.node(ses.node.ID))
	if err != nil {
		return err
	}
	var revision int64
	if len(r.Kvs) > 0 {
		kv := r.Kvs[0]
		revision = kv.ModRevision
		if string(kv.Value) != ses.value && !ses.follows(kv) {
			return fmt.Errorf("node %d: %w: %s", ses.node.ID, errTaken, who(kv.Value))
		}
		if string(kv.Value) != ses.value || clientv3.LeaseID(kv.Lease) != ses.lease { // it comes from a backup
			return ses.put(ctx, &revision)
		}
		if err := s.keepAlive(ctx, ses.lease); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
	}
	return ses.put(ctx, &revision)
}

// follows reports whether another presence key is older than this session. Only a restored etcd has
// such a key. The time decides where the revisions can't, because an earlier restoration set them back.
// If a wrong clock makes a second process look older, that process is the one that is told to stop.
func (ses *session) follows(kv *mvccpb.KeyValue) bool {
	var p presence
	return kv.ModRevision < ses.written || json.Unmarshal(kv.Value, &p) == nil && p.Since != 0 && p.Since < ses.since
}

// who describes the process that holds a presence key.
func who(value []byte) string {
	var p presence
	if err := json.Unmarshal(value, &p); err != nil {
		return "unreadable"
	}
	return fmt.Sprintf("%s (%s) with raft at %s", p.BroadcastAddr, p.Hostname, p.RaftAddr)
}

// Lost implements meta.Session.
func (ses *session) Lost() <-chan struct{} { return ses.lost }

// Close implements meta.Session. If another process has taken over, its presence key stays, because
// it isn't under this lease.
func (ses *session) Close(ctx context.Context) error {
	var err error
	ses.once.Do(func() {
		ses.cancel()
		<-ses.done
		err = ses.store.revoke(ctx, fmt.Sprintf("end presence of node %d", ses.node.ID), ses.lease)
	})
	return err
}
