package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/message"
)

// With commands of every kind, a record's old value is the value of the key's record before, and the
// last one has the content. All of it comes from the log.
func TestOldValuesFollowEachOther(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 1)
	spec := changefeed.Spec{ID: "f", Namespace: "default", SinkURI: "kafka://b:9092/t", Records: changefeed.States, OldValue: true}
	c.register(spec.Consumer(), event.LogStart)
	writeAll(t, c, rand.New(rand.NewPCG(testkit.Seed(t), 1)), 3000)

	last, gone := map[string]any{}, 0
	for _, text := range c.stateRecords(&spec) {
		var r map[string]any
		if err := json.Unmarshal([]byte(text), &r); err != nil {
			t.Fatalf("%v in %.300s", err, text)
		}
		key := fmt.Sprint(r["key"], r["key_encoding"])
		if old, told := r["old"]; !told || !reflect.DeepEqual(old, last[key]) {
			t.Fatalf("%.1000s\nfollows %.1000v", text, last[key])
		}
		delete(r, "old")
		delete(r, "source")
		if last[key] = r; r["type"] == nil {
			delete(last, key)
			gone++
		}
	}
	if want := c.records(t, 1); !reflect.DeepEqual(last, want) || gone < 50 {
		t.Errorf("%d keys, want %d; %d removals", len(last), len(want), gone)
	}
}

// The log has old values only while a consumer wants them, and only those of a bounded size.
func TestOldValuesInTheLog(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 1)
	set := func(value string) {
		t.Helper()
		if err := c.Set(t.Context(), "k", value, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	const consumer = "mine" + event.OldValuesMark
	set("1")
	c.register("other", event.LogStart)
	set("2")
	c.register(consumer, event.LogStart)
	set(strings.Repeat("x", 300<<10))
	set("4")
	set("5")
	all := feed.NewConsumers([]string{c.grpc})
	defer all.Close()
	if err := all.Remove(t.Context(), "default", 0, consumer); err != nil {
		t.Fatal(err)
	}
	set("6")
	var got []bool
	c.eachEvent(func(item *feed.Item) { got = append(got, len(item.Event.Mutations[0].Before.Content) > 0) })
	if want := []bool{false, false, true, false, true, false}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Masks hide the same in both values.
func TestOldValuesAreMasked(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 1)
	spec := changefeed.Spec{ID: "f", Namespace: "default", SinkURI: "kafka://b:9092/t", Records: changefeed.States, OldValue: true, Format: changefeed.Debezium,
		Masks: []changefeed.Mask{{Path: "u:*:mail", Text: "-"}}, MaskKey: []byte("secret")}
	c.register(spec.Consumer(), event.LogStart)
	for _, line := range []string{"hset u:1 mail a age 1", "hincrby u:1 age 1", "del u:1"} {
		if err := c.Do(t.Context(), words(line)...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	const one, two = `{"key":"u:1","type":"hash","value":{"age":"1","mail":"-"}}`, `{"key":"u:1","type":"hash","value":{"age":"2","mail":"-"}}`
	var got []string
	for _, text := range c.stateRecords(&spec) {
		text, _, _ = strings.Cut(text, `,"source"`)
		got = append(got, text)
	}
	want := []string{`{"before":null,"after":` + one, `{"before":` + one + `,"after":` + two, `{"before":` + two + `,"after":null`}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func (c *nodeCluster) register(consumer string, at event.Position) {
	c.t.Helper()
	if _, err := feed.SetConsumer(c.t.Context(), []string{c.grpc}, "default", 0, consumer, at); err != nil {
		c.t.Fatal(err)
	}
}

// eachEvent visits the events of partition 0.
func (c *nodeCluster) eachEvent(visit func(*feed.Item)) {
	c.t.Helper()
	r, err := feed.Open(c.t.Context(), feed.Config{Nodes: []string{c.grpc}, Namespace: "default", From: feed.Earliest()})
	if err != nil {
		c.t.Fatal(err)
	}
	defer r.Close()
	for {
		item, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return
		case err != nil:
			c.t.Fatal(err)
		case item.Event != nil:
			visit(item)
		}
	}
}

// stateRecords returns the values of the records that a writer makes of the log, without reading a key.
func (c *nodeCluster) stateRecords(spec *changefeed.Spec) []string {
	t := c.t
	t.Helper()
	var got recordValues
	w, err := message.NewWriter(t.Context(), message.Options{Appender: &got, Target: changefeed.Target{Spec: spec, Cluster: c.id,
		States: func(_ context.Context, keys [][]byte, _ event.Position) (changefeed.Rows, error) {
			return nil, fmt.Errorf("%q were read", keys)
		}}})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	var end event.Position
	c.eachEvent(func(item *feed.Item) {
		end = item.Stamp.Position
		if err := errors.Join(w.Event(t.Context(), item.Stamp, item.Event, item.Names), w.Flush(t.Context())); err != nil {
			t.Fatal(err)
		}
	})
	testkit.Eventually(t, "written", func() bool { return w.Durable().Position == end })
	return got
}

// recordValues is a message.Appender that keeps the values.
type recordValues []string

func (r *recordValues) MaxBytes() int { return 1 << 20 }
func (r *recordValues) Close() error  { return nil }

func (r *recordValues) Append(_ context.Context, b *message.Batch) error {
	for _, m := range b.Messages {
		if m.Value != nil {
			*r = append(*r, string(m.Value))
		}
	}
	return nil
}
