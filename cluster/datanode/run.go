package datanode

import (
	"context"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
)

// Run serves until ctx ends, and then returns nil, or until the node can't continue. When ctx ends, the
// node hands its leaderships over while it still serves. Then it stops from the outside in: first the
// ports, so that a client that gets no answer notices it, then the raft loop, then the stores.
func (n *Node) Run(asked context.Context) error {
	inner, stopInner := context.WithCancel(context.WithoutCancel(asked))
	defer stopInner()
	core, inner := errgroup.WithContext(inner)
	n.verifier.ctx = inner
	core.Go(func() error { return n.raft.Run(inner) })
	core.Go(func() error { return n.transport.Run(inner) })
	core.Go(func() error { return n.watchPace(inner) })

	serving, stop := context.WithCancel(context.WithoutCancel(asked))
	defer stop()
	group, ctx := errgroup.WithContext(serving)
	member, leave := context.WithCancel(ctx) // ends before ctx, when the node is asked to stop
	defer context.AfterFunc(asked, leave)()
	defer context.AfterFunc(inner, func() { n.fail(context.Cause(inner)) })()
	group.Go(func() error {
		<-member.Done()
		n.leave(ctx)
		stop()
		return nil
	})
	group.Go(func() error {
		select {
		case err := <-n.fatal:
			return err
		case <-ctx.Done():
			return nil
		}
	})
	group.Go(func() error { return n.known.run(ctx) })
	group.Go(func() error { return n.known.correct(ctx) })
	group.Go(func() error { return n.known.correctTLS(ctx) })
	group.Go(func() error { return n.register(member) })
	group.Go(func() error { return n.returnLeaderships(member) })
	group.Go(func() error { return n.watchLeaders(ctx) })
	group.Go(func() error { return n.access.Watch(ctx) })
	group.Go(func() error { return n.gate.Run(ctx) })
	group.Go(func() error { return n.keepLog(ctx) })
	group.Go(func() error { return n.watchHealth(ctx) })
	group.Go(func() error { return n.watchEtcd(ctx) })
	group.Go(func() error { return n.watchClock(ctx) })
	group.Go(func() error { return n.watchSpace(ctx) })
	group.Go(func() error { return n.reclaimLog(ctx) })
	group.Go(func() error { return n.reclaimStores(ctx) })
	group.Go(func() error { return n.probeDisk(ctx) })
	group.Go(func() error { return n.followPlacement(ctx) })
	group.Go(func() error { return n.roles.inherit(ctx) })
	group.Go(func() error { return n.openLateStores(ctx) })
	group.Go(func() error { return n.deleteRemoved(ctx) })
	group.Go(func() error { return n.boundKept(ctx) })
	group.Go(func() error { n.optimizer.Run(ctx); return nil })
	group.Go(func() error { return n.runScrubber(ctx) })
	group.Go(func() error { return n.announcer.run(ctx, n.opts.Meta, n.opts.Logger) })
	group.Go(func() error { return n.runChangefeeds(ctx) })
	group.Go(func() error { return n.keepChildFeeds(ctx) })
	if n.learner != nil {
		group.Go(func() error { return n.learner.run(ctx, n.placed) })
	}
	n.serve(ctx, group)
	err := group.Wait()
	stopInner()
	if cerr := core.Wait(); cerr != nil {
		err = cerr // this is the cause if the ports stopped because of it
	}
	n.closePartitions()
	return err
}

// fail ends Run with an error.
func (n *Node) fail(err error) {
	select {
	case n.fatal <- err:
	default: // an earlier error is already pending
	}
}

// register keeps the node registered in metadata until ctx ends.
func (n *Node) register(ctx context.Context) error {
	l := n.opts.Listeners
	node := meta.Node{
		ID: n.id, BroadcastAddr: n.opts.Advertise, RedisPort: port(l.Redis), HTTPPort: port(l.HTTP), GRPCPort: port(l.GRPC),
		RaftAddr: n.opts.raftAddress(), Version: n.opts.Version, Tags: n.opts.Tags,
		NamespacePorts: ports(l.Namespace), ClusterPorts: ports(l.Cluster), Role: n.opts.roleName(),
	}
	node.Hostname, _ = os.Hostname() // informational only
	node.EventFormat, node.Lines, node.SharesLibraries = event.IndexOptionsFormat, true, true
	node.Security = meta.SecurityLevel
	for ctx.Err() == nil {
		node.Lost = n.known.lostNames(ctx)
		if again, err := n.present(ctx, node); err != nil || !again {
			return err
		}
	}
	return nil
}
