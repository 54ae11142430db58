package feeds

import (
	"context"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// NearRows reads single keys from this node's replica. A changefeed with records of state does so
// many times a second, and a gRPC connection for each would cost more than the keys.
type NearRows struct {
	reader stateReader
	base   changefeed.Base
	ev     event.Event
	names  event.Names
}

var _ changefeed.Rows = (*NearRows)(nil)

// OpenKeys opens the keys of want. It returns nil if this node has no replica that can serve them.
func (s *Source) OpenKeys(namespace string, number uint32, want changefeed.Want) *NearRows {
	r := s.feeds.o.Table.Replica(namespace, number)
	if r == nil {
		return nil
	}
	opened, err := r.OpenState(nil, false)
	if err != nil {
		return nil
	}
	reader := stateReader{opened}
	cut := reader.Cut()
	if cut.Applied.Index < want.AtLeast.Index {
		reader.Close()
		return nil
	}
	reader.Only(want.Keys)
	reader.Truncate(want.MostBytes)
	stamp := event.Stamp{Cluster: s.Cluster(), Namespace: namespace, Partition: number, Position: cut.LastEvent, Chain: cut.Chain, History: cut.History}
	return &NearRows{
		reader: reader, names: cut.Names, ev: event.Event{Time: cut.Time, Wall: cut.Wall, Term: cut.Applied.Term},
		base: changefeed.Base{Stamp: stamp, Time: cut.Time, Horizons: cut.Horizons, Keys: cut.Keys, Gaps: cut.Gaps},
	}
}

// Base implements changefeed.Rows.
func (n *NearRows) Base() *changefeed.Base { return &n.base }

// Next implements changefeed.Rows.
func (n *NearRows) Next(ctx context.Context) (*event.Event, event.Names, error) {
	for ctx.Err() == nil {
		rows, err := n.reader.Next()
		if err != nil {
			return nil, nil, err
		}
		if len(rows) > 0 {
			n.ev.Mutations = rows
			return &n.ev, n.names, nil
		}
	}
	return nil, nil, ctx.Err()
}

// Close implements changefeed.Rows.
func (n *NearRows) Close() error {
	n.reader.Close()
	return nil
}
