package plan

import (
	"encoding/json"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
)

const endsMark = "#read "

// Ends says how far the logs were read for a plan. It has an End for each partition of a database, by the database's
// number. The End of a partition that wasn't read is nil.
type Ends map[int][]*End

// End is the position of the last event that a plan takes into account.
type End struct {
	Position event.Position `json:"position"`
	History  event.History  `json:"history,omitzero"`
}

// AppendEnds appends the line of some Ends, unless there are none.
func AppendEnds(dst []byte, ends Ends) []byte {
	if len(ends) == 0 {
		return dst
	}
	text, _ := json.Marshal(ends) // its types can't fail
	return fmt.Appendf(dst, "%s%s\n", endsMark, text)
}

// Ends returns the content of that line, or nil if no line so far is one.
func (p *Reader) Ends() (ends Ends, err error) {
	if p.ends == "" {
		return nil, nil
	}
	if err := json.Unmarshal([]byte(p.ends), &ends); err != nil {
		return nil, fmt.Errorf("the line that begins with %sis damaged: %w", endsMark, err)
	}
	return ends, nil
}
