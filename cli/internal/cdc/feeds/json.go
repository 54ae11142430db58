package feeds

import (
	"encoding/json"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// Object is a changefeed in the form of `--json`.
type Object struct {
	ID    string           `json:"id"`
	State changefeed.State `json:"state"`
	// Trouble is the most serious trouble of all partitions.
	Trouble    *changefeed.Trouble `json:"trouble,omitempty"`
	Spec       changefeed.Spec     `json:"spec"`
	Totals     Totals              `json:"totals"`
	Partitions []Standing          `json:"partitions"`
	// SinkProblem is why a new changefeed's sink couldn't be used.
	SinkProblem string `json:"sink_problem,omitempty"`
	// Databases are the further databases of the namespace. State includes the children among them.
	Databases []Database `json:"databases,omitempty"`
}

// ObjectOf converts a changefeed's status.
func ObjectOf(s *Status, now time.Time, databases ...Database) Object {
	all := Standings(s, now)
	return Object{
		ID: s.Spec.ID, State: withChildren(State(s, all), databases), Trouble: worst(all), Spec: s.Spec,
		Totals: Total(all), Partitions: all, SinkProblem: s.SinkProblem, Databases: databases,
	}
}

// MarshalJSON writes one flat object: the partition's state and owner, and its checkpoint and
// figures if there is a checkpoint.
func (s Standing) MarshalJSON() ([]byte, error) {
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
		Owner     string              `json:"owner,omitempty"`
		*checkpoint
	}{Partition: s.Partition, State: s.State, Trouble: s.Trouble, Owner: s.Owner}
	if p := &s.Progress; s.Begun {
		o.checkpoint = &checkpoint{p.Position, p.Chain, p.Time, p.Forced, p.Epoch, p.Updated, p.Figures}
	}
	return json.Marshal(o)
}

// JSON writes indented JSON. It doesn't escape &, < and >, which addresses contain.
func JSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// JSONLine writes the same JSON on one line.
func JSONLine(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
