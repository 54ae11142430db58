package verify

import (
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// origin names a stream within a Kafka partition. partitions is the namespace's number if the topic has kept its
// partitions in a growth, so that several streams share each. Otherwise it is 0.
type origin struct{ number, partitions uint32 }

// era has the checks of a topic's streams between two growths.
type era struct {
	partitions map[id]*partition
	streams    map[id]*stream
}

// eras keeps the streams of a topic apart by origin.partitions. After a growth, a number names another partition, whose
// lines may be in a Kafka partition that is read earlier.
type eras struct {
	*checker
	all map[uint32]era
	// met has the eras of the lines so far in the Kafka partition that is being read, in ascending order.
	met []uint32
}

func newEras(c *checker) *eras {
	return &eras{checker: c, all: map[uint32]era{0: {c.partitions, c.streams}}}
}

// enter makes the checker see the streams of one era.
func (e *eras) enter(partitions uint32) {
	in, known := e.all[partitions]
	if !known {
		in = era{map[id]*partition{}, map[id]*stream{}}
		e.all[partitions] = in
	}
	e.partitions, e.streams, e.last = in.partitions, in.streams, nil
}

// late records a message's era, and reports whether a later era has begun. Only a heartbeat may come then.
func (e *eras) late(o origin) bool {
	i, met := slices.BinarySearch(e.met, o.partitions)
	if !met {
		e.met = slices.Insert(e.met, i, o.partitions)
	}
	return i < len(e.met)-1
}

// inherit is called before a line is checked. A stream that follows its ancestor without a snapshot has to begin
// with the partition's first event, before which the chain is zero.
func (e *eras) inherit(k id, o origin, line []byte) error {
	if o.partitions == e.met[0] || e.partitions[k] != nil {
		return nil
	}
	p, err := e.partition(k)
	if err != nil {
		return err
	}
	p.expect.After = nil
	if l := &e.line; e.parser.Parse(line, l) == nil && l.TakesOver == nil && l.Kind != event.LineSnapshotBegin {
		p.expect.After = &Place{Position: l.Stamp.Prev, ChainKnown: true}
	}
	return nil
}

// merge leaves the checker one result for each partition's number, as in a topic that gets more partitions.
func (e *eras) merge() {
	order := slices.Sorted(maps.Keys(e.all))
	slices.Reverse(order)
	e.enter(order[0])
	for _, partitions := range order[1:] {
		for k, earlier := range e.all[partitions].partitions {
			if later := e.partitions[k]; later != nil {
				later.absorb(earlier)
			} else {
				e.partitions[k] = earlier
			}
		}
	}
}

// absorb adds the result of the partition that had p's number before a growth.
func (p *partition) absorb(earlier *partition) {
	earlier.expect = Expect{}
	earlier.end()
	to, from := &p.found, &earlier.found
	if from.Problem != nil && (to.Problem == nil || from.Verdict == Violated) {
		to.Verdict, to.Problem = from.Verdict, from.Problem
	}
	if from.Events > 0 {
		to.First, to.After, to.Proved = from.First, from.After, from.Proved
	}
	to.Lines += from.Lines
	to.Events += from.Events
	to.Mutations += from.Mutations
	to.Filtered += from.Filtered
	to.Heartbeats += from.Heartbeats
	to.Snapshots += from.Snapshots
	to.Rows += from.Rows
	to.Histories += from.Histories
	to.Replays += from.Replays
	to.Unchecked += from.Unchecked
}
