package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// spreadOwner returns the appender of an owner with an epoch, for a partition of the namespace.
func spreadOwner(t *testing.T, uri string, partition uint32, epoch uint64, owned error) *spread {
	t.Helper()
	to := target(epoch)
	to.Partition, to.Partitions = partition, 2
	to.Spec.SinkURI, to.Spec.Records = uri, changefeed.States
	if !to.Spec.ByTable() {
		to.Spec.Partitioner = changefeed.Murmur2
	}
	to.Owned = func(context.Context) error { return owned }
	s, err := OpenSpec(to.Spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	a, _, err := s.newSpread(within(t, testkit.Patience), to)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func state(key, value string) message.Message {
	m := message.Message{Kind: message.State, Key: []byte(key), Value: []byte(value), Position: event.Position{Term: 2, Index: 7}, Time: time.Now().UnixNano()}
	if table, _, ok := strings.Cut(key, ":"); ok {
		m.Table = []byte(table)
	}
	return m
}

// javaHashes are what org.apache.kafka.common.utils.Utils.murmur2 of kafka-clients returns for these keys.
var javaHashes = map[string]int32{
	"7": -1961297549, "cart": 1451194821, "orders:42": -661063728, "users:anna": -1416218545, "sensor:kitchen:temperature": -1441902298,
	"session:5b1f0c7e:of:a:customer:with:a:long:key": 1588825518, "wörter": 1847505084,
}

// Records go where Java's clients put their keys, from all partitions of the namespace. An owner
// that was replaced writes nothing after its successor.
func TestRecordsSpreadByKey(t *testing.T) {
	const partitions = 7
	topic := topicOf(t)
	r, err := shared(t).admin().CreateTopics(within(t, testkit.Patience), &kafkago.CreateTopicsRequest{Topics: []kafkago.TopicConfig{{Topic: topic, NumPartitions: partitions, ReplicationFactor: 1}}})
	if err = errors.Join(err, r.Errors[topic]); err != nil {
		t.Fatal(err)
	}
	uri := shared(t).uri(topic, "")
	before, other := spreadOwner(t, uri, 0, 1, nil), spreadOwner(t, uri, 1, 8, nil)
	write := func(a *spread, value string) error {
		var all []message.Message
		for key := range javaHashes {
			all = append(all, state(fmt.Sprint(key), value))
		}
		return a.Append(within(t, testkit.Patience), batch(all...))
	}
	if err := errors.Join(write(before, "1"), write(other, "x"), write(before, "2"), write(other, "y")); err != nil {
		t.Fatal(err)
	}
	after := spreadOwner(t, uri, 0, 2, nil)
	if err := write(after, "3"); err != nil {
		t.Fatal(err)
	}
	if e := trouble(t, write(before, "late")); e.Code != changefeed.CodeFenced || e.Final {
		t.Errorf("an owner that was replaced: %+v", *e)
	}
	asleep := spreadOwner(t, uri, 0, 1, changefeed.ErrFenced)
	if e := trouble(t, write(asleep, "too late")); e.Code != changefeed.CodeFenced || e.Final {
		t.Errorf("an owner that slept before it opened a partition: %+v", *e)
	}
	if e := trouble(t, write(after, "4")); e.Code != changefeed.CodeFenced || e.Final {
		t.Errorf("the owner that was disturbed by it: %+v", *e)
	}
	if err := errors.Join(write(spreadOwner(t, uri, 0, 2, nil), "5"), write(other, "z")); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for n := range uint32(partitions) {
		for _, m := range partitionOf(t, shared(t), topic, "", n) {
			if want := uint32(javaHashes[string(m.Key)]&0x7fffffff) % partitions; n != want {
				t.Errorf("%s is in partition %d, want %d", m.Key, n, want)
			}
			got[string(m.Key)] += string(m.Value)
		}
	}
	for key := range javaHashes {
		// The disturbed owner still writes into partitions that weren't opened anew.
		if without := strings.Replace(got[key], "4", "", 1); without != "1x2y35z" {
			t.Errorf("%s got %s", key, got[key])
		}
	}
}

// Each table has a topic. Two changefeeds don't share one.
func TestTopicForEachTable(t *testing.T) {
	topic := topicOf(t)
	uri := shared(t).uri(topic+"-{table}", "")
	a := spreadOwner(t, uri, 1, 1, nil)
	if err := a.Append(within(t, testkit.Patience), batch(state("users:1", "a"), state("a.b:1", "b"), state("a_b:1", "c"), state("plain", "d"), state("users:1", "e"))); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"users": "ae", "a_b": "bc", "_": "d"} {
		got := ""
		for _, m := range partitionOf(t, shared(t), topic+"-"+name, "", 1) {
			got += string(m.Value)
		}
		if got != want {
			t.Errorf("topic %s has %s, want %s", name, got, want)
		}
	}
	foreign := spreadOwner(t, uri, 1, 1, nil)
	foreign.target.Spec.ID = "others"
	if e := trouble(t, foreign.Append(within(t, testkit.Patience), batch(state("users:1", "f")))); e.Code != changefeed.CodeSinkDiverged || !e.Final {
		t.Errorf("another changefeed: %+v", *e)
	}
	for i := range mostTopics {
		a.mu.topics[fmt.Sprint(i)] = nil
	}
	if e := trouble(t, a.Append(within(t, testkit.Patience), batch(state("17:1", "g")))); !e.Final || !strings.Contains(e.What, "tables") {
		t.Errorf("too many tables: %+v", *e)
	}
}

// An idle writer sends nothing after its lookup, so the lookup has to end its own warning. The
// creation of the topic makes it repeat its request, as an outage does.
func TestLookupEndsItsWarning(t *testing.T) {
	a := spreadOwner(t, shared(t).uri(topicOf(t), ""), 0, 1, nil)
	if e := a.target.Meter.Trying.Load(); e != nil {
		t.Errorf("all is well, and the meter shows %v", e)
	}
}
