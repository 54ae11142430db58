// Package label describes a message by short texts, for sinks whose messages have fields or headers
// besides a key and a value. The names are those of the headers in Kafka.
package label

import (
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// Names of the labels. Key and Value are for sinks that have fields only.
const (
	Type     = "type"     // the message's Kind
	Position = "position" // of its event
	Seq      = "seq"      // number of the change within the event, from 0
	Of       = "of"       // number of changes in the event

	// These are only in messages that hold a part of a line.
	PartOffset = "part-offset"
	PartTotal  = "part-total"
	// These are also in records of state.
	PrevPosition = "prev-position"
	Chain        = "chain"
	History      = "history"
	Time         = "time"

	// Writer names the changefeed. Earlier releases don't write it.
	Writer = "changefeed"

	Key   = "key"
	Value = "value"
)

// Label is a name with its value.
type Label struct{ Name, Value string }

// Append appends the labels of a message to dst. What a whole line says isn't repeated.
func Append(dst []Label, m *message.Message) []Label {
	dst = append(dst, Label{Type, string(m.Kind)}, Label{Position, m.Position.String()},
		Label{Seq, strconv.FormatUint(uint64(m.Seq), 10)}, Label{Of, strconv.FormatUint(uint64(m.Of), 10)})
	if m.Total != 0 {
		dst = append(dst, Label{PartOffset, strconv.FormatUint(m.Offset, 10)},
			Label{PartTotal, strconv.FormatUint(m.Total, 10)})
	} else if !m.Kind.OfStates() {
		return dst
	}
	dst = append(dst, Label{PrevPosition, m.Prev.String()}, Label{Chain, m.Chain.String()},
		Label{Time, strconv.FormatInt(m.Time, 10)})
	if m.History != 0 {
		dst = append(dst, Label{History, m.History.String()})
	}
	return dst
}

// Read returns the message that has these labels, without its key and value. get returns "" for a
// label that isn't there.
func Read(get func(name string) string) (message.Message, error) {
	r := reader{get: get}
	m := message.Message{Kind: message.Kind(get(Type)), Position: read(&r, Position, event.ParsePosition), Seq: uint32(r.number(Seq, 32)), Of: uint32(r.number(Of, 32))}
	if get(PartTotal) != "" {
		m.Offset, m.Total = r.number(PartOffset, 64), r.number(PartTotal, 64)
	}
	if get(PartTotal) != "" || m.Kind.OfStates() {
		m.Prev, m.Chain = read(&r, PrevPosition, event.ParsePosition), read(&r, Chain, event.ParseChain)
		m.Time = int64(r.number(Time, 63))
		if get(History) != "" {
			m.History = read(&r, History, event.ParseHistory)
		}
	}
	return m, r.err
}

// reader keeps the first error.
type reader struct {
	get func(string) string
	err error
}

func (r *reader) number(name string, bits int) uint64 {
	return read(r, name, func(s string) (uint64, error) { return strconv.ParseUint(s, 10, bits) })
}

func read[T any](r *reader, name string, parse func(string) (T, error)) T {
	v, err := parse(r.get(name))
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("%s %.40q: %w", name, r.get(name), err)
	}
	return v
}
