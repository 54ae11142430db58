package multiraft

import (
	"context"
	"runtime"
	"time"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// Run runs the loop. It returns nil when ctx ends. It returns an error if the node can't continue:
// then nothing more may be acknowledged, and the process must exit.
func (n *Node) Run(ctx context.Context) error {
	defer n.tasks.Wait()
	defer close(n.stopped)
	defer n.stop()
	// A ticker drops the ticks that the loop misses, so they aren't made up for (invariant 4).
	ticker := time.NewTicker(n.opts.Tick)
	defer ticker.Stop()
	n.ticker = ticker.C
	for {
		tick := n.ticked
		n.ticked = false
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			tick = true
		case <-n.wake:
			select {
			case <-ticker.C:
				tick = true
			default:
			}
		}
		// Let every runnable goroutine run once, so that the work it adds shares this round's sync.
		// The loop doesn't wait any longer than that.
		runtime.Gosched()
		if err := n.runRound(tick); err != nil {
			return err
		}
	}
}

// Stopped reports whether Run has returned.
func (n *Node) Stopped() bool {
	select {
	case <-n.stopped:
		return true
	default:
		return false
	}
}

// runRound does all available work, with at most one sync of the log.
func (n *Node) runRound(tick bool) error {
	if tick {
		n.tick()
	}
	if err := n.takeInbox(); err != nil {
		return err
	}
	n.room = roundBytes
	for _, g := range n.round {
		if g.removed {
			continue
		}
		g.reads.ask(g.raft, n.clock)
		g.propose()
	}
	n.working = n.working[:0]
	for _, g := range n.round {
		g.inRound = false
		if !g.removed && g.collect() {
			n.working = append(n.working, g)
		}
		if !g.removed {
			g.announce()
		}
	}
	n.round = n.round[:0]
	// Appends and heartbeats promise nothing about this node's disk, so they leave while it syncs.
	n.flush()
	// After a failed write nobody knows what is durable, so the node must acknowledge nothing more.
	if err := n.persist(); err != nil {
		return err
	}
	// Votes and acknowledgements leave only now. If they were sent before the sync, a crash could
	// take them back: the node could vote twice in a term, or lose an entry that counted for a
	// quorum.
	for _, g := range n.working {
		g.finish()
	}
	n.flush()
	for _, g := range n.working {
		if g.held == nil && !g.replay.waits && g.raft.HasReady() {
			n.include(g)
		}
	}
	n.replays.maybeRead()
	for _, w := range n.windows {
		w.ahead.maybeRead()
	}
	if len(n.round) > 0 {
		n.poke()
	}
	return nil
}

func (n *Node) tick() {
	n.ticks++
	n.sendExtents()
	n.tickWindows()
	n.replays.tick()
	n.groups.RLock()
	defer n.groups.RUnlock()
	n.resign()
	context := n.clock.heartbeatContext(0)
	for _, g := range n.groups.byID {
		if !g.rests(context) {
			g.tick()
			n.include(g)
		}
	}
}

// include adds a group to this round.
func (n *Node) include(g *Group) {
	if !g.inRound {
		g.inRound = true
		g.rest.beats = nil
		n.round = append(n.round, g)
	}
}

func (n *Node) takeInbox() error {
	n.inbox.Lock()
	n.endOverdueLocked()
	work, err := n.inbox.arrivals, n.inbox.err
	n.inbox.arrivals = n.spare
	n.inbox.Unlock()
	if err != nil {
		return err
	}
	defer func() {
		work.reset()
		n.spare = work
	}()
	for i := range work.msgs {
		g := work.msgs[i].group
		if g.removed {
			if dir := work.msgs[i].dir; dir != "" {
				g.discardDir(dir)
			}
			continue
		}
		// The message may be for an earlier replica on this node. Its votes and entries aren't this
		// one's.
		if work.msgs[i].msg.To != g.cfg.Replica {
			g.misdirected(&work.msgs[i])
			continue
		}
		if g.takesAtRest(&work.msgs[i].msg) {
			continue
		}
		g.step(work.msgs[i].msg, work.msgs[i].dir)
		n.include(g)
	}
	for _, t := range work.tasks {
		if t.group != nil {
			if t.group.removed {
				continue
			}
			n.include(t.group)
		}
		t.do()
	}
	for _, g := range work.touched {
		if !g.removed {
			n.include(g)
		}
	}
	return nil
}

// queue holds a message until the next flush.
func (n *Node) queue(to transport.NodeID, m transport.Message) {
	n.outbox[to] = append(n.outbox[to], m)
}

func (n *Node) flush() {
	for to, msgs := range n.outbox {
		if len(msgs) > 0 {
			n.opts.Transport.Send(to, msgs)
			clear(msgs)
			n.outbox[to] = msgs[:0]
		}
	}
}
