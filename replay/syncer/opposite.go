package syncer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/peer/equal"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// oppositeEvery is the pause between two looks at the opposite link.
const oppositeEvery = 5 * time.Second

// opposite is the link from a syncer's target to its source. An operator who reverses the direction of syncer nodes
// leaves it behind. Its changefeeds then lack an owner, and both clusters keep expired keys for it.
type opposite struct {
	s       *Syncer
	target  *equal.Cluster
	nodes   *client.Client // of the target, like feeds
	feeds   *admin.Client
	backlog backlog
	// warned has the last warning about each namespace.
	warned map[string]string
	// ended has the namespaces of whose link nothing is left that this syncer may remove.
	ended map[string]bool
}

func openOpposite(s *Syncer) (_ *opposite, err error) {
	o, dial := &opposite{s: s, warned: map[string]string{}, ended: map[string]bool{}}, s.o.toTarget()
	if o.target, err = equal.DialWith(s.o.TargetDial, s.o.Target, dial...); err != nil {
		return nil, err
	}
	if o.feeds, err = admin.Dial(s.o.Target, dial...); err != nil {
		return nil, errors.Join(err, o.target.Close())
	}
	log, err := worker.NewFeedSource(worker.FeedSourceOptions{
		Cluster: s.targetID, Nodes: s.o.Target, Dial: dial, Logger: s.log, Checksums: true,
	})
	if err != nil {
		return nil, errors.Join(err, o.target.Close(), o.feeds.Close())
	}
	o.nodes = client.New(client.Options{Nodes: s.o.Target, GRPC: dial})
	o.backlog = backlog{from: o.target, to: s.leaders, log: log, read: map[logID]span{}}
	return o, nil
}

func (o *opposite) close() error {
	return errors.Join(o.target.Close(), o.nodes.Close(), o.feeds.Close(), o.backlog.log.Close())
}

// run ends the link of each namespace when it is due, until ctx ends. It keeps looking, because the operator may
// remove the old syncer nodes before or after this one starts.
func (o *opposite) run(ctx context.Context) {
	for wait.For(ctx, oppositeEvery) == nil {
		for name := range o.s.known() {
			if o.s.homeOf(name) != name {
				continue
			}
			if err := o.maybeEnd(ctx, name); err != nil && ctx.Err() == nil {
				o.warn(name, err)
			}
		}
	}
}

func (o *opposite) warn(namespace string, err error) {
	if o.warned[namespace] != err.Error() {
		o.warned[namespace] = err.Error()
		o.s.log.Warn("the stopped link in the other direction stays", "namespace", namespace, "err", err)
	}
}

// maybeEnd ends the link of a namespace and its databases, if it was given up and has nothing left to send.
func (o *opposite) maybeEnd(ctx context.Context, home string) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	if !o.givenUp(ctx, home) {
		delete(o.ended, home)
		return nil
	}
	if o.ended[home] {
		return nil
	}
	top, err := o.target.Topology(ctx, "")
	if err != nil {
		return err
	}
	all := client.Databases(top, home)
	for _, db := range all {
		link, err := o.link(ctx, db.Name)
		if err != nil || link != nil && !stopped(link) {
			return err
		}
		// A full sync takes the old link's records as evidence of what each cluster has seen.
		if syncing, err := o.awaitsFullSync(ctx, db.Name); err != nil || syncing {
			return err
		}
		if err := o.backlog.checkEmpty(ctx, db.Name, link); err != nil {
			return err
		}
	}
	if !o.givenUp(ctx, home) { // reading the logs took time
		return nil
	}
	slices.Reverse(all) // the namespace's own changefeed goes last: while it exists, an interrupted end is repeated
	err = o.end(ctx, all...)
	o.ended[home] = err == nil
	return err
}

// link returns the changefeed of a database, or nil if it has none.
func (o *opposite) link(ctx context.Context, name string) (*changefeed.Feed, error) {
	status, err := o.feeds.Get(ctx, ChangefeedID(name, o.s.sourceID))
	if is(err, admin.NotFound) {
		return nil, nil
	}
	return &status.Feed, err
}

// stopped reports whether no process runs a link. A pause says that the operator wants to keep it.
func stopped(link *changefeed.Feed) bool { return len(link.Owners) == 0 && !link.Spec.Paused }

// idleLink returns the changefeed of a database if it is stopped and its cluster is closed, and otherwise nil.
func (o *opposite) idleLink(ctx context.Context, db client.Database) (*changefeed.Feed, error) {
	link, err := o.link(ctx, db.Name)
	if err != nil || link == nil || !stopped(link) {
		return nil, err
	}
	if p, err := (profile.Namespace{Cluster: o.nodes, Name: db.Home}).Profile(ctx); err != nil || p.Open {
		return nil, err
	}
	return link, nil
}

// givenUp reports whether a link is known to be idle because the operator has removed its syncer nodes. A syncer
// that is merely down would need a full sync after the link's end. This syncer's own changefeeds report a target
// that can't be asked.
func (o *opposite) givenUp(ctx context.Context, home string) bool {
	link, err := o.idleLink(ctx, client.Database{Name: home, Home: home})
	if err != nil || link == nil || len(link.Progress) == 0 {
		return false
	}
	for _, p := range link.Progress {
		// A node's name is its address. That of zankv-cdc sync is syncer@HOST:PID by default.
		if _, _, err := net.SplitHostPort(p.Owner); err != nil || strings.Contains(p.Owner, "@") {
			return false
		}
	}
	learners, err := o.target.SyncerLearners(ctx, home)
	if err != nil && ctx.Err() == nil {
		o.warn(home, err)
	}
	return err == nil && learners == 0
}

// awaitsFullSync reports whether this syncer has yet to complete a full sync of a database that it replicates.
func (o *opposite) awaitsFullSync(ctx context.Context, name string) (bool, error) {
	places, err := o.target.Places(ctx, name)
	if err != nil || !o.s.known()[name] {
		return false, err
	}
	ours := func(s *replaypb.SenderPlace) bool { return s.Sender.GetCluster() == o.s.sourceID }
	syncing := func(s *replaypb.SenderPlace) bool { return ours(s) && !follows(s) }
	return slices.ContainsFunc(places, func(p *replaypb.PlacesResponse) bool {
		return !slices.ContainsFunc(p.Senders, ours) || slices.ContainsFunc(p.Senders, syncing)
	}), nil
}

// end removes the link of some databases. If its syncer returns, that defines it again.
func (o *opposite) end(ctx context.Context, all ...client.Database) error {
	// The operator may stop this node at any time. Half an end would have removed the positions that justify it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerWithin)
	defer cancel()
	for _, db := range all {
		if err := equal.Unlink(ctx, o.target, o.s.leaders, db.Name); err != nil {
			return err
		}
	}
	for _, db := range all {
		id := ChangefeedID(db.Name, o.s.sourceID)
		if err := o.feeds.Remove(ctx, id); err == nil {
			o.s.log.Info("the stopped link in the other direction was removed", "changefeed", id)
		} else if is(err, admin.Unavailable) || ctx.Err() != nil {
			return err
		} else if !is(err, admin.NotFound) { // it needs the operator's role
			o.warn(db.Name, fmt.Errorf("%w. It retains the target's log until you run: "+
				"zankv-cdc changefeed remove --nodes %s -c %s", err, strings.Join(o.s.o.Target, ","), id))
		}
	}
	return nil
}
