package kafka

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// A reuse reads sampleRecords at both ends of a topic's first samplePartitions, and stops after sampleEnough.
const (
	sampleRecords    = 100
	samplePartitions = 16
	sampleEnough     = 200
)

// reuse checks that a definition's records would replace the records of state in its topics. For that they need
// the same keys and the same partitions.
type reuse struct {
	listing
	spec *changefeed.Spec
	// grown says that a partition of the namespace may write into a Kafka partition with another number.
	grown bool
	seen  int
}

// checkReuse returns a *changefeed.Error if an earlier definition has made a topic unfit for spec.
func (s *Sink) checkReuse(ctx context.Context, spec *changefeed.Spec, cluster string, grown bool) error {
	own := identityOf(&changefeed.Target{Spec: spec, Cluster: cluster})
	u := reuse{listing: listing{sink: s, own: own}, spec: spec, grown: grown}
	topics, err := u.topics(ctx)
	if err != nil {
		return problem(err, "asking the brokers for the changefeed's topics")
	}
	delete(topics, s.config.HeartbeatTopic)
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		for n := 0; n < min(topics[topic], samplePartitions) && u.seen < sampleEnough; n++ {
			why, err := u.misfit(ctx, place{topic, uint32(n)}, topics[topic])
			if err != nil && !(s.config.byTable() && judge(err).code == changefeed.CodeBrokerAuth) {
				return problem(err, "partition %d of topic %s: reading its records", n, topic)
			}
			if why != "" {
				return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkUnfit, Final: true,
					What:   fmt.Sprintf("topic %s has %s, which new records wouldn't replace", topic, why),
					Action: "Name a new topic, or use the id and options that this one was written with."}
			}
		}
	}
	return nil
}

// misfit describes the records of a partition if they don't fit the definition, and otherwise returns "".
func (u *reuse) misfit(ctx context.Context, at place, partitions int) (string, error) {
	t, err := u.peek(ctx, at)
	switch states := u.spec.Records == changefeed.States; {
	case err != nil || !t.found:
		return "", err
	case t.other != "" && t.stranger == "" && states && !u.sink.config.byTable():
		return "the records of " + t.other, nil
	case t.other != "": // it is refused when the partition is opened
		return "", nil
	case !t.last.Kind.OfStates() && !u.needs(at.topic):
		return "", nil
	case t.last.Kind.OfStates() != states:
		return "another kind of records (--records)", nil
	case !states:
		u.seen = sampleEnough
		return "", nil
	}
	numbers := make([]int, partitions)
	for n := range numbers {
		numbers[n] = n
	}
	var misplaced, otherKey bool
	err = u.sample(ctx, at, func(r *record) {
		m := &r.message
		if u.seen++; u.sink.byKey {
			home := kafkago.Murmur2Balancer{Consistent: true}.Balance(kafkago.Message{Key: m.Key}, numbers...)
			misplaced = misplaced || home != int(at.partition)
		} else if !u.grown {
			misplaced = misplaced || r.partition != at.partition
		}
		// The last record decides, because earlier releases could change a topic's format.
		if key, _, err := message.StateHead(m.Value); err == nil {
			want := message.StateKey(u.spec, key)
			otherKey = !bytes.Equal(m.Key, want) && !bytes.Equal(m.Key, message.ShortKey(want, 0))
		}
	})
	switch {
	case err != nil:
		return "", err
	case otherKey:
		return "state records with another form of key (--format, --schemas)", nil
	case misplaced:
		return "state records in other partitions (--partitioner, or another number of partitions)", nil
	}
	return "", nil
}

// needs reports whether the definition is known to write into a topic. Otherwise its name may only happen to fit
// a template with {table}.
func (u *reuse) needs(topic string) bool {
	c := u.sink.config
	return !c.byTable() || slices.ContainsFunc(u.spec.Filter.Tables, func(table string) bool {
		return c.tableTopic(u.own.cluster, u.own.namespace, []byte(table)) == topic
	})
}

// sample calls visit for the records with a value among a partition's first and last ones.
func (u *reuse) sample(ctx context.Context, at place, visit func(*record)) error {
	ends := batchReader{cluster: u.sink.cluster, topic: at.topic, partition: at.partition}
	first, err := ends.first(ctx)
	if err != nil {
		return err
	}
	end, err := ends.end(ctx)
	if err != nil {
		return err
	}
	for _, from := range []int64{first, max(first+sampleRecords, end-sampleRecords)} {
		c := batchReader{cluster: u.sink.cluster, topic: at.topic, partition: at.partition, offset: from}
		var r record
		err := c.each(ctx, min(from+sampleRecords, end), func() error {
			for !c.info.control {
				if ok, err := c.records.next(&r); err != nil || !ok {
					return err
				}
				if r.ours && r.message.Kind == message.State {
					visit(&r)
				}
			}
			return nil
		})
		if c.close(); err != nil {
			return err
		}
	}
	return nil
}

// peek reads the end of a Kafka partition that any partition of the namespace may have written.
func (l *listing) peek(ctx context.Context, at place) (*tail, error) {
	own := l.own
	own.spread = at.topic
	return l.sink.peek(ctx, own, at)
}
