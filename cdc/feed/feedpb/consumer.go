package feedpb

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// PositionOf converts a position for the wire.
func PositionOf(p event.Position) *Position { return &Position{Term: p.Term, Index: p.Index} }

// Event converts a position from the wire. A missing one is zero.
func (x *Position) Event() event.Position {
	return event.Position{Term: x.GetTerm(), Index: x.GetIndex()}
}

// ConsumerOf converts a consumer for the wire. Its durations are cut to milliseconds.
func ConsumerOf(c *event.Consumer) *Consumer {
	return &Consumer{
		Id: c.ID, Position: PositionOf(c.Position), History: uint64(c.History),
		LagEntries: c.LagEntries, LagBytes: c.LagBytes, LagMs: c.Lag.Milliseconds(),
		HeadroomBytes: c.HeadroomBytes, HeadroomMs: c.Headroom.Milliseconds(), HeadroomDiskBytes: c.HeadroomDisk, Lost: c.Lost,
		LeftMs: new(c.TimeLeft.Milliseconds()),
	}
}

// Event converts a consumer from the wire.
func (x *Consumer) Event() event.Consumer {
	left := max(x.HeadroomMs, 0)
	if x.LeftMs != nil {
		left = *x.LeftMs
	}
	return event.Consumer{
		ID: x.Id, Position: x.Position.Event(), History: event.History(x.History),
		LagEntries: x.LagEntries, LagBytes: x.LagBytes, Lag: time.Duration(x.LagMs) * time.Millisecond,
		HeadroomBytes: x.HeadroomBytes, Headroom: time.Duration(x.HeadroomMs) * time.Millisecond, HeadroomDisk: x.HeadroomDiskBytes, Lost: x.Lost,
		TimeLeft: time.Duration(left) * time.Millisecond,
	}
}

// ConsumersOf converts consumers for the wire.
func ConsumersOf(list []event.Consumer) (all []*Consumer) {
	for i := range list {
		all = append(all, ConsumerOf(&list[i]))
	}
	return all
}

// EventConsumers converts consumers from the wire.
func EventConsumers(all []*Consumer) (list []event.Consumer) {
	for _, c := range all {
		list = append(list, c.Event())
	}
	return list
}
