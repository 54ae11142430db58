package robustness

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
)

// twin is the namespace that is replicated directly, to compare with.
const twin = "twin"

// testWays compares Kafka with the direct way between the same two clusters.
func (w *world) testWays(t *testing.T) {
	d, e := w.start(t, "dc-d", 1, 2, twin), w.start(t, "dc-e", 1, 1, twin)
	fromD, fromE := w.broker.uri("dc-d"), w.broker.uri("dc-e")
	one, other := []string{"--namespace", namespace}, []string{"--namespace", twin}
	direct := d.send(e, other...)
	d.produce(fromD, one...)
	e.produce(fromE, one...)
	sameConflicts(t, d, e, direct, e.send(d, other...), e.consume(fromD, one...), d.consume(fromE, one...))
	w.changeWay(t, d, e, direct)
}

// rivalWrites has a key's first write, and then the concurrent writes of two clusters.
var rivalWrites = [][3]string{
	{"SET string a", "SET string b", "SET string c"},
	{"SET number 10", "INCRBY number 7", "INCRBY number 3"},
	{"HSET field f a", "HSET field f b", "HSET field f c"},
	{"HSET fields f a", "HSET fields f b", "HSET fields g c"},
	{"ZADD score 1 x", "ZADD score 2 x", "ZADD score 3 x"},
	{"RPUSH list a", "RPUSH list b", "RPUSH list c"},
	{"RPUSH deleted a", "RPUSH deleted b", "DEL deleted"},
}

// sameConflicts makes the same conflicts in both namespaces while nothing is replicated.
// Both ways must leave the same contents and the same records.
func sameConflicts(t *testing.T, d, e *centre, writers ...*processes.Process) {
	namespaces := []string{namespace, twin}
	write := func(c *centre, column int) {
		for _, ns := range namespaces {
			client := c.client(ns)
			for _, row := range rivalWrites {
				var args []any
				for word := range strings.FieldsSeq(row[column]) {
					args = append(args, word)
				}
				succeeds(t, client.Do(t.Context(), args...).Err())
			}
		}
	}
	exchange := func() {
		for _, ns := range namespaces {
			d.reaches(ns, e)
			e.reaches(ns, d)
		}
	}
	exchange()
	write(d, 0)
	exchange()
	for _, p := range writers {
		succeeds(t, p.Stop(patiently(t)))
	}
	write(d, 1)
	write(e, 2)
	for _, p := range writers {
		succeeds(t, p.Start())
	}
	exchange()
	for _, c := range []*centre{d, e} {
		got, want := c.content(namespace), c.content(twin)
		if !maps.Equal(got, want) || got["string"].Value != "c" || got["number"].Value != "13" {
			t.Errorf("%s has %v through Kafka, and %v directly", c.ClusterID, got, want)
		}
		for _, flags := range [][]string{nil, {"--diverged"}} {
			got, want := c.conflicts(namespace, flags...), c.conflicts(twin, flags...)
			if !slices.Equal(got, want) || len(got) == 0 {
				t.Errorf("%s lists %q through Kafka, and %q directly", c.ClusterID, got, want)
			}
		}
	}
	for _, ns := range namespaces {
		succeeds(t, d.client(ns).Del(t.Context(), "list", "score").Err())
		d.reaches(ns, e)
		d.equals(ns, e)
	}
}

// content returns a namespace's keys without the markers.
func (c *centre) content(namespace string) map[string]Entry {
	content, err := ReadStore(c.t.Context(), c.Nodes[0].Bound(namespace))
	succeeds(c.t, err)
	maps.DeleteFunc(content, func(key string, _ Entry) bool { return strings.HasPrefix(key, markerPrefix) })
	return content
}

// conflicts returns the sorted rows of a conflict log, without their ids, positions and times.
func (c *centre) conflicts(namespace string, flags ...string) (rows []string) {
	args := []string{"conflicts", "list", "--cluster", c.nodes(), "--namespace", namespace, "--json"}
	out, err := processes.Output(patiently(c.t), c.Repair, append(args, flags...)...)
	succeeds(c.t, err)
	for line := range strings.Lines(out) {
		var row struct {
			Key, Type, Register, Element, Op, Action, Reason, Rule, Command string

			Here, There struct{ Type, Value, Score, Size any }
		}
		succeeds(c.t, json.Unmarshal([]byte(line), &row))
		if !strings.HasPrefix(row.Key, markerPrefix) {
			rows = append(rows, fmt.Sprintf("%+v", row))
		}
	}
	slices.Sort(rows)
	return rows
}

// changeWay moves a link to Kafka while both ways run. Then it moves it back and to Kafka again,
// while neither runs and clients write. The last change meets a stale topic.
func (w *world) changeWay(t *testing.T, d, e *centre, direct *processes.Process) {
	l, topic := d.newLoad(twin), w.broker.uri("changed")
	start := func(all ...*processes.Process) {
		for _, p := range all {
			succeeds(t, p.Start())
		}
	}
	stop := func(all ...*processes.Process) {
		for _, p := range all {
			succeeds(t, p.Stop(patiently(t)))
		}
		l.writes()
	}
	remove := func(c *centre, id string) {
		succeeds(t, c.operator().Ask(patiently(t), nil, "changefeed", "remove", "-c", id, "--no-confirm"))
	}
	change := func() {
		producer := d.produce(topic, "--namespace", twin)
		consumer := e.consume(topic)
		e.awaitNormal("sync-twin-from-dc-d")
		stop(direct)
		remove(d, "sync-twin-to-dc-e")
		d.reaches(twin, e)

		stop(producer, consumer)
		start(direct)
		d.reaches(twin, e)
		remove(d, "sync-twin-via-changed")
		remove(e, "sync-twin-from-dc-d")

		stop(direct)
		start(producer, consumer)
		d.reaches(twin, e)
	}
	if e.syncsFully(func() { l.during(change) }) {
		t.Error("a change of the way took a full sync")
	}
	l.isExactIn(e)
}

// awaitNormal waits until all partitions of a changefeed have an owner and no trouble.
func (c *centre) awaitNormal(id string) {
	c.t.Helper()
	c.awaitFeed(id, func(f *Feed) bool {
		return f.State == "normal" && len(f.Partitions) > 0 && !slices.Contains(f.Owners(), "")
	})
}
