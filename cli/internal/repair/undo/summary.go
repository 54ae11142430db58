package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

const (
	// maxTables bounds the rows of a summary. Further tables count as OtherTables.
	maxTables = 1000
	// OtherTables is no table's name, because it has a colon.
	OtherTables = ":others"
	// namedKeys is how many of the keys that are left a summary names.
	namedKeys = 20
)

// Summary describes a plan.
type Summary struct {
	Total Counts
	// Repairs counts the keys with put lines. Some may be unsure, or partly left.
	Repairs uint64
	puts    uint64 // the lines
	// FirstLeft and FirstUnsure have the first such keys. The plan has all.
	FirstLeft, FirstUnsure []Left
	Seen                   Seen
	// Unnamed is how many keys bad ranges have removed that a truncated log doesn't show. They may be of any table.
	Unnamed uint64
	// Skipped names the databases and partitions that weren't selected.
	Skipped []string
	// Torn names the partitions with an unfinished full sync that the plan doesn't take back.
	Torn []string

	tables map[tableID]*Table
}

// Counts has a number of bad changes, and the numbers of their keys by outcome. An intact key needs no repair. An
// unsure one is right after the plan only if its later writes didn't depend on the damage.
type Counts struct {
	Changes uint64 `json:"changes"`
	Restore uint64 `json:"restore"`
	Remove  uint64 `json:"remove"`
	Intact  uint64 `json:"intact"`
	Leave   uint64 `json:"leave"`
	Unsure  uint64 `json:"unsure"`
}

// fate is the column of Counts that a key belongs to.
type fate int

const (
	restored fate = iota
	removed
	intact
	leftAlone
	unsure
)

// Table is a row of a summary. Keys without a table have the name "".
type Table struct {
	tableID
	Counts
}

type tableID struct {
	Database int    `json:"db"`
	Name     string `json:"table"`
}

// Left is a key that the plan leaves.
type Left struct {
	plan.Entry
	Reason string
}

// Tables returns the rows in order.
func (s *Summary) Tables() []*Table {
	return slices.SortedFunc(maps.Values(s.tables), func(a, b *Table) int {
		return cmp.Or(cmp.Compare(a.Database, b.Database), cmp.Compare(a.Name, b.Name))
	})
}

// count adds a key.
func (s *Summary) count(database int, t *timeline, f fate, why string) {
	id := tableID{Database: database}
	if name, ok := event.Table(t.key); ok {
		id.Name = string(name)
	}
	if s.tables[id] == nil && len(s.tables) >= maxTables {
		id.Name = OtherTables
	}
	if s.tables[id] == nil {
		s.tables[id] = &Table{tableID: id}
	}
	for _, c := range []*Counts{&s.Total, &s.tables[id].Counts} {
		columns := [...]*uint64{
			restored: &c.Restore, removed: &c.Remove, intact: &c.Intact, leftAlone: &c.Leave, unsure: &c.Unsure,
		}
		c.Changes += t.changes
		*columns[f]++
	}
	first := &s.FirstLeft
	if f == unsure {
		first = &s.FirstUnsure
	}
	if why != "" && len(*first) < namedKeys {
		*first = append(*first, Left{plan.Entry{Key: t.key, Database: database}, why})
	}
}

func (s *Summary) noteSkipped(namespace string, w *window) {
	if len(w.spans) == 0 {
		s.Skipped = append(s.Skipped, namespace)
		return
	}
	for n := range w.cut.Partitions {
		if _, ok := w.spans[n]; !ok {
			s.Skipped = append(s.Skipped, fmt.Sprintf("%s-%d", namespace, n))
		}
	}
}
