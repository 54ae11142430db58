package feed

import (
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// From is the point at which reading begins. The zero From is Earliest.
type From struct {
	kind     fromKind
	position event.Position
	chain    event.Chain
	known    bool          // chain is known
	history  event.History // history of position; zero if it isn't known
	time     int64
	marks    uint32 // of a stretch that ends at position
}

type fromKind uint8

const (
	fromEarliest fromKind = iota
	fromLatest
	fromAfter
	fromAt
	fromTime
	fromStretch
)

// Earliest begins with the oldest event that any replica retains.
func Earliest() From { return From{kind: fromEarliest} }

// Latest begins with the next event that is applied.
func Latest() From { return From{kind: fromLatest} }

// After begins after a position, of an event or a bookmark. The server checks that the chain there
// is the given one.
func After(p event.Position, chain event.Chain) From {
	return From{kind: fromAfter, position: p, chain: chain, known: true}
}

// AfterPosition begins after a position whose chain isn't known.
func AfterPosition(p event.Position) From { return From{kind: fromAfter, position: p} }

// At begins with the event at a position, or the next one if that entry is no event.
func At(p event.Position) From { return From{kind: fromAt, position: p} }

// Of adds the history of f's position. A partition with another history refuses it, with an *Error
// of kind Mismatch. A zero history isn't compared.
func (f From) Of(history event.History) From {
	f.history = history
	return f
}

// AtTime begins with the first event of time t or later, on the events' hybrid clock.
func AtTime(t time.Time) From { return From{kind: fromTime, time: t.UnixNano()} }

// ParseFrom reads "earliest", "latest", a time in RFC 3339, or a position. A position may name its
// history: "2-1041", "2-1041@9f2c51d0a7b3e644".
func ParseFrom(s string) (From, error) {
	switch s {
	case "earliest":
		return Earliest(), nil
	case "latest":
		return Latest(), nil
	}
	if p, history, err := event.ParsePositionOf(s); err == nil {
		return At(p).Of(history), nil
	}
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil {
		return AtTime(t), nil
	}
	return From{}, fmt.Errorf("invalid start %q: want earliest, latest, a position as 2-1041, or a time as "+
		"2026-11-21T10:00:00Z", s)
}

func (f From) fill(req *feedpb.SubscribeRequest) {
	switch f.kind {
	case fromEarliest, fromStretch:
		req.From = &feedpb.SubscribeRequest_Earliest{Earliest: true}
		req.StretchMarks, req.StretchEnd = f.marks, f.position.Index
	case fromLatest:
		req.From = &feedpb.SubscribeRequest_Latest{Latest: true}
	case fromAfter:
		resume := &feedpb.Resume{Position: feedpb.PositionOf(f.position), History: uint64(f.history)}
		if f.known {
			resume.Chain = f.chain[:]
		}
		req.From = &feedpb.SubscribeRequest_After{After: resume}
	case fromAt:
		req.From, req.History = &feedpb.SubscribeRequest_At{At: feedpb.PositionOf(f.position)}, uint64(f.history)
	case fromTime:
		req.From = &feedpb.SubscribeRequest_Time{Time: f.time}
	}
}
