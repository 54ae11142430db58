package drills

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cluster/store"
)

// consumer is the model of a consumer group that does what the manual asks for its kind of topic.
type consumer struct {
	d    *drill
	kind topic
	// tables has one for each Kafka partition if a growth adds some, and otherwise one for all keys.
	tables    map[uint32]*event.Fold
	last      map[string]delivery // by key
	snapshots int
}

// delivery describes a key's record.
type delivery struct {
	partition uint32 // Kafka's
	cluster   string
	position  event.Position
	seq       uint32
}

// consume reads a topic to its present end. Each Kafka partition has its own speed.
func (d *drill) consume(kind topic) *consumer {
	t := sure(kafka.OpenTopic(d.ctx, sure(kafka.ParseURI(d.topic+kind.id))(d), "", ""))(d)
	defer t.Close()
	c := &consumer{d: d, kind: kind, tables: map[uint32]*event.Fold{}, last: map[string]delivery{}}
	var readers []*kafka.Reader
	var turns []uint32
	for n, r := range sure(t.Ends(d.ctx))(d) {
		readers = append(readers, t.Reader(uint32(n), r.First, r.End))
		turns = append(turns, slices.Repeat([]uint32{uint32(n)}, pick(d, 1, 10, 100))...)
	}
	for i := 0; len(turns) > 0; i++ {
		n := turns[i%len(turns)]
		if m, err := readers[n].Next(d.ctx); errors.Is(err, io.EOF) {
			turns = slices.DeleteFunc(turns, func(turn uint32) bool { return turn == n })
		} else {
			c.apply(n, readers[n], sure(m, err)(d))
		}
	}
	return c
}

func (c *consumer) table(partition uint32) *event.Fold {
	if c.kind != addedChanges {
		partition = 0
	}
	if c.tables[partition] == nil {
		c.tables[partition] = new(event.Fold)
	}
	return c.tables[partition]
}

func (c *consumer) apply(partition uint32, from *kafka.Reader, m *message.Message) {
	table := c.table(partition)
	cluster, _, number, _ := from.Origin()
	if c.kind != addedChanges && m.Key != nil {
		c.checkOrder(m, delivery{partition, cluster, m.Position, m.Seq})
	}
	switch {
	case len(m.Value) == 0:
		table.Apply(&event.Mutation{Op: event.OpDel, Key: m.Key})
	case c.kind == states:
		var record struct{ Value any }
		c.d.must(json.Unmarshal(m.Value, &record))
		table.Apply(&event.Mutation{Op: event.OpSet, Key: m.Key, Value: fmt.Append(nil, record.Value)})
	case c.kind == keptChanges && m.Kind == message.SnapshotBegin:
		c.snapshots++
		var cut store.Partitioning
		cut.Partitions, cut.Hash = from.Partitioning()
		for key, last := range c.last {
			if last.partition == partition && (cut.Partitions == 0 || cut.PartitionOf([]byte(key)) == number) {
				table.Apply(&event.Mutation{Op: event.OpDel, Key: []byte(key)})
				c.last[key] = delivery{partition: partition}
			}
		}
	default:
		var line event.Line
		c.d.must(new(event.Parser).Parse(m.Value, &line))
		table.Line(&line)
	}
}

// checkOrder expects all records of a key in one Kafka partition, and a cluster's changes once and in order.
func (c *consumer) checkOrder(m *message.Message, next delivery) {
	last, known := c.last[string(m.Key)]
	c.last[string(m.Key)] = next
	later := cmp.Or(next.position.Compare(last.position), cmp.Compare(next.seq, last.seq)) > 0
	sameLog := m.Kind == message.Change && next.cluster == last.cluster
	if known && (next.partition != last.partition || sameLog && !later) {
		c.d.Fatalf("topic %s, key %s: %+v comes after %+v", c.kind.id, m.Key, next, last)
	}
}

// values returns those of the strings, by key.
func (c *consumer) values() map[string]string {
	all := map[string]string{}
	for _, table := range c.tables {
		c.d.must(table.Err())
		for _, key := range table.Keys() {
			meta, _ := table.Get([]byte(key))
			all[key] += string(meta.Value) // a key in two tables is wrong
		}
	}
	return all
}
