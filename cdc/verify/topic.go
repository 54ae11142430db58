package verify

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/message"
)

// ErrStates means that a topic has records of state. They have no chain, so only the cluster can confirm them.
var ErrStates = errors.New("the topic has records of state, which zankv-cdc verify --nodes compares with the cluster")

// topic checks all messages that a Kafka topic has at the beginning of the check, one of its
// partitions after the other.
func (r *run) topic(source string) error {
	r.oneWriter = true
	cfg, err := kafka.ParseURI(source)
	if err != nil {
		return err
	}
	topic, err := kafka.OpenTopic(r.ctx, cfg, r.o.Cluster, r.o.Namespace)
	if err != nil {
		return err
	}
	defer topic.Close()
	ends, err := topic.Ends(r.ctx)
	if err != nil {
		return err
	}
	all := newEras(r.checker)
	defer all.merge()
	for n, offsets := range ends {
		if offsets.First == offsets.End {
			continue
		}
		in := kafkaMessages{Reader: topic.Reader(uint32(n), offsets.First, offsets.End), run: r}
		if err := r.messages(&in, all, offsets.First > 0); err != nil {
			return err
		}
	}
	return nil
}

// messages reads the messages of a topic's partition, in order.
type messages interface {
	next() (*message.Message, error)
	// of returns the partition that the last message names in its headers.
	of() id
	origin() origin
	where
}

// kafkaMessages reads messages from a topic. It skips fence records and records of other programs.
type kafkaMessages struct {
	*kafka.Reader
	run *run
}

func (k *kafkaMessages) next() (*message.Message, error) { return k.Next(k.run.ctx) }

func (k *kafkaMessages) of() id {
	cluster, namespace, number, _ := k.Origin()
	return id{cluster, namespace, number}
}

func (k *kafkaMessages) origin() origin {
	partitions, _ := k.Partitioning()
	return origin{k.of().number, partitions}
}

func (k *kafkaMessages) describe() (string, int64, int64) {
	return fmt.Sprintf("%s, offset %d", k.Reader, k.Offset()), 0, k.Offset()
}

// joining puts the lines of one stream together. of is the partition of its last message.
type joining struct {
	message.Joiner
	of id
}

// messages checks one partition of a topic. cut: its oldest messages were removed, so it may begin
// within an event.
func (r *run) messages(in messages, all *eras, cut bool) error {
	all.met = nil
	joins := map[origin]*joining{}
	passed := 0
	for {
		m, err := in.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if m.Kind.OfStates() && r.report.Lines == 0 {
			return ErrStates
		}
		o := in.origin()
		if joins[o] == nil {
			if cut && !beginsSomething(m) {
				passed++
				continue
			}
			joins[o] = &joining{Joiner: message.Joiner{AllowReplays: r.o.AllowReplays}}
		}
		all.enter(o.partitions)
		joins[o].of = in.of()
		if err := r.message(in, all, &joins[o].Joiner, m); err != nil {
			return err
		}
		if err := r.tick(len(m.Key) + len(m.Value)); err != nil {
			return err
		}
	}
	if passed > 0 {
		text, _, _ := in.describe()
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("%s: the first %d messages belong to something whose beginning the topic no longer has", text, passed))
	}
	for o, join := range joins {
		all.enter(o.partitions)
		if err := r.partsMissing(in, join.of, join.End()); err != nil {
			return err
		}
	}
	return nil
}

func beginsSomething(m *message.Message) bool {
	switch m.Kind {
	case message.Change, message.Filtered:
		return m.Seq == 0 && m.Offset == 0
	case message.Heartbeat, message.SnapshotBegin:
		return m.Offset == 0
	}
	return false
}

// message checks a message. Its headers and its key must agree with its line.
func (r *run) message(in messages, all *eras, join *message.Joiner, m *message.Message) error {
	line, err := join.Add(m)
	if err != nil {
		*join = message.Joiner{AllowReplays: r.o.AllowReplays}
		return r.unjoined(in, &event.Violation{Promise: event.Atomic, Position: m.Position, What: err.Error()})
	}
	if line == nil {
		return nil
	}
	if all.late(in.origin()) && m.Kind != message.Heartbeat {
		return r.unjoined(in, &event.Violation{Promise: event.Ordered, Position: m.Position,
			What: "it comes after a line of the partitions that have replaced its own"})
	}
	if err := all.inherit(in.of(), in.origin(), line); err != nil {
		return err
	}
	if err := r.add(line, in); err != nil {
		return err
	}
	if l := &r.line; r.readable {
		switch of := (id{l.Stamp.Cluster, l.Stamp.Namespace, l.Stamp.Partition}); {
		case of != in.of() || l.Stamp.Position != m.Position || l.Seq != m.Seq || message.KindOf(l.Kind) != m.Kind:
			return r.unjoined(in, &event.Violation{Promise: event.Reliable, Position: m.Position,
				What: fmt.Sprintf("the headers say %v, %s %s.%d, the line %v, %s %s.%d", in.of(), m.Kind, m.Position, m.Seq, of, message.KindOf(l.Kind), l.Stamp.Position, l.Seq)})
		case m.Total == 0 && !keyBelongs(m.Key, l):
			return r.unjoined(in, &event.Violation{Promise: event.Reliable, Position: m.Position,
				What: fmt.Sprintf("the message's key is %.80q, the line's %.80q", m.Key, l.Mutation.Key)})
		}
	}
	return nil
}

// keyBelongs reports whether a message's key is the line's key, or its short form.
func keyBelongs(key []byte, l *event.Line) bool {
	if l.Kind != event.LineChange || l.Mutation.Op == event.OpRange {
		return true
	}
	return bytes.Equal(key, l.Mutation.Key) || bytes.Equal(key, message.ShortKey(l.Mutation.Key, 0))
}

// unjoined records a message that contradicts itself.
func (r *run) unjoined(in messages, err *event.Violation) error {
	p, failed := r.partition(in.of())
	if failed == nil {
		p.violated(err, err.Position, in)
	}
	return failed
}

// partsMissing records that a topic's partition ends within a line.
func (r *run) partsMissing(in messages, of id, err error) error {
	if err == nil {
		return nil
	}
	p, failed := r.partition(of)
	if failed == nil && p.found.Problem == nil {
		problem := Problem{Position: p.found.Reached, What: err.Error()}
		problem.locate(in)
		p.found.Verdict, p.found.Problem = Incomplete, &problem
	}
	return failed
}
