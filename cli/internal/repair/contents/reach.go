package contents

import (
	"context"
	"math"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/store"
)

// Stream is the way of a partition's changes into a partition of another cluster.
type Stream struct {
	Cluster  string // where the changes are made
	From, To uint32 // partitions
}

// Reach says how far a cluster has the changes of others.
type Reach struct {
	// Times are the times (ns) up to which the changes of each Stream have come, and Places the
	// positions.
	Times  map[Stream]int64
	Places map[Stream]Place
	// Replicates reports whether all partitions keep tombstones for other clusters.
	Replicates bool
	// Outgrown says that changes from before a source's growth may be missing. Only Lineage.Reach sets it.
	Outgrown bool
	cut      store.Partitioning
	// cuts are by cluster and partition, because each partition hears of a cluster's growth by itself.
	cuts      map[string][]store.Partitioning
	forgotten []int64            // by partition
	origins   map[string][]int64 // by cluster and partition; see addOrigins
	skipped   []client.Skipped
}

// Reach returns how far the cluster has the changes of others.
func (l *Live) Reach(ctx context.Context) (*Reach, error) {
	places, err := l.places(ctx)
	if err != nil {
		return nil, err
	}
	return newReach(l.cut, places), nil
}

func newReach(cut store.Partitioning, places []*replaypb.PlacesResponse) *Reach {
	r := &Reach{
		Times: map[Stream]int64{}, Places: map[Stream]Place{}, Replicates: true,
		cut: cut, cuts: map[string][]store.Partitioning{},
	}
	for number, place := range places {
		r.Replicates = r.Replicates && place.Replicates
		forgotten := place.Watermark
		if !place.Replicates {
			forgotten = math.MaxInt64
		}
		r.forgotten = append(r.forgotten, forgotten)
		for _, s := range place.Senders {
			r.add(uint32(number), s)
		}
	}
	r.addOrigins(places)
	return r
}

func (r *Reach) add(number uint32, s *replaypb.SenderPlace) {
	from := s.GetSender()
	if r.cuts[from.GetCluster()] == nil {
		r.cuts[from.GetCluster()] = make([]store.Partitioning, r.cut.Partitions)
	}
	r.cuts[from.GetCluster()][number] = cutOf(from)
	time := s.GetTime()
	if s.GetBase() != nil {
		time = 0 // a full sync is under way
	}
	stream := Stream{from.GetCluster(), from.GetPartition(), number}
	r.Times[stream] = time
	r.Places[stream] = placeOf(s)
}

func placeOf(s *replaypb.SenderPlace) Place {
	return Place{positionOf(s.Reached.GetPosition()), s.Reached.GetDone(), event.History(s.Sender.GetHistory())}
}

// Place is how far the changes of a stream have come: all before Position, and the first Done
// mutations of the event there.
type Place struct {
	Position event.Position
	Done     uint32
	History  event.History
}

// Has reports whether a mutation has come, given by its event's position and its number there.
func (p *Place) Has(position event.Position, seq uint32) bool {
	c := position.Compare(p.Position)
	return c < 0 || c == 0 && seq < p.Done
}

// Of returns the stream in which another cluster's changes of a key come. It returns false if none
// come from that cluster.
func (r *Reach) Of(key []byte, cluster string) (Stream, bool) {
	if !r.Knows(cluster) {
		return Stream{}, false
	}
	cut := r.cuts[cluster][r.cut.PartitionOf(key)]
	if cut.Partitions == 0 {
		return Stream{}, false
	}
	s := Stream{cluster, cut.PartitionOf(key), r.cut.PartitionOf(key)}
	_, ok := r.Times[s]
	return s, ok
}

// Forgotten returns the time (ns) up to which a removal of the key may have left no tombstone.
func (r *Reach) Forgotten(key []byte) int64 { return r.forgotten[r.cut.PartitionOf(key)] }

// Watermark is Forgotten for a partition.
func (r *Reach) Watermark(partition uint32) int64 { return r.forgotten[partition] }

// Knows reports whether changes of a cluster ever came.
func (r *Reach) Knows(cluster string) bool { return r.cuts[cluster] != nil }

// Way returns how far a cluster's changes of a key have come.
func (r *Reach) Way(cluster string, key []byte) (*Place, bool) {
	stream, ok := r.Of(key, cluster)
	place := r.Places[stream]
	return &place, ok
}

// Least returns how far all changes have come that a partition of a cluster makes.
func (r *Reach) Least(cluster string, from uint32) (least *Place, ok bool) {
	for s, place := range r.Places {
		if s.Cluster != cluster || s.From != from {
			continue
		}
		if least == nil || place.Position.Compare(least.Position) < 0 || place.Position == least.Position && place.Done < least.Done {
			least = &place
		}
	}
	return least, least != nil
}
