//zankv:test system
package links

import (
	"math"
	"testing"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

func at(term, index uint64) *replaypb.Position { return &replaypb.Position{Term: term, Index: index} }

func cursor(term, index uint64, done uint32) *replaypb.Cursor {
	return &replaypb.Cursor{Position: at(term, index), Done: done}
}

const all = math.MaxUint32

func place(partition uint32, c *replaypb.Cursor, time int64) *replaypb.SenderPlace {
	return &replaypb.SenderPlace{Sender: &replaypb.Sender{Cluster: "dc-a", Namespace: "default", Partition: partition}, Reached: c, Time: time}
}

// The lag of a source partition is that of the slowest target partition.
func TestFurthest(t *testing.T) {
	places := []*replaypb.PlacesResponse{
		{Senders: []*replaypb.SenderPlace{place(0, cursor(2, 5, all), 50), place(1, cursor(2, 3, all), 40)}},
		{Senders: []*replaypb.SenderPlace{place(0, cursor(2, 9, 1), 50)}},
	}
	for _, c := range []struct {
		partition uint32
		end       event.Position
		want      uint64
	}{
		{0, event.Position{Term: 2, Index: 9}, 4}, {0, event.Position{Term: 2, Index: 5}, 0}, {1, event.Position{Term: 2, Index: 3}, 3}, {0, event.Position{Term: 3, Index: 10}, 5},
	} {
		if got := furthest(places, store.Numbers{Step: 1, Count: 2}, "dc-a", "default", c.partition, c.end); got != c.want {
			t.Errorf("%d up to %s: %d, want %d", c.partition, c.end, got, c.want)
		}
	}
}
