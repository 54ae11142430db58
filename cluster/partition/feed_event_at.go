package partition

import (
	"errors"
	"fmt"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
)

// EventsAt returns, for each time (ns), the position of the last event up to it. A version that this
// partition made is at most a few ns above its event's time, so this finds the event that made it.
// The position is zero if the log begins later. Any goroutine may call it.
func (r *Replica) EventsAt(times []int64) ([]event.Position, error) {
	s := search{replica: r, seen: map[uint64]probe{}}
	found := make([]event.Position, len(times))
	for i, t := range times {
		var err error
		if found[i], err = s.last(t); err != nil {
			return nil, fmt.Errorf("partition %s: the event of time %d: %w", r.name, t, err)
		}
	}
	return found, nil
}

// search finds events by their time, which rises along the log.
type search struct {
	replica *Replica
	seen    map[uint64]probe // by the index at which it began
}

// probe is the first event from an index on, or zero if there is none up to the applied entry.
type probe struct {
	at   event.Position
	time int64
}

func (s *search) last(time int64) (found event.Position, err error) {
	for low, high := s.replica.FirstIndex(), s.replica.Applied()+1; low < high; {
		middle := low + (high-low)/2
		p, ok := s.seen[middle]
		if !ok {
			p, err = s.from(middle)
			if errors.Is(err, raft.ErrCompacted) {
				low = max(s.replica.FirstIndex(), middle+1)
				continue
			}
			if err != nil {
				return event.Position{}, err
			}
			s.seen[middle] = p
		}
		if p.at.IsZero() || p.time > time {
			high = middle
		} else {
			found, low = p.at, p.at.Index+1
		}
	}
	return found, nil
}

// from reads the first event from an index on. Most entries are events, so it reads few at a time.
func (s *search) from(index uint64) (probe, error) {
	reader := s.replica.NewLogReader(index)
	defer reader.Close()
	applied := s.replica.Applied()
	for upTo, step := index, uint64(1); index <= applied; upTo, step = upTo+step, step*2 {
		entries, err := reader.Next(min(upTo, applied))
		if err != nil {
			return probe{}, err
		}
		for i := range entries {
			e := &entries[i]
			index = e.Index + 1
			var ev event.Event
			if e.Type != raftpb.EntryNormal || len(e.Data) == 0 {
				continue
			}
			if err := event.Decode(e.Data, &ev); err != nil {
				return probe{}, err
			}
			if ev.Term == e.Term && len(ev.Mutations) > 0 {
				return probe{event.Position{Term: e.Term, Index: e.Index}, ev.Time}, nil
			}
		}
	}
	return probe{}, nil
}
