package verify

import (
	"fmt"

	"github.com/zankv/zankv/cdc/event"
)

// checkTakeover handles a line of p that may take another cluster's stream over. Each cluster's lines are
// checked by themselves. The predecessor must end where the line says, unless a snapshot replaces it.
func (c *checker) checkTakeover(p *partition) error {
	l, from := &c.line, c.line.TakesOver
	earlier := p.stream.writer
	p.stream.writer = p.id.cluster
	switch anew := l.Kind == event.LineSnapshotBegin && l.Stamp.Prev.IsZero() && earlier != p.id.cluster; {
	case from != nil:
	case anew && c.oneWriter:
		from = &event.Predecessor{Cluster: earlier}
	case anew: // the other cluster's lines may be a stream of their own, so they stay due
		from = &event.Predecessor{}
	case p.found.Successor != "":
		return fmt.Errorf("it comes after cluster %s has taken the stream over", p.found.Successor)
	default:
		return nil
	}
	if before := c.partitions[id{from.Cluster, p.id.namespace, p.id.number}]; before != nil {
		if err := before.endsAt(from); err != nil && l.Kind == event.LineHeartbeat {
			return err
		}
		before.found.Successor = p.id.cluster
	}
	if p.begun {
		p.restart(c.o.AllowReplays)
	}
	p.found.Successor, p.history = "", l.Stamp.History
	return nil
}

// endsAt returns an error unless the last complete event is the one that a successor names. A part of the next
// one may follow, whose rest the successor writes.
func (p *partition) endsAt(want *event.Predecessor) error {
	if p.found.Problem != nil { // its later lines weren't checked
		return nil
	}
	if last, _ := p.check.Last(); last != want.Position || p.history.Differs(want.History) {
		return fmt.Errorf("it continues cluster %s after %s of history %s, but the last event was %s of history %s",
			p.id.cluster, want.Position, want.History, last, p.history)
	}
	return nil
}

// stream is what the partitions of all clusters with one namespace and number share.
type stream struct {
	writer string // the cluster of the last line
}

// streamOf returns the stream of a new partition.
func (c *checker) streamOf(k id) *stream {
	shared := id{namespace: k.namespace, number: k.number}
	if c.streams[shared] == nil {
		c.streams[shared] = &stream{writer: k.cluster}
	}
	return c.streams[shared]
}
