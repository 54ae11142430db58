package datanode

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cluster/memory"
)

// Run serves until ctx ends, and then returns nil, or until the node can't continue. When ctx ends, the
// node hands its leaderships over while it still serves. Then it stops from the outside in: first the
// ports, so that a client that gets no answer notices it, then the raft loop, then the stores.
func (n *Node) Run(asked context.Context) error {
	inner, stopInner := context.WithCancel(context.WithoutCancel(asked))
	defer stopInner()
	core, inner := errgroup.WithContext(inner)
	n.raftCtx = inner
	core.Go(func() error { return n.raft.Run(inner) })
	core.Go(func() error { return n.transport.Run(inner) })
	core.Go(func() error { return n.latency.Run(inner) })

	serving, stop := context.WithCancel(context.WithoutCancel(asked))
	defer stop()
	group, ctx := errgroup.WithContext(serving)
	member, leave := context.WithCancel(ctx) // ends before ctx, when the node is asked to stop
	defer context.AfterFunc(asked, leave)()
	defer context.AfterFunc(inner, func() { n.fail(context.Cause(inner)) })()
	group.Go(func() error {
		<-member.Done()
		awaitDrained := n.primary.BeginStop(ctx)
		n.handover.Leave(ctx)
		awaitDrained()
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
	group.Go(func() error { return n.known.Register(member, n.self) })
	group.Go(func() error { return n.handover.ReturnLeaderships(member) })
	group.Go(func() error { return n.handover.GiveWay(member) })
	for _, loop := range n.loops() {
		group.Go(func() error { return loop(ctx) })
	}
	n.serve(ctx, group)
	err := group.Wait()
	stopInner()
	if cerr := core.Wait(); cerr != nil {
		err = cerr // this is the cause if the ports stopped because of it
	}
	n.keeper.Close()
	return err
}

// loops returns the parts' work for as long as the node serves. An error of one ends the node.
func (n *Node) loops() []func(context.Context) error {
	loops := n.keeper.Loops()
	if n.knownFeeds != nil {
		loops = append(loops, n.knownFeeds.Run, n.knownFeeds.Correct, n.links.Run)
	}
	return append(loops,
		n.known.Run, n.known.Correct, n.known.CorrectTLS,
		func(ctx context.Context) error { return n.known.Announcer.Run(ctx, n.known, n.opts.Logger) },
		n.gate.Run, n.auth.Names.Run, n.auth.WarnOfLoopback,
		n.space.Run, n.latency.Probe, n.logKeeper.Run, n.reclaimer.ReclaimStores,
		n.feeds.RunChangefeeds, n.feeds.KeepChildFeeds, n.roles.Inherit, n.roles.Switches.Run,
		n.clusters.Run, n.primary.Run, n.growth.Run,
		n.admin.Scrubs.Run, func(ctx context.Context) error { n.admin.Optimizer.Run(ctx); return nil },
		n.health.Run, n.health.WatchEtcd, n.clocks.Run, n.fitness.Run, n.reach.Run,
		func(ctx context.Context) error { return n.backend.WatchLeaders(ctx, n.front) },
		func(ctx context.Context) error {
			memory.Lend(ctx, n.cache.Rows(), n.opts.Memory.Loans.RowCache, n.opts.Gauge)
			return nil
		},
	)
}

// fail ends Run with an error.
func (n *Node) fail(err error) {
	select {
	case n.fatal <- err:
	default: // an earlier error is already pending
	}
}
