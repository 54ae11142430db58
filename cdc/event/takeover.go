package event

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// Predecessor names the end of another cluster's stream, which a changefeed has taken over. The first line
// after it may have the field takes_over. That line is a snapshot's begin, or a heartbeat if the new writer
// continues exactly there. Parsers of earlier releases refuse the field, so writers add it only on request.
//
// The line's digest doesn't cover the field, because a reader compares it with the lines before. The zero
// Predecessor means that the sink had no line left.
type Predecessor struct {
	Cluster string  `json:"cluster,omitempty"`
	History History `json:"history,omitempty"`
	// Position is that of the last complete event.
	Position Position `json:"position,omitzero"`
}

// AddTo adds the field to the line that ends dst, and returns the result.
func (p *Predecessor) AddTo(dst []byte) []byte {
	content, _ := json.Marshal(p) // texts always encode
	dst = append(bytes.TrimSuffix(dst, []byte("}\n")), `,"takes_over":`...)
	return append(append(dst, content...), "}\n"...)
}

func (p *Parser) predecessor(s *lineScanner) (*Predecessor, error) {
	var from Predecessor
	return &from, s.object(func(name []byte) error {
		text, err := s.string(&p.buf)
		switch {
		case err != nil:
		case string(name) == "cluster":
			from.Cluster = string(text)
		case string(name) == "history":
			err = from.History.UnmarshalText(text)
		case string(name) == "position":
			from.Position, err = ParsePosition(string(text))
		default:
			err = fmt.Errorf("unknown field %q", name)
		}
		return err
	})
}
