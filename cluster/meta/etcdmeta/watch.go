package etcdmeta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"github.com/zankv/zankv/cluster/meta"
)

// retryEvery is the pause before the next attempt to reach etcd.
const retryEvery = 500 * time.Millisecond

var (
	// errReplaced: etcd's content isn't the one that was followed so far, nor a backup of it.
	errReplaced = errors.New("etcd was emptied or replaced")
	// errRestored: etcd holds an earlier state of the content that was followed so far.
	errRestored = errors.New("etcd was restored from a backup")
)

// picture is a view under construction that a follower keeps in step with etcd. It is for one
// goroutine.
type picture interface {
	// reset clears the picture. All existing keys follow as changes.
	reset()
	apply(c change) error
	// pressing reports whether the changes since the last show must be shown at once. Others may
	// wait for showWithin.
	pressing() bool
	// show publishes the picture.
	show(at moment)
}

// moment says which state of etcd a picture has.
type moment struct {
	// revision is etcd's, and shown that of the view.
	revision, shown int64
	// replaced counts how often etcd was emptied or replaced.
	replaced int
	// frozen means that etcd doesn't answer, so the picture may be out of date.
	frozen bool
}

// showWithin is how long a change that isn't pressing may wait, so that later ones are shown
// together with it.
const showWithin = 500 * time.Millisecond

// follower keeps one picture in step with a range of keys. It is for one goroutine.
type follower struct {
	*Store
	picture
	what     string // the picture's name in logs
	from, to string // the range of keys, half open

	revision int64 // the picture contains every change up to here
	// shift is added to the revisions of views, so that they grow when etcd's has gone back.
	shift    int64
	replaced int
	frozen   bool
	uid      string
	trouble  string // last error logged
}

func (f *follower) publish() { f.show(moment{f.revision, f.revision + f.shift, f.replaced, f.frozen}) }

// setFrozen makes the next view a new one if the state changes. It reports whether it does.
func (f *follower) setFrozen(frozen bool) bool {
	if f.frozen == frozen || f.revision == 0 {
		return false
	}
	f.frozen = frozen
	f.shift++
	return true
}

// follow runs until the store is closed.
func (f *follower) follow() {
	log := f.log.With("of", f.what)
	for f.ctx.Err() == nil {
		err := f.run(log)
		if f.ctx.Err() != nil {
			return
		}
		if err = f.explain(err); err.Error() != f.trouble {
			f.trouble = err.Error()
			log.Warn("metadata can't be followed, continuing with the last view", "err", err, "revision", f.revision,
				"etcd", strings.Join(f.opts.Endpoints, ","))
		}
		select {
		case <-f.ctx.Done():
		case <-time.After(retryEvery):
		}
	}
}

