package multiraft

import (
	"fmt"
	"time"

	"github.com/zankv/zankv/wal"
)

// persist writes the entries and hard states of the round's groups to the log.
func (n *Node) persist() error {
	n.updates = append(n.updates[:0], n.extentUpdates...)
	n.extentUpdates = n.extentUpdates[:0]
	for _, g := range n.working {
		if u, ok := g.update(); ok {
			n.updates = append(n.updates, u)
		}
	}
	if len(n.updates) == 0 {
		return nil
	}
	if err := n.write(n.updates); err != nil {
		return fmt.Errorf("multiraft: %w", err)
	}
	return nil
}

// write appends updates to the log. Meanwhile heartbeats and commits go on.
func (n *Node) write(updates []wal.Update) error {
	n.writes++
	n.disks.beginWrite(n.writes, updates)
	defer n.disks.writing.Store(0)
	done, began := make(chan error, 1), time.Now()
	go func() { done <- n.opts.Log.Append(updates) }()
	for seen, ticks := 0, 0; ; {
		select {
		case err := <-done:
			n.disks.times.add(time.Since(began), n.disks.bytes.Load())
			return err
		case <-n.acked:
			seen = n.commitBeside(seen)
		case <-n.ticker:
			n.ticked = true // raft counts it in the next round
			ticks++
			n.tellBeside(ticks)
			n.beat()
			n.answerBeats()
			n.flush()
		case <-n.applied:
			n.announceBeside()
			n.flush()
		}
	}
}
