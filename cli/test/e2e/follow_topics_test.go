package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
	nodes "github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/robustness"
)

// movingFeeds are the options of a changefeed for each format of Kafka, by id. Its topic is dc-a.ID.
var movingFeeds = map[string][]string{
	"moving-exact":    {"--handover"},
	"moving-snapshot": {"--on-gap", "snapshot"},
	"moving-filtered": {"--handover", "--table", "Jedis"},
	"moving-state":    {"--handover", "--records", "state", "--partitioner", "murmur2"},
	"moving-debezium": {"--format", "debezium"},
}

// movingTopics are the topics of movingFeeds, and a consumer of moving-exact.
type movingTopics struct {
	broker   *processes.Kafka
	consumer *processes.Process
}

func (m *movingTopics) uri(id string) string { return "kafka://" + m.broker.Addr() + "/dc-a." + id }

func newMovingTopics(t *testing.T, c *processes.Cluster) *movingTopics {
	m := &movingTopics{broker: sharedBroker(t)}
	for id, options := range movingFeeds {
		_, err := operator(c).Create(bounded(t), id, "default", "kafka://"+m.broker.Addr()+"/{cluster}."+id, options...)
		must(t, id, err)
	}
	testkit.Await(t, "the topic", func() error {
		return eachMessage(t.Context(), m.uri("moving-exact"), func(*message.Message) error { return nil })
	})
	program, err := processes.BuildExample("kafka-consumer")
	must(t, "the consumer", err)
	m.consumer = processes.New("consumer", filepath.Join(t.TempDir(), "consumer"), program,
		"--brokers", m.broker.Addr(), "--topic", "dc-a.moving-exact", "--group", "moving", "--print", "json")
	must(t, "the consumer", m.consumer.Start())
	t.Cleanup(m.consumer.Kill)
	return m
}

// checkDeliveredOnce checks that the running consumer gets one change for each key.
func (m *movingTopics) checkDeliveredOnce(t *testing.T, keys []string) {
	t.Helper()
	processes.Await(t, "the consumer", func(context.Context) error {
		must(t, "the consumer", m.consumer.Alive())
		out, err := m.consumer.Output()
		changes := map[string]int{}
		for text := range strings.Lines(out) {
			var line struct {
				Key      string
				Snapshot bool
			}
			if json.Unmarshal([]byte(text), &line) == nil && !line.Snapshot {
				changes[line.Key]++
			}
		}
		for _, key := range keys {
			if changes[key] != 1 {
				return fmt.Errorf("it got %d changes of %s", changes[key], key)
			}
		}
		return err
	})
}

// awaitKnown waits until the link has told the standby of all changefeeds in the primary.
func (m *movingTopics) awaitKnown(t *testing.T, standby *processes.Cluster) {
	c := nodes.Dial(standby.GRPCAddrs())
	defer c.Close()
	testkit.Await(t, "the primary's changefeeds", func() error {
		_, noted, err := c.Profile("default").Read(t.Context())
		for _, p := range noted {
			if len(p.Changefeeds) == len(movingFeeds) {
				return nil
			}
		}
		return errors.Join(err, errors.New("they aren't noted"))
	})
}

// awaitFenced waits until the changefeeds of an old primary have given up.
func (m *movingTopics) awaitFenced(t *testing.T, c *processes.Cluster) {
	for id := range movingFeeds {
		f := &feedOf{Operator: operator(c), id: id}
		f.until(t, "the old writer's end", func(q *robustness.Feed) bool {
			return q.State == changefeed.Failed && strings.Contains(q.Trouble.Reason, "has taken over")
		})
	}
}

// checkContents checks that readers of each topic end with a cluster's content.
func (m *movingTopics) checkContents(t *testing.T, c *processes.Cluster) {
	addr := c.Nodes[0].Bound("default")
	ends := func(what string, tables string, read func() (contents, error)) {
		processes.Await(t, what, func(ctx context.Context) error {
			want, err := robustness.ReadStore(ctx, addr)
			if err != nil {
				return err
			}
			for key := range want {
				if !strings.HasPrefix(key, tables) {
					delete(want, key)
				}
			}
			got, err := read()
			if err == nil && !reflect.DeepEqual(got, want) {
				err = differences(got, want)
			}
			return err
		})
	}
	// The locks of the queue's worker would expire while the readers run.
	for _, key := range plain(t, addr).Keys(t.Context(), "bull:*").Val() {
		must(t, "PERSIST", plain(t, addr).Persist(t.Context(), key).Err())
	}
	ends("records of state", "", func() (contents, error) { return tableOf(bounded(t), m.uri("moving-state"), jsonRow) })
	ends("Debezium", "", func() (contents, error) { return tableOf(bounded(t), m.uri("moving-debezium"), debeziumRow) })
	folds, err := processes.FoldExamples(bounded(t), t.TempDir())
	must(t, "the examples", err)
	for id, tables := range map[string]string{"moving-exact": "", "moving-snapshot": "", "moving-filtered": "Jedis:"} {
		for language, line := range folds {
			if id == "moving-exact" || language == "Go" {
				ends(id+" in "+language, tables, func() (contents, error) { return m.fold(bounded(t), id, line) })
			}
		}
		report, err := operator(c).Verify(bounded(t), m.uri(id))
		must(t, "verify", err)
		t.Log(report)
	}
}

// fold gives a topic's lines to one of the examples.
func (m *movingTopics) fold(ctx context.Context, id string, line []string) (contents, error) {
	var in, errs bytes.Buffer
	err := eachMessage(ctx, m.uri(id), func(m *message.Message) error {
		_, err := fmt.Fprintf(&in, "%s\n", m.Value)
		return err
	})
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Stdin, cmd.Stderr = &in, &errs
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, &errs)
	}
	rows := map[string][]byte{}
	for row := range bytes.Lines(out) {
		rows[string(row)] = row
	}
	return contentsOf(rows, false)
}