// run lists the keys once and then watches them, until an error occurs.
func (f *follower) run(log *slog.Logger) error {
	ctx, cancel := f.endpoints.away.until(f.ctx, errAway)
	defer cancel()
	err := f.list(ctx)
	listed := err == nil
	if listed {
		err = f.watch(ctx, log)
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if f.ctx.Err() == nil && (!listed || ctx.Err() != nil) && f.setFrozen(true) {
		f.publish()
	}
	return err
}

// watch applies the changes after the listing. It ends if any member fails, because that may be the one that it uses.
func (f *follower) watch(ctx context.Context, log *slog.Logger) error {
	if f.trouble != "" {
		f.trouble = ""
		log.Info("metadata is followed again", "revision", f.revision)
	}
	ctx, cancel := f.endpoints.dropped.until(clientv3.WithRequireLeader(ctx), errDropped)
	var connection sync.WaitGroup
	defer connection.Wait()
	defer cancel()
	connection.Go(func() {
		// The watch would resume by itself after its last revision. If etcd was restored meanwhile and has
		// reached that revision again, the picture would never learn what was undone.
		f.client.ActiveConnection().WaitForStateChange(ctx, connectivity.Ready)
		cancel()
	})
	changes := f.client.Watch(ctx, f.from, clientv3.WithRange(f.to), clientv3.WithRev(f.revision+1))
	check := time.NewTicker(f.opts.CheckInterval)
	defer check.Stop()
	var soon <-chan time.Time
	for {
		select {
		case r, ok := <-changes:
			if !ok {
				return errors.New("the connection to etcd broke, or etcd ended the watch")
			}
			if err := f.take(r); err != nil {
				return err
			}
			if len(r.Events) == 0 {
				continue
			}
			if !f.pressing() {
				if soon == nil {
					soon = time.After(showWithin)
				}
				continue
			}
		case <-soon:
		case <-check.C:
			if err := f.checkSame(ctx); err != nil {
				return err
			}
			continue
		}
		soon = nil
		f.publish()
	}
}

// checkSame detects that etcd was replaced. The watch alone might not notice for long, because it
// waits for a revision that the new etcd hasn't reached. If etcd doesn't answer, checkSame returns
// nil: the watch resumes by itself.
func (f *follower) checkSame(ctx context.Context) error {
	r, err := f.get(ctx, f.keys.clusterMeta())
	if err != nil {
		return nil
	}
	return f.same(r.Header.Revision, r.Kvs)
}

// uidOf returns the UID in ClusterMeta, or "" if that key doesn't exist.
func uidOf(clusterMetas []*mvccpb.KeyValue) (string, error) {
	var cm clusterMeta
	for _, kv := range clusterMetas {
		if err := json.Unmarshal(kv.Value, &cm); err != nil {
			return "", fmt.Errorf("%w: key %s: %w", meta.ErrCorrupt, kv.Key, err)
		}
	}
	return cm.UID, nil
}

func (f *follower) same(revision int64, clusterMetas []*mvccpb.KeyValue) error {
	uid, err := uidOf(clusterMetas)
	if err != nil {
		return err
	}
	if f.uid != "" && uid != f.uid {
		return fmt.Errorf("cluster %s had UID %s in etcd and now has %q: %w", f.opts.ClusterID, f.uid, uid, errReplaced)
	}
	if revision < f.revision {
		why := errRestored
		if f.uid == "" {
			why = errReplaced
		}
		return fmt.Errorf("etcd's revision went back from %d to %d: %w", f.revision, revision, why)
	}
	f.uid = uid
	return nil
}

// list reads the range of keys, and ClusterMeta at the same revision.
func (f *follower) list(ctx context.Context) error {
	r, err := f.txn(ctx, "list "+f.what, nil, []clientv3.Op{
		clientv3.OpGet(f.keys.clusterMeta()),
		clientv3.OpGet(f.from, clientv3.WithRange(f.to)),
	}, nil)
	if err != nil {
		return err
	}
	clusterMetas := r.Responses[0].GetResponseRange().Kvs
	switch err := f.same(r.Header.Revision, clusterMetas); {
	case errors.Is(err, errRestored), errors.Is(err, errReplaced):
		f.log.Warn("taking over what etcd holds", "of", f.what, "reason", err)
		if errors.Is(err, errReplaced) {
			f.replaced++
		}
		f.shift += max(f.revision+1-r.Header.Revision, 0)
		f.uid, _ = uidOf(clusterMetas) // same has decoded it
	case err != nil:
		return err
	}
	f.setFrozen(false)
	f.reset()
	for _, kv := range r.Responses[1].GetResponseRange().Kvs {
		f.applyLogged(changeOf(kv))
	}
	f.revision = r.Header.Revision
	f.publish()
	return nil
}

func changeOf(kv *mvccpb.KeyValue) change {
	return change{key: string(kv.Key), value: kv.Value, revision: kv.ModRevision, lease: clientv3.LeaseID(kv.Lease)}
}

func (f *follower) applyLogged(c change) {
	if err := f.apply(c); err != nil {
		f.log.Error("metadata is unreadable", "err", err)
	}
}

// take applies one response of the watch. It contains complete revisions, in order.
func (f *follower) take(r clientv3.WatchResponse) error {
	if err := r.Err(); err != nil {
		return fmt.Errorf("watch from revision %d: %w", f.revision+1, err)
	}
	for _, e := range r.Events {
		c := changeOf(e.Kv)
		if e.Type != clientv3.EventTypePut {
			c.value = nil
		}
		if c.key == f.keys.clusterMeta() && c.value != nil {
			if err := f.same(c.revision, []*mvccpb.KeyValue{e.Kv}); err != nil {
				return err
			}
		}
		f.applyLogged(c)
		f.revision = c.revision
	}
	return nil
}

// clusterPicture builds a meta.View of the namespaces and nodes.
type clusterPicture struct {
	store   *Store
	builder *meta.Builder
}

func (p *clusterPicture) reset()               { p.builder = meta.NewBuilder() }
func (p *clusterPicture) pressing() bool       { return true }
func (p *clusterPicture) apply(c change) error { return p.store.keys.apply(p.builder, c) }

func (p *clusterPicture) show(at moment) {
	if at.frozen { // a node's health has its own check of etcd
		return
	}
	v, errs := p.builder.View(at.shown)
	v.Replaced = at.replaced
	for _, err := range errs {
		p.store.log.Error("namespace is not shown", "err", err)
	}
	p.store.Publish(v)
}

// clusterFollower returns the follower for all keys except those of changefeeds and placement
// drivers, which sort before and after the others.
func (s *Store) clusterFollower() *follower {
	return &follower{Store: s, picture: &clusterPicture{store: s}, what: "cluster", from: s.keys.afterFeeds(), to: s.keys.ordinaryDrivers()}
}
