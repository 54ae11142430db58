package index

// Overview is a Summary in the form that data nodes send to placement drivers.
type Overview struct {
	Name  string `json:"name"`
	State string `json:"state"`
	// Progress is an estimate from 0 to 1. Bytes is the size in the partitions' leaders.
	Progress float64 `json:"progress"`
	Bytes    int64   `json:"bytes"`
	// Code is that of the Definition.
	Code string `json:"definition"`
}

// Overview returns the summary without its counts.
func (s *Summary) Overview() Overview {
	return Overview{Name: s.Name, State: s.State.String(), Progress: s.Progress, Bytes: s.Bytes, Code: string(s.Code())}
}

// Builds says which of a node's replicas of a namespace have built which index.
type Builds struct {
	// Partitions has the numbers of the replicas that the node could read.
	Partitions []int `json:"partitions"`
	// Built has the code of each index that one of them has, with those that have built it.
	Built map[string][]int `json:"built"`
}

// Add adds a partition's replica.
func (b *Builds) Add(partition int, indexes []Status) {
	b.Partitions = append(b.Partitions, partition)
	for i := range indexes {
		built := b.Built[string(indexes[i].Code)]
		if indexes[i].Built {
			built = append(built, partition)
		}
		b.Built[string(indexes[i].Code)] = built
	}
}
