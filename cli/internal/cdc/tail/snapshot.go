package tail

import (
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/failure"
)

// snapshotsAtOnce bounds the snapshots that are read at the same time. A replica ends a snapshot
// whose reader is too slow, and all readers share one output.
const snapshotsAtOnce = 4

// snapshot prints the partition's state in the lines of a changefeed's snapshot. It returns the
// place where the log continues that state.
func (p *printer) snapshot() (feed.From, error) {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-p.ctx.Done():
		return feed.From{}, p.ctx.Err()
	}
	c := &p.feed
	r, err := feed.OpenSnapshot(p.ctx, feed.SnapshotConfig{
		Nodes: c.Nodes, Namespace: c.Namespace, Partition: c.Partition,
		GiveUp: c.GiveUp, Dial: c.Dial, Logger: c.Logger,
	})
	if err != nil {
		return feed.From{}, failure.Unserved(err)
	}
	defer r.Close()
	b := r.Base()
	l := event.Line{Kind: event.LineSnapshotBegin, Time: b.Time, Stamp: event.Stamp{
		Cluster: b.Cluster, Namespace: b.Namespace, Partition: b.Partition,
		Position: b.Position, Chain: b.Chain, History: b.History,
	}}
	if err := p.line(&l, nil); err != nil {
		return feed.From{}, err
	}
	if err := p.rows(r, &l); err != nil {
		return feed.From{}, err
	}
	l.Kind, l.Stamp.PrevChain = event.LineSnapshotEnd, b.Chain
	return b.After(), p.line(&l, nil)
}

// rows prints the rows that pass the filter. l is the snapshot's begin. It is left with the number
// of rows and their rolling chain.
func (p *printer) rows(r *feed.SnapshotReader, l *event.Line) error {
	var scratch event.Scratch
	l.Kind, l.Stamp.Chain = event.LineSnapshotRow, event.SnapshotChain(&l.Stamp, l.Time, &scratch)
	for {
		rows, names, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		for i := range rows.Mutations {
			passes, err := p.format.Passes(&l.Stamp, &rows.Mutations[i], names)
			if err != nil {
				return err
			}
			if !passes {
				continue
			}
			if l.Rows > math.MaxUint32 {
				return fmt.Errorf("the snapshot of %s-%d has too many rows: add a filter",
					p.feed.Namespace, p.feed.Partition)
			}
			l.Seq, l.Mutation, l.Mutation.Row = uint32(l.Rows), rows.Mutations[i], true
			l.Stamp.Chain = event.RowChain(l.Stamp.Chain, &l.Mutation, names, &scratch)
			l.Rows++
			if err := p.line(l, names); err != nil {
				return err
			}
		}
	}
}

// line prints a line of a snapshot. A row counts as an event.
func (p *printer) line(l *event.Line, names event.Names) error {
	p.chunk.text = p.format.Snapshot(p.chunk.text, l, names)
	p.chunk.close(l.Time, l.Kind == event.LineSnapshotRow)
	if p.chunk.full() || l.Kind == event.LineSnapshotEnd {
		return p.send()
	}
	return nil
}
