package tablestats

import "slices"

// Report is the sum of lists, by namespace. A database is a namespace of its own. Create it with
// NewReport.
type Report struct {
	Namespaces map[string]*Namespace `json:"namespaces"`
	Missing    Missing               `json:"missing"`
	// Next is where the lists of all namespaces stop, or "" if they go to the end.
	Next Cursor `json:"next,omitempty"`
}

// Namespace is the sum of some partitions of a namespace.
type Namespace struct {
	// Partitions has a partition's number once for each replica that was counted.
	Partitions []int `json:"partitions"`
	List
}

// Missing names partitions that an answer should have covered, and doesn't.
type Missing []Gap

// Gap names partitions that are missing for the same reason.
type Gap struct {
	Partitions []string `json:"partitions"`
	Why        string   `json:"why"`
}

// Add names missing partitions.
func (m *Missing) Add(why string, partitions ...string) {
	i := slices.IndexFunc(*m, func(g Gap) bool { return g.Why == why })
	if i < 0 {
		i, *m = len(*m), append(*m, Gap{Why: why})
	}
	(*m)[i].Partitions = append((*m)[i].Partitions, partitions...)
}

// NewReport returns a report without partitions.
func NewReport() *Report { return &Report{Namespaces: map[string]*Namespace{}, Missing: Missing{}} }

// Add adds partitions of a namespace. Their list must be an answer to q.
func (r *Report) Add(q *Query, namespace string, part *Namespace) {
	sum := r.Namespaces[namespace]
	if sum == nil {
		sum = &Namespace{List: List{WithoutTable: new(int64), Next: r.Next}}
		r.Namespaces[namespace] = sum
	}
	sum.Partitions = append(sum.Partitions, part.Partitions...)
	slices.Sort(sum.Partitions)
	if sum.add(&part.List, q); sum.Next != r.Next {
		r.Next = sum.Next
		for _, other := range r.Namespaces {
			other.stopAt(r.Next)
		}
	}
}

// Of returns one table by namespace, which is the original ZanKV's shape. The report must be the
// answer to a query for that table. A namespace without the table has it with no keys.
func (r *Report) Of(table string) map[string]Table {
	all := make(map[string]Table, len(r.Namespaces))
	for name, ns := range r.Namespaces {
		if all[name] = (Table{Name: table}); len(ns.Tables) > 0 {
			all[name] = ns.Tables[0]
		}
	}
	return all
}
