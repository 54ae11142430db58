package viakafka

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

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
		n.Settings = map[string]string{"retention.ms": ms}
	}
	return n
}

// check checks rights and settings of the link's topics, without a change.
func (t *topics) check(ctx context.Context, namespaces []Entry) error {
	needs := []kafka.RawNeeds{t.needs(address{kind: kindCatalog}, 1), t.needs(address{kind: kindAcks}, 1)}
	for _, n := range namespaces {
		needs = append(needs, t.needs(address{kindLog, n.Name}, n.Partitions), t.needs(address{kindState, n.Name}, n.Partitions))
	}
	return failure(t.client.Topic(), t.client.Check(ctx, needs...))
}

// shelf is a partition of a topic, with the offsets that it had when it was looked up.
type shelf struct {
	address
	*kafka.RawTopic
	kafka.Range
	name      string
	partition uint32
}

// shelf looks up a partition of a topic, which must have at least so many partitions.
func (t *topics) shelf(ctx context.Context, a address, partition, partitions uint32) (*shelf, error) {
	s := &shelf{address: a, name: t.name(a), partition: partition}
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
func (t *topics) get(ctx context.Context, a address, partitions uint32, stale *kafka.RawTopic) (*kafka.RawTopic, error) {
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

// parse reads a record into h, and checks that it belongs here. cluster is the source's id, or "" for
// any.
func (s *shelf) parse(h *header, record []byte, cluster string) (part []byte, err error) {
	part, err = h.parse(record)
	switch {
	case err != nil:
		return nil, failure(s.name, err)
	case cluster != "" && h.cluster != cluster:
		return nil, misplaced(s.name, "belongs to cluster %s, not to %s", h.cluster, cluster)
	case h.kind != s.kind || h.namespace != s.namespace || h.partition != s.partition:
		return nil, misplaced(s.name, "has the records of another topic or partition in partition %d", s.partition)
	}
	return part, nil
}

// errEnough ends a scan.
var errEnough = errors.New("enough")

// headerAt returns the header of the first record from an offset on, or nil if there is none. ends
// says that the record is the last one of its frame.
func (s *shelf) headerAt(ctx context.Context, offset int64, cluster string) (h *header, ends bool, err error) {
	err = s.Scan(ctx, s.partition, offset, s.End, func(r *kafka.RawRecord) error {
		h = new(header)
		part, err := s.parse(h, r.Value, cluster)
		if ends = h.ends(part); err != nil {
			return err
		}
		return errEnough
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, false, failure(s.name, err)
	}
	return h, ends, nil
}

// tail returns the header of the last record, or nil if there is none. If its frame is incomplete, the
// positions are those before the frame.
func (s *shelf) tail(ctx context.Context, cluster string) (*header, error) {
	// Markers of transactions take offsets. Other programs' topics end with them.
	for back := int64(1); s.End > s.First && back <= 2; back++ {
		h, ends, err := s.headerAt(ctx, s.End-back, cluster)
		if h != nil && !ends {
			h.last, h.reached = h.prev, h.prev
		}
		if h != nil || err != nil {
			return h, err
		}
	}
	return nil, nil
}

// poster writes single frames to a partition, and waits until they are stored.
type poster struct {
	head   header
	topic  *kafka.RawTopic
	writer *kafka.RawWriter
}

func (p *poster) post(ctx context.Context, s *shelf, cluster string, body []byte) (err error) {
	if p.topic != s.RawTopic {
		p.head = header{kind: s.kind, writer: rand.Uint64(), cluster: cluster}
		if p.writer, err = s.Writer(ctx, s.partition); err != nil {
			return failure(s.name, err)
		}
	}
	var b batch
	p.head.written = time.Now().UnixNano()
	_ = p.head.parts(body, s.MaxBytes(), func(part []byte) error { b.add(&p.head, part); return nil })
	p.head.number++
	p.topic = s.RawTopic
	if _, err = p.writer.Append(ctx, b.records...); err != nil {
		p.topic = nil
	}
	return failure(s.name, err)
}
