package event

import (
	"fmt"
	"time"
)

// Growth says that a namespace has multiplied its partitions. Each new partition has a new history, and the keys of
// one former partition, or a part of them.
type Growth struct {
	// From and To are the numbers of partitions before and after.
	From uint32 `json:"from"`
	To   uint32 `json:"to"`
	// Start is the position at which all new partitions begin. It lies above every position of the former ones,
	// and counts as their last event.
	Start Position `json:"start"`
	// Time is when the namespace grew, in ns since 1970. Its changefeeds of that moment were created no later.
	Time int64 `json:"time,string"`
}

func (g Growth) String() string {
	return fmt.Sprintf("the namespace grew from %d to %d partitions at %s", g.From, g.To,
		time.Unix(0, g.Time).UTC().Format(time.RFC3339))
}

// Ended reports whether a position belongs to one of the former partitions.
func (g Growth) Ended(p Position) bool { return !p.IsZero() && p.Index < g.Start.Index }

// End is where the log of a partition ends that a growth has replaced.
type End struct {
	History History `json:"history"`
	// Born is when the history began, in ns. The new partitions keep it.
	Born int64 `json:"born,string"`
	// Last is the position of its last event.
	Last Position `json:"last"`
}
