package compare

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// withoutExpired removes the fields of a hash that expire up to horizon. It returns nil if none is left.
func withoutExpired(v *rdb.Value, horizon int64) *rdb.Value {
	if v.Type != event.TypeHash {
		return v
	}
	v.Items = slices.DeleteFunc(v.Items, func(i rdb.Item) bool { return i.Score != 0 && int64(i.Score) <= horizon })
	if len(v.Items) == 0 {
		return nil
	}
	return v
}

// equal compares two values, and may reorder their items.
func equal(a, b *rdb.Value) bool {
	switch {
	case a.Type != b.Type:
		return false
	case a.Type == event.TypeString:
		return bytes.Equal(a.String, b.String) || command.SameSketch(a.String, b.String)
	case a.Type == event.TypeJSON:
		first, err := jsondoc.Parse(nil, a.String)
		second, bad := jsondoc.Parse(nil, b.String)
		return err == nil && bad == nil && (jsondoc.Equal(first, second) || closeDocuments(a.String, b.String))
	case a.Type == event.TypeStream:
		return a.Stream != nil && b.Stream != nil && equalStreams(a.Stream, b.Stream)
	case a.Type != event.TypeList:
		byName := func(x, y rdb.Item) int { return bytes.Compare(x.Name, y.Name) }
		slices.SortFunc(a.Items, byName)
		slices.SortFunc(b.Items, byName)
	}
	return slices.EqualFunc(a.Items, b.Items, func(x, y rdb.Item) bool {
		return bytes.Equal(x.Name, y.Name) && bytes.Equal(x.Value, y.Value) && sameScore(a.Type, x.Score, y.Score)
	})
}

// sameScore allows for the last digits of a sorted set's fractions. Redis replicates the commands that compute
// them, such as GEOSEARCHSTORE, and its math library rounds differently.
func sameScore(t event.Type, a, b float64) bool {
	fraction := a != math.Trunc(a) || b != math.Trunc(b)
	return a == b || t == event.TypeZSet && fraction && closeFloats(a, b)
}

func closeFloats(a, b float64) bool {
	const precision = 1e-13
	return math.Abs(a-b) <= precision*min(math.Abs(a), math.Abs(b))
}

func equalStreams(a, b *rdb.Stream) bool {
	return a.Last == b.Last && maps.Equal(deliveries(a), deliveries(b)) &&
		slices.EqualFunc(a.Entries, b.Entries, func(x, y rdb.StreamEntry) bool {
			return x.ID == y.ID && slices.EqualFunc(x.Fields, y.Fields, bytes.Equal)
		})
}

// delivery is a pending entry, or else the last delivered id of a group.
type delivery struct {
	group, consumer string
	id              event.StreamID
	pending         bool
}

func deliveries(s *rdb.Stream) map[delivery]bool {
	all := map[delivery]bool{}
	for _, g := range s.Groups {
		all[delivery{group: string(g.Name), id: g.Last}] = true
		for _, c := range g.Consumers {
			for _, id := range c.Pending {
				all[delivery{string(g.Name), string(c.Name), id, true}] = true
			}
		}
	}
	return all
}
