package feeds

import (
	"encoding/json"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/standing"
)

// Object is a changefeed in the form of `--json`.
type Object struct {
	ID    string           `json:"id"`
	State changefeed.State `json:"state"`
	// Trouble is the most serious trouble of all partitions.
	Trouble    *changefeed.Trouble  `json:"trouble,omitempty"`
	Spec       changefeed.Spec      `json:"spec"`
	Totals     standing.Totals      `json:"totals"`
	Partitions []standing.Partition `json:"partitions"`
	// SinkProblem is why a new changefeed's sink couldn't be used.
	SinkProblem string `json:"sink_problem,omitempty"`
	// Masks are in the order of the definition.
	Masks []MaskCount `json:"masks,omitempty"`
	// Backfilling is the number of partitions whose state records don't fit an updated definition yet.
	Backfilling uint32 `json:"backfilling,omitempty"`
	// Databases are the further databases of the namespace. State includes the children among them.
	Databases []Database `json:"databases,omitempty"`
}

// ObjectOf converts a changefeed's status.
func ObjectOf(s *Status, now time.Time, databases ...Database) Object {
	all := standing.Of(s, now)
	return Object{
		ID: s.Spec.ID, State: withChildren(standing.State(s, all), databases), Trouble: standing.Worst(all), Spec: s.Spec,
		Totals: standing.Total(all), Partitions: all, SinkProblem: s.SinkProblem, Databases: databases,
		Backfilling: backfilling(s), Masks: maskCounts(s),
	}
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
