package kafka

import (
	"context"
	"errors"
	"io"

	"github.com/zankv/zankv/cdc/message"
)

// StateReader reads the records of state of a namespace from a topic, or from all topics whose name fits a template
// with {table}. It is for one goroutine.
type StateReader struct {
	listing listing
	next    map[place]int64 // the offsets up to which it has read
	foreign map[string]bool // topics whose name only happens to fit
}

// OpenStates returns a StateReader. cluster and namespace fill in the URI's template. Errors are *changefeed.Error.
func OpenStates(c *Config, cluster, namespace string) (*StateReader, error) {
	brokers, err := newCluster(c)
	if err != nil {
		return nil, misconfigured(err)
	}
	l := listing{sink: &Sink{config: c, cluster: brokers}, own: identity{cluster: cluster, namespace: namespace}}
	return &StateReader{listing: l, next: map[place]int64{}, foreign: map[string]bool{}}, nil
}

// Close closes the connections.
func (s *StateReader) Close() error { return s.listing.sink.cluster.Close() }

// Read calls visit for each record since the last call, one Kafka partition after the other. where names that
// partition. A message is valid during the call.
func (s *StateReader) Read(ctx context.Context, visit func(m *message.Message, where string) error) error {
	topics, err := s.listing.topics(ctx)
	if err != nil {
		return problem(err, "asking the brokers for the topics")
	}
	for name, partitions := range topics {
		t := &Topic{name: name, partitions: uint32(partitions), cluster: s.listing.sink.cluster}
		ranges, err := t.Ends(ctx)
		for n := 0; err == nil && n < len(ranges); n++ {
			at := place{name, uint32(n)}
			if from := max(s.next[at], ranges[n].First); from < ranges[n].End {
				err = s.readPartition(ctx, name, t.Reader(at.partition, from, ranges[n].End), visit)
			}
			s.next[at] = ranges[n].End
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *StateReader) readPartition(ctx context.Context, topic string, r *Reader,
	visit func(*message.Message, string) error,
) error {
	defer r.batches.close()
	for where := r.String(); !s.foreign[topic]; {
		m, err := r.Next(ctx)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
		case r.rec.namespace == s.listing.own.namespace && s.listing.belongs(m, topic):
			err = visit(m, where)
		default:
			s.foreign[topic] = s.listing.sink.config.byTable()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
