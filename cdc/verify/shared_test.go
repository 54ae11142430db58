package verify

import (
	"bytes"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// grown is a Kafka partition that has kept its keys while the namespace grew from one partition to two.
type grown struct {
	listed
	from []origin
}

func (g *grown) origin() origin { return g.from[g.at-1] }
func (g *grown) of() id         { return id{"dc-a", "default", g.origin().number} }

// beat adds a heartbeat in two parts. A sibling's parts may lie between them.
func (g *grown) beat(from origin, at int, chain byte) {
	last := event.Stamp{Cluster: "dc-a", Namespace: "default", Partition: from.number, Chain: event.Chain{chain},
		Position: event.Position{Term: 2, Index: 5 + 100*uint64(from.partitions)},
		History:  event.History(1 + from.number + from.partitions)}
	line := bytes.TrimSpace(event.AppendHeartbeat(nil, &last, last.Position, 1, new(event.Scratch)))
	head := message.Message{Kind: message.Heartbeat, Position: last.Position, Total: uint64(len(line))}
	rest := head
	head.Value, rest.Value, rest.Offset = line[:9], line[9:], 9
	g.all, g.from = slices.Insert(g.all, at, head, rest), slices.Insert(g.from, at, from, from)
}

// If a child begins with a chain other than zero, its first changes are missing.
func TestSharedKafkaPartition(t *testing.T) {
	for chain, want := range map[byte]Verdict{0: OK, 8: Violated} {
		var g grown
		g.beat(origin{}, 0, 7)
		g.beat(origin{0, 2}, 2, 0)
		g.beat(origin{1, 2}, 3, chain)
		r := begin(t.Context(), "test", &Options{})
		all := newEras(r.checker)
		if err := r.messages(&g, all, false); err != nil {
			t.Fatal(err)
		}
		all.merge()
		if got := r.end(); got.Verdict != want || len(got.Partitions) != 2 || got.Partitions[0].Heartbeats != 2 {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}
