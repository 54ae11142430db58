package meta

import (
	"slices"
	"time"
)

// maxEdits is how many edits a namespace remembers. A data node that misses more of them, because it is
// down, can't record the earlier ones.
const maxEdits = 8

// Edit is a change of a namespace by a command that writes to the store directly. No process of the
// cluster takes that request, so the change carries its author, and the data nodes copy it into their
// audit logs. Earlier releases keep and ignore edits.
type Edit struct {
	// Time is when the command ran, by its own clock. It tells edits apart.
	Time time.Time `json:"Time"`
	// User and Host are what the command says about itself.
	User    string `json:"User"`
	Host    string `json:"Host"`
	Command string `json:"Command"`
	// Settings are the options that the command set, by their names in the HTTP API. They hold no secret.
	Settings map[string]string `json:"Settings,omitempty"`
}

// AddEdit appends an edit, and forgets the oldest if there are too many. Copies of the namespace stay as
// they are.
func (n *Namespace) AddEdit(e Edit) {
	n.Edits = slices.Concat(n.Edits[max(len(n.Edits)+1-maxEdits, 0):], []Edit{e})
}
