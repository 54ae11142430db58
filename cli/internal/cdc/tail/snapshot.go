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
// reader of the changes after that state. That connects first, so that the log is kept meanwhile.
func (p *printer) snapshot() (*feed.Reader, error) {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-p.ctx.Done():
		return nil, p.ctx.Err()
	}
	c := &p.feed
	r, err := feed.OpenSnapshot(p.ctx, feed.SnapshotConfig{
		Nodes: c.Nodes, Namespace: c.Namespace, Partition: c.Partition,
		GiveUp: c.GiveUp, Dial: c.Dial, Logger: c.Logger,
	})
	if err != nil {
		return nil, failure.Unserved(err)
	}
	defer r.Close()
	c.From = r.Base().After()
	changes, err := feed.Open(p.ctx, *c)
	if err != nil {
		return nil, err
	}
	if c.Follow { // another reader would end at the log's present end
		if err = changes.Connect(); err != nil {
			err = failure.Unserved(err)
		}
	}
	if err == nil {
		err = p.printState(r)
	}
	if err != nil {
		_ = changes.Close()
		return nil, err
	}
	return changes, nil
}

func (p *printer) printState(r *feed.SnapshotReader) error {
	b := r.Base()
	l := event.Line{Kind: event.LineSnapshotBegin, Time: b.Time, Stamp: event.Stamp{
		Cluster: b.Cluster, Namespace: b.Namespace, Partition: b.Partition,
		Position: b.Position, Chain: b.Chain, History: b.History,
	}}
	if err := p.line(&l, nil); err != nil {
		return err
	}
	if err := p.rows(r, &l); err != nil {
		return err
	}
	l.Kind, l.Stamp.PrevChain = event.LineSnapshotEnd, b.Chain
	return p.line(&l, nil)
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
