package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cli/test/robustness"
)

// TestRecordsOfState copies a topic into a table as a program does that knows nothing of ZanKV: the last
// record of a key is its content.
func TestRecordsOfState(t *testing.T) {
	t.Parallel()
	c, k := sharedCluster(t), sharedBroker(t)
	namespace(t, c, nsFeedState, "--partitions", "2", "--replicas", "3")
	clients(t, c, nsFeedState, 300)
	o, before := operator(c), plain(t, c.Nodes[0].Bound(nsFeedState))
	must(t, "SET", before.Set(t.Context(), "gone", "1", 0).Err())
	must(t, "SET", before.Set(t.Context(), "expires", "1", 0).Err())
	uri := fmt.Sprintf("kafka://%s/", k.Addr())
	feeds := map[string][]string{"state-json": {"--format", "json"}, "state-debezium": {"--format", "debezium"}, "state-spread": {"--partitioner", "murmur2"},
		"state-old": {"--old-value"}}
	for id, options := range feeds {
		to := uri + id + "?topic-config.cleanup.policy=compact"
		if id == "state-debezium" {
			to, options = to+"&heartbeat-topic=state-beats", append(options, "--heartbeat", "200ms")
		}
		f, err := o.Create(bounded(t), id, nsFeedState, to, options...)
		must(t, "create", err)
		if f.Spec.Records != "state" || f.Spec.From != "snapshot" {
			t.Errorf("%s begins from %q with records of %q", id, f.Spec.From, f.Spec.Records)
		}
	}
	clients(t, c, nsFeedState, 300)
	for id := range feeds {
		must(t, "another owner", errors.Join(o.Ask(bounded(t), nil, "changefeed", "pause", "-c", id), o.Ask(bounded(t), nil, "changefeed", "resume", "-c", id)))
	}
	testkit.Await(t, "the state before the removal", func() error {
		got, err := tableOf(bounded(t), uri+"state-old", jsonRow)
		if _, there := got["gone"]; err == nil && !there {
			err = errors.New("it lacks the key")
		}
		return err
	})
	must(t, "DEL", before.Del(t.Context(), "gone").Err())
	must(t, "SET", before.Set(t.Context(), "binary\xff", "\x00\xfe", 0).Err())
	must(t, "PEXPIRE", before.PExpire(t.Context(), "expires", 1).Err())
	clients(t, c, nsFeedState, 300)
	told := false
	oldRow := func(_, value []byte) ([]byte, error) {
		told = told || bytes.HasPrefix(value, []byte(`{"key":"gone","value":null,"old":{"key":"gone","type":"string","value":"1"},`))
		return value, nil
	}
	for id, content := range map[string]func(key, value []byte) ([]byte, error){"state-json": jsonRow, "state-spread": jsonRow, "state-debezium": debeziumRow, "state-old": oldRow} {
		testkit.Await(t, id, func() error {
			want, err := robustness.ReadStore(bounded(t), c.Nodes[0].Bound(nsFeedState))
			if err != nil {
				return err
			}
			got, err := tableOf(bounded(t), uri+id, content)
			if err == nil && !reflect.DeepEqual(got, want) {
				err = differences(got, want)
			}
			return err
		})
	}
	beats := map[string]bool{}
	testkit.Await(t, "heartbeats of both partitions", func() error {
		_, err := tableOf(bounded(t), uri+"state-beats", func(key, value []byte) ([]byte, error) {
			var beat struct {
				Position string
				Time     int64 `json:"ts_ms"`
			}
			if json.Unmarshal(value, &beat) == nil && beat.Position != "" && beat.Time > 0 {
				beats[string(key)] = true
			}
			return nil, nil
		})
		if err == nil && len(beats) != 2 {
			err = fmt.Errorf("there are %v", beats)
		}
		return err
	})
	if !told {
		t.Error("no record tells what the removed key held")
	}
}

// tableOf returns the content that the records of a topic tell.
func tableOf(ctx context.Context, uri string, content func(key, value []byte) ([]byte, error)) (contents, error) {
	rows := map[string][]byte{}
	err := eachMessage(ctx, uri, func(m *message.Message) error {
		if len(m.Key) == 0 {
			return fmt.Errorf("%s at %s has no key", m.Kind, m.Position)
		}
		row, err := content(m.Key, m.Value)
		if err != nil {
			return fmt.Errorf("%s at %s, key %q: %w: %s", m.Kind, m.Position, m.Key, err, m.Value)
		}
		if rows[string(m.Key)] = bytes.Clone(row); row == nil {
			delete(rows, string(m.Key))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return contentsOf(rows, false)
}

// eachMessage reads all partitions of a topic to their present end.
func eachMessage(ctx context.Context, uri string, visit func(*message.Message) error) error {
	config, err := kafka.ParseURI(uri)
	if err != nil {
		return err
	}
	topic, err := kafka.OpenTopic(ctx, config, "", "")
	if err != nil {
		return err
	}
	defer topic.Close()
	ends, err := topic.Ends(ctx)
	if err != nil {
		return err
	}
	for partition, r := range ends {
		for reader := topic.Reader(uint32(partition), r.First, r.End); ; {
			m, err := reader.Next(ctx)
			if err == io.EOF {
				break
			}
			if err == nil {
				err = visit(m)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func jsonRow(_, value []byte) ([]byte, error) { return value, nil }

// debeziumRow applies the rules by which readers of Debezium's envelope go.
func debeziumRow(key, value []byte) ([]byte, error) {
	if value == nil {
		return nil, nil
	}
	var e struct {
		Before, After, Source json.RawMessage
		Op                    string
	}
	if err := json.Unmarshal(value, &e); err != nil {
		return nil, err
	}
	var id copiedRow
	before, after := string(e.Before) != "null", string(e.After) != "null"
	if before != (e.Op == "u" || e.Op == "d") || after == (e.Op == "d") || json.Unmarshal(key, &id) != nil || id.Key == "" {
		return nil, errors.New("no change of a row")
	}
	if !after {
		return nil, nil
	}
	return e.After, nil
}

func differences(got, want map[string]robustness.Entry) error {
	var all []error
	for key := range want {
		if got[key] != want[key] {
			all = append(all, fmt.Errorf("%q: %.200q, want %.200q", key, fmt.Sprint(got[key]), fmt.Sprint(want[key])))
		}
	}
	for key := range got {
		if _, ok := want[key]; !ok {
			all = append(all, fmt.Errorf("%q is gone, but the topic has %.200q", key, fmt.Sprint(got[key])))
		}
	}
	return errors.Join(all[:min(len(all), 5)]...)
}
