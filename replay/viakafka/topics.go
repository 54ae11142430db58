package viakafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/zankv/zankv/cdc/kafka"
)

// address names one of a link's topics.
type address struct {
	kind      kind
	namespace string // of a log or a state
}

// topics has the topics of a link. Its methods may be called from any goroutine.
type topics struct {
	client *kafka.RawClient
	// produces says that this is the source's end, which creates the topics. inspects says that it
	// only reads.
	produces, inspects bool

	mu   sync.Mutex
	open map[address]*opened
}

// opened is a topic that may be open. Its lock is held while it is opened, so that a namespace's
// partitions do that once.
type opened struct {
	lock  chan struct{}
	topic *kafka.RawTopic
}

func newTopics(uri string) (*topics, error) {
	client, err := kafka.NewRawClient(uri)
	return &topics{client: client, open: map[address]*opened{}}, err
}

// inspecting returns the same topics for a reader that creates none.
func (t *topics) inspecting() *topics {
	return &topics{client: t.client, inspects: true, open: map[address]*opened{}}
}

func (t *topics) name(a address) string {
	name := t.client.Topic()
	switch a.kind {
	case kindLog:
		return name + ".log." + a.namespace
	case kindState:
		return name + ".state." + a.namespace
	case kindAcks:
		return name + ".acks"
	}
	return name
}

// retention is the retention.ms of new topics whose records are of use only for a short time.
var retention = map[kind]string{kindState: "86400000", kindAcks: "3600000"}

// needs returns what this end needs of a topic.
func (t *topics) needs(a address, partitions uint32) kafka.RawNeeds {
	n := kafka.RawNeeds{Topic: t.name(a), Partitions: partitions, Create: t.produces, Read: true}
	n.Write = !t.inspects && t.produces != (a.kind == kindAcks)
	if ms := retention[a.kind]; ms != "" {
		n.Settings = map[string]string{"retention.ms": ms, "retention.bytes": "-1"}
	}
	return n
}

// check checks rights and settings of the link's topics, without a change. fewer has lower numbers of partitions
// that are enough for some of them.
func (t *topics) check(ctx context.Context, namespaces []Entry, fewer map[address]uint32) error {
	needs := []kafka.RawNeeds{t.needs(address{kind: kindCatalog}, 1), t.needs(address{kind: kindAcks}, 1)}
	for _, n := range namespaces {
		for _, a := range []address{{kindLog, n.Name}, {kindState, n.Name}} {
			needs = append(needs, t.needs(a, cmp.Or(fewer[a], n.Partitions)))
		}
	}
	return failure(t.client.Topic(), t.client.Check(ctx, needs...))
}

// refusing returns those of a namespace's topics that exist, but don't suit it. The log comes last.
func (t *topics) refusing(ctx context.Context, e Entry) []address {
	return slices.DeleteFunc([]address{{kindState, e.Name}, {kindLog, e.Name}}, func(a address) bool {
		_, err := t.get(ctx, a, e.Partitions, nil)
		return !errors.Is(err, kafka.ErrRefused)
	})
}

// shelf looks up a partition of a topic, which must have at least so many partitions.
func (t *topics) shelf(ctx context.Context, a address, partition, partitions uint32) (*shelf, error) {
	s := &shelf{address: a, client: t.client, name: t.name(a), partition: partition}
	var err error
	for range 2 { // the open topic may have been deleted
		if s.RawTopic, err = t.get(ctx, a, max(partitions, partition+1), s.RawTopic); err != nil {
			break
		}
		if s.Range, err = s.RawTopic.Range(ctx, partition); !errors.Is(err, kafka.ErrNoTopic) {
			break
		}
	}
	return s, failure(s.name, err)
}

// get returns a topic. It opens it again if the open one is stale.
func (t *topics) get(ctx context.Context, a address, partitions uint32,
	stale *kafka.RawTopic) (*kafka.RawTopic, error) {
	t.mu.Lock()
	o := t.open[a]
	if o == nil {
		o = &opened{lock: make(chan struct{}, 1)}
		t.open[a] = o
	}
	t.mu.Unlock()
	select {
	case o.lock <- struct{}{}:
		defer func() { <-o.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var err error
	if o.topic == nil || o.topic == stale || o.topic.Partitions() < partitions {
		o.topic, err = t.client.Open(ctx, t.needs(a, partitions))
	}
	return o.topic, err
}
