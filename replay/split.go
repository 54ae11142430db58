package replay

import (
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// hashOf returns the function that maps a key to its partition, for a namespace with this hash and
// number of partitions.
func hashOf(name string, partitions uint32) (func(key []byte) uint32, error) {
	switch {
	case partitions == 0 || name == store.HashCRC16 && partitions > store.Slots:
		return nil, fmt.Errorf("it has %d partitions by %s", partitions, name)
	case name != store.HashCRC16 && name != store.HashMurmur3:
		return nil, fmt.Errorf("it is cut by %q: this process knows %s and %s", name, store.HashCRC16, store.HashMurmur3)
	}
	return store.Partitioning{Hash: name, Partitions: partitions}.PartitionOf, nil
}

// splitter assigns the mutations of an event to sublinks. The writer's caller owns it.
type splitter struct {
	hash     func(key []byte) uint32
	sublinks store.Numbers // the target partitions that have a sublink, in order
	peer     string        // the target's cluster id
	self     event.ClusterNumber

	touched []uint32        // the sublinks that get a part of the event
	of      []uint32        // sublink of each mutation, or nowhere or everywhere
	all     bool            // a mutation goes to every sublink
	stray   *event.Mutation // a mutation whose key belongs to no sublink; it points into the event
	// Linked lists of each sublink's mutations. first and last have, by sublink, the mutation's number
	// plus one, or 0 for none. next has, by mutation, the next one of the same sublink.
	first, last []uint32
	next        []uint32
	picked      []event.Mutation
	numbers     []uint32
	dropped     int
}

// Special values in splitter.of.
const (
	nowhere    = 1<<32 - 1
	everywhere = 1<<32 - 2
)

// begin resets the splitter for the next event.
func (s *splitter) begin() {
	for _, n := range s.touched {
		s.first[n], s.last[n] = 0, 0
	}
	if s.first == nil {
		s.first, s.last = make([]uint32, s.sublinks.Count), make([]uint32, s.sublinks.Count)
	}
	s.touched, s.of, s.next, s.dropped, s.all, s.stray = s.touched[:0], s.of[:0], s.next[:0], 0, false, nil
}

// add records the sublink of the next mutation and returns the approximate number of bytes that it
// needs there.
func (s *splitter) add(m *event.Mutation, to uint32) (need int64) {
	s.of, s.next = append(s.of, to), append(s.next, 0)
	number := uint32(len(s.of))
	switch {
	case to == nowhere:
		return 0
	case to == everywhere:
		s.all = true
		return int64(len(s.first)) * (sizeOf(m) + sliceBytes + parcelBytes)
	case s.first[to] == 0:
		s.first[to] = number
		s.touched = append(s.touched, to)
		need = sliceBytes + parcelBytes
	default:
		s.next[s.last[to]-1] = number
	}
	s.last[to] = number
	return need + sizeOf(m)
}

// assign splits an event and returns the approximate size of its parts. 0 means that no sublink gets
// anything.
func (s *splitter) assign(ev *event.Event, names event.Names) (need int64) {
	s.begin()
	s.own(names)
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		to := s.destination(m)
		if to == nowhere {
			s.dropped++
		}
		need += s.add(m, to)
	}
	if s.all {
		s.touched = s.touched[:0]
		for n := range s.sublinks.Count {
			s.touched = append(s.touched, n)
		}
	}
	return need
}

// own looks up the target's cluster number in names.
func (s *splitter) own(names event.Names) {
	if int(s.self) < len(names) && names[s.self] == s.peer {
		return
	}
	s.self = 0
	for n, id := range names {
		if n > 0 && id == s.peer {
			s.self = event.ClusterNumber(n)
		}
	}
}

// Sends reports whether a link to the cluster peer sends anything of an event.
func Sends(ev *event.Event, names event.Names, peer string) bool {
	s := splitter{peer: peer}
	s.own(names)
	for i := range ev.Mutations {
		if !s.drops(&ev.Mutations[i]) {
			return true
		}
	}
	return false
}

// drops reports whether a mutation goes nowhere. The target already has its own changes, and expires keys by itself.
func (s *splitter) drops(m *event.Mutation) bool {
	return m.Expires() || m.Origin != nil && s.self != 0 && m.Origin.Cluster == s.self
}

// destination returns the sublink of a mutation.
func (s *splitter) destination(m *event.Mutation) uint32 {
	switch {
	case s.drops(m):
		return nowhere
	case m.Op == event.OpRange:
		return everywhere
	}
	return s.sublink(m)
}

// sublink returns the sublink of the mutation's key.
func (s *splitter) sublink(m *event.Mutation) uint32 {
	n, ok := s.sublinks.Index(s.hash(m.Key))
	if !ok {
		s.stray = m
		return nowhere
	}
	return n
}

// sizeOf returns the approximate size of a mutation in the logged form.
func sizeOf(m *event.Mutation) int64 {
	const head, element = 128, 40
	n := head + len(m.Key) + len(m.Value) + len(m.Before.Value) + element*len(m.Elements)
	for i := range m.Elements {
		n += len(m.Elements[i].Sub) + len(m.Elements[i].Value)
	}
	return int64(n)
}

// part returns the sublink's part of an event and the numbers of its mutations. numbers is nil if they
// are consecutive from 0. part is scratch, filled in. Both are valid until the next call.
func (s *splitter) part(n uint32, ev, scratch *event.Event) (numbers []uint32, part *event.Event) {
	s.numbers = s.numbers[:0]
	if s.all {
		for i, to := range s.of {
			if to == n || to == everywhere {
				s.numbers = append(s.numbers, uint32(i))
			}
		}
	} else {
		for i := s.first[n]; i != 0; i = s.next[i-1] {
			s.numbers = append(s.numbers, i-1)
		}
	}
	if last := len(s.numbers) - 1; int(s.numbers[last]) == last {
		scratch.Mutations = ev.Mutations[:len(s.numbers)]
	} else {
		s.picked = s.picked[:0]
		for _, i := range s.numbers {
			s.picked = append(s.picked, ev.Mutations[i])
		}
		scratch.Mutations, numbers = s.picked, s.numbers
	}
	scratch.Time, scratch.Wall, scratch.Term = ev.Time, ev.Wall, ev.Term
	return numbers, scratch
}

// rows splits snapshot rows and returns their approximate size. A row goes to the sublink of its key,
// unless that sublink already has it.
func (s *splitter) rows(ev *event.Event, sublinks []sublink) (need int64) {
	s.begin()
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		to := s.sublink(m)
		if to != nowhere && !sublinks[to].wantsRow(m.Key) {
			to = nowhere
		}
		need += s.add(m, to)
	}
	return need
}
