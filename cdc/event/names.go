package event

import (
	"strconv"
	"unique"
)

// intern returns a command's name. It allocates only for a name that it hasn't seen lately.
func intern(name []byte) string { return unique.Make(string(name)).Value() }

// Names maps each ClusterNumber of a partition to its cluster id: id i at index i, "" where a
// number has none. Index 0 stays empty.
type Names []string

// Add adds the numbers that an event assigns and returns the table. A number keeps the first id
// that it got.
func (n Names) Add(assigned []ClusterName) Names {
	for _, c := range assigned {
		if c.Number == 0 || c.Number > maxClusters {
			continue
		}
		for len(n) <= int(c.Number) {
			n = append(n, "")
		}
		if n[c.Number] == "" {
			n[c.Number] = c.ID
		}
	}
	return n
}

// maxClusters bounds the table against a damaged number. A partition sees a handful of clusters in
// its life.
const maxClusters = 1 << 16

// ID returns the cluster id of a number. For an unassigned number it returns "#" and the number.
// That is a sign of damage, because a partition assigns a number before, or in, the event that
// first uses it.
func (n Names) ID(c ClusterNumber) string {
	if int64(c) < int64(len(n)) && n[c] != "" {
		return n[c]
	}
	return "#" + strconv.FormatUint(uint64(c), 10)
}

// Number returns the number of a cluster id. An id without a number gets the next free one.
func (n *Names) Number(id []byte) ClusterNumber {
	for i := 1; i < len(*n); i++ {
		if (*n)[i] == string(id) {
			return ClusterNumber(i)
		}
	}
	if len(*n) == 0 {
		*n = append(*n, "")
	}
	*n = append(*n, string(id))
	return ClusterNumber(len(*n) - 1)
}
