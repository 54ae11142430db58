package standing

import (
	"encoding/json"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// MarshalJSON writes one flat object: the partition's state and owner, and its checkpoint and
// figures if there is a checkpoint.
func (s Partition) MarshalJSON() ([]byte, error) {
	type checkpoint struct {
		Position event.Position     `json:"position"`
		Chain    event.Chain        `json:"chain"`
		Time     int64              `json:"time"`
		Forced   bool               `json:"forced,omitempty"`
		Epoch    uint64             `json:"epoch"`
		Updated  int64              `json:"updated"`
		Figures  changefeed.Figures `json:"figures"`
	}
	o := struct {
		Partition uint32              `json:"partition"`
		State     changefeed.State    `json:"state"`
		Trouble   *changefeed.Trouble `json:"trouble,omitempty"`
		Gap       *changefeed.Gap     `json:"gap,omitempty"`
		Owner     string              `json:"owner,omitempty"`
		*checkpoint
	}{Partition: s.Partition, State: s.State, Trouble: s.Trouble, Gap: s.Gap, Owner: s.Owner}
	if p := &s.Progress; s.Begun {
		o.checkpoint = &checkpoint{p.Position, p.Chain, p.Time, p.Forced, p.Epoch, p.Updated, p.Figures}
	}
	return json.Marshal(o)
}
