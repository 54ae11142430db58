package message

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// Outside Kafka, records of state are lines: every message has a value, also that of a key that is
// gone. These sinks can't list the keys that their readers have, because entries are trimmed or
// consumed, or never stored. So a line tells readers to drop all keys of the partition. It and the
// heartbeat are a mark.
type mark struct {
	Clear     bool `json:"clear,omitempty"`
	Heartbeat bool `json:"heartbeat,omitempty"`
	Source    struct {
		Cluster   string         `json:"cluster"`
		Namespace string         `json:"namespace"`
		Partition uint32         `json:"partition"`
		History   event.History  `json:"history,omitempty"`
		Position  event.Position `json:"position"`
		Time      time.Time      `json:"ts"`
	} `json:"source"`
}

// markLine appends a StateClear or a StateHeartbeat.
func (s *stateWriter) markLine(ctx context.Context, kind Kind, at *event.Stamp, ns int64,
	done *changefeed.Reached) error {
	k := mark{Clear: kind == StateClear, Heartbeat: kind == StateHeartbeat}
	from, t := &k.Source, s.target
	from.Cluster, from.Namespace, from.Partition = t.Cluster, t.Spec.Namespace, t.Partition
	from.History, from.Position, from.Time = at.History, at.Position, time.Unix(0, ns).UTC()
	line, err := json.Marshal(k)
	if err != nil {
		return s.out.sender.fail(err)
	}
	m := s.message(kind, at.Position, ns, done)
	encode := func(dst []byte) []byte { return append(append(dst, line...), '\n') }
	if err := s.out.appendLine(ctx, &m, nil, true, int64(s.fixed), &eventProgress{}, encode); err != nil {
		return s.out.sender.failUnless(ctx, err)
	}
	return nil
}

// heartbeatLine says that the records are complete up to a position, unless the last one said so.
func (s *stateWriter) heartbeatLine(ctx context.Context, done changefeed.Reached) error {
	if done.Position.IsZero() || done == s.told {
		return nil
	}
	at := event.Stamp{History: done.History, Position: done.Position}
	if err := s.markLine(ctx, StateHeartbeat, &at, done.Time, &done); err != nil {
		return err
	}
	s.told = done
	s.out.linger()
	return nil
}

// StateSource returns the cluster, namespace and partition that a line of records of state names.
func StateSource(line []byte) (event.Stamp, error) {
	var record struct {
		Source struct {
			Cluster, Namespace string
			Name, DB           string // the same in Debezium's envelope
			Partition          uint32
		}
	}
	err := json.Unmarshal(line, &record)
	s := &record.Source
	cluster, namespace := cmp.Or(s.Cluster, s.Name), cmp.Or(s.Namespace, s.DB)
	return event.Stamp{Cluster: cluster, Namespace: namespace, Partition: s.Partition}, err
}

// StateHead returns the Redis key that the value of a record of state names, in any format. kind is
// the type that follows the key, or "". It doesn't read the key's content.
func StateHead(value []byte) (key []byte, kind string, err error) {
	_, rest, found := bytes.Cut(value, []byte(`{"key":`))
	if !found {
		return nil, "", errors.New("a record of state without a key")
	}
	var text string
	d := json.NewDecoder(bytes.NewReader(rest))
	if err := d.Decode(&text); err != nil {
		return nil, "", err
	}
	key = []byte(text)
	if rest, found = bytes.CutPrefix(rest[d.InputOffset():], []byte(`,"key_encoding":"base64"`)); found {
		key, err = base64.StdEncoding.DecodeString(text)
	}
	if rest, found = bytes.CutPrefix(rest, []byte(`,"type":"`)); found {
		name, _, _ := bytes.Cut(rest, []byte(`"`))
		kind = string(name)
	}
	return key, kind, err
}
