package index

import (
	"bytes"
	"cmp"
	"slices"
)

// Share is what one partition is asked to do for a Request.
type Share struct {
	// Bytes bounds the answer.
	Bytes int
	// Skip is the number of first hits that need no body.
	Skip int
	// Keys replace those of the request, unless there are none.
	Keys [][]byte
	// Walk asks for the next keys of the index from From on, in order. It needs no built index.
	Walk bool
	From []byte
}

// Hit is a key that matches.
type Hit struct {
	Key []byte
	// Term is the SortTerm of the field that the hits are sorted by, unless it is Missing.
	Term    []byte
	Missing bool
	// Body is the hit's part of the reply. It is empty if the answer had no room for it.
	Body []byte
	// Partition is set by Merge.
	Partition int
}

// Size returns the memory that a hit takes without its body.
func (h *Hit) Size() int { return 96 + len(h.Key) + len(h.Term) }

// Compare orders hits. Those without a term come last in both directions.
func (r *Request) Compare(a, b *Hit) int {
	order := bytes.Compare(a.Term, b.Term)
	switch {
	case a.Missing && !b.Missing:
		return 1
	case b.Missing && !a.Missing:
		return -1
	case r.Descending:
		order = -order
	}
	return cmp.Or(order, bytes.Compare(a.Key, b.Key))
}

// Outcome is the kind of an Answer. The numbers are sent to other nodes.
type Outcome uint8

// The outcomes. Only a Complete answer has hits.
const (
	Complete Outcome = 1
	Absent   Outcome = 2 // the partition has no index for the request
	Unbuilt  Outcome = 3
	TooLarge Outcome = 4 // the keys of the hits exceed Share.Bytes
	TooSlow  Outcome = 5
)

// Answer is a partition's answer to its Share.
type Answer struct {
	Outcome Outcome
	// Name and ID are those of the index that the partition has used. Equal definitions have the same ID.
	Name string
	ID   uint64
	// Total counts the matches, if the request is Counted. Hits are the first of them, in order.
	Total int64
	Hits  []Hit
}

// Merge returns the request's page of the hits of all partitions, and the number of all matches.
func (r *Request) Merge(answers []Answer) (page []Hit, total int64) {
	for p := range answers {
		for _, h := range answers[p].Hits {
			h.Partition = p
			page = append(page, h)
		}
		total += answers[p].Total
	}
	slices.SortFunc(page, func(a, b Hit) int { return r.Compare(&a, &b) })
	page = page[min(r.Offset, len(page)):]
	return page[:min(r.Limit, len(page))], total
}
