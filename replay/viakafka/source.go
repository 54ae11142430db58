package viakafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/replay"
)

var (
	_ changefeed.Source = (*Consumer)(nil)
	_ replay.Confirmer  = (*Consumer)(nil)
)

const (
	// silentAfter is the time without news of a partition after which its producer counts as gone.
	// A running one passes on a heartbeat at least every 5 s.
	silentAfter = 30 * time.Second
	// firstWithin is how long a writer waits for a partition's first record.
	firstWithin = 10 * time.Second
)

// part is what a consumer knows of a partition of the source.
type part struct {
	c *Consumer
	partitionKey

	mu struct {
		sync.Mutex
		// tail is the last record of topic when that ended at the offset end; nil if it had none.
		tail  *header
		topic *kafka.RawTopic
		end   int64
		// fresh is when this process first saw the time in tail. The producer's clock may differ.
		fresh time.Time
		// moment is the latest one that was read, of the history that the writer follows.
		moment replay.Moment
		// streamed is the position up to which the last stream has delivered, or is about to.
		streamed event.Position
	}
}

func (c *Consumer) part(namespace string, partition uint32) *part {
	key := partitionKey{namespace, partition}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.parts[key] == nil {
		c.mu.parts[key] = &part{c: c, partitionKey: key}
	}
	return c.mu.parts[key]
}

func (p *part) String() string { return fmt.Sprintf("%s-%d", p.namespace, p.partition) }

func (p *part) shelf(ctx context.Context, k kind) (*shelf, error) {
	return p.c.topics.shelf(ctx, address{k, p.namespace}, p.partition, 0)
}

// end returns the header of the log's last record, or nil if it has none.
func (p *part) end(ctx context.Context) (*header, error) {
	s, err := p.shelf(ctx, kindLog)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	tail, current := p.mu.tail, p.mu.topic == s.RawTopic && p.mu.end >= s.End && s.End > s.First
	p.mu.Unlock()
	if current {
		return tail, nil
	}
	if tail, err = s.tail(ctx, p.c.Cluster()); err == nil {
		p.setEnd(s, s.End, tail)
	}
	return tail, err
}

func (p *part) setEnd(s *shelf, end int64, tail *header) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if tail != nil && (p.mu.tail == nil || tail.written != p.mu.tail.written) {
		p.mu.fresh = time.Now()
	}
	p.mu.topic, p.mu.end, p.mu.tail = s.RawTopic, end, tail
}

func (p *part) neverWritten() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.end == 0
}

// learnHistory finds out which history the topic holds.
func (p *part) learnHistory(ctx context.Context, partitions uint32) error {
	pause := wait.Backoff{First: 20 * time.Millisecond, Longest: lookEvery}
	for began := time.Now(); ; {
		tail, err := p.end(ctx)
		if e, _ := p.c.catalog.Load().entry(p.namespace); err == nil && e.Partitions == partitions {
			tail = e.orFirst(tail, p.c.Cluster(), p.partition, p.neverWritten())
		}
		if tail != nil {
			return p.follow(ctx, tail, partitions)
		}
		if err == nil {
			err = p.empty()
		} else if !errors.Is(err, kafka.ErrNoTopic) {
			return err
		}
		if time.Since(began) > firstWithin || pause.Wait(ctx) != nil {
			return err
		}
	}
}

// follow starts to follow the history of a record. After a rebuild the catalog may be behind the
// log, and a writer with the wrong partitioning would mistake other partitions' keys for its own.
func (p *part) follow(ctx context.Context, tail *header, partitions uint32) error {
	if tail.partitions != partitions {
		return silent("the catalog lists %d partitions of %s, and the log has %d", partitions, p.namespace,
			tail.partitions)
	}
	if err := p.c.checkHistory(ctx, tail); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// Empty origins say that none are known yet. Without any, the source would count as an older
	// release.
	p.mu.moment = replay.Moment{History: tail.history, Born: tail.born, Origins: &replaypb.Origins{}}
	p.mu.moment.Partitions = partitions
	p.c.hashes.Store(p.namespace, tail.hash)
	return nil
}

func (p *part) empty() *changefeed.Error {
	return silent("topic %s has no record of %s", p.c.topics.name(address{kindLog, p.namespace}), p)
}

// silence returns an error if the producer has stopped writing. The target is then in step with the
// topic, but not with the source.
func (p *part) silence() *changefeed.Error {
	p.mu.Lock()
	tail, fresh := p.mu.tail, p.mu.fresh
	p.mu.Unlock()
	if tail == nil {
		return p.empty()
	}
	if written := time.Unix(0, tail.written); time.Since(fresh) > silentAfter {
		return silent("the producer has sent nothing of %s since %s", p, written.UTC().Format(time.RFC3339))
	}
	return nil
}

// takeMoment records the content of a moment's item.
func (p *part) takeMoment(content []byte) error {
	var r replaypb.ConfirmResponse
	if err := proto.Unmarshal(content, &r); err != nil {
		return badItem(tagMoment)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := &p.mu.moment; r.Time > m.Time && event.History(r.History) == m.History {
		m.Position, m.Time = event.Position{Term: r.Applied.GetTerm(), Index: r.Applied.GetIndex()}, r.Time
		m.Origins = r.Origins
	}
	return nil
}

func (p *part) moment() replay.Moment {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.moment
}

// Confirm implements replay.Confirmer. It doesn't wait for the source, which may be gone. It
// returns the answer to an earlier call, of this target or another one.
func (c *Consumer) Confirm(_ context.Context, namespace string, partition uint32, _ string,
	time int64) (replay.Moment, error) {
	m := c.part(namespace, partition).moment()
	c.send(ack{Namespace: namespace, Partition: partition, History: m.History, Time: time})
	return m, nil
}

// Hash implements replay.Confirmer. It is known once a partition of the namespace was attached.
func (c *Consumer) Hash(_ context.Context, namespace string) (string, error) {
	if hash, ok := c.hashes.Load(namespace); ok {
		return hash.(string), nil
	}
	return "", c.part(namespace, 0).empty()
}

// Growth implements replay.GrowingConfirmer.
func (c *Consumer) Growth(_ context.Context, namespace string, partitions uint32) (*replaypb.Growth, error) {
	e, _ := c.catalog.Load().entry(namespace)
	return e.growthTo(partitions), nil
}

// Cluster returns the source's id.
func (c *Consumer) Cluster() string { return c.catalog.Load().cluster }

// Partitions implements changefeed.Source.
func (c *Consumer) Partitions(_ context.Context, namespace string) (uint32, error) {
	if e, ok := c.catalog.Load().entry(namespace); ok {
		return e.Partitions, nil
	}
	return 0, &changefeed.Error{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceDown, Err: feed.ErrUnknown,
		What:   fmt.Sprintf("the catalog in topic %s has no namespace %s", c.Topic(), namespace),
		Action: "add it to --namespace of the producer; if the source has deleted it, remove this changefeed",
	}
}

// Head returns how far the topic is known to reach, and at least what the stream has. The worker
// takes a log that ends before its checkpoint for a restored one, and gives up. But a topic may be
// behind a snapshot or another link, or may have been deleted.
func (c *Consumer) Head(ctx context.Context, namespace string, partition uint32) (changefeed.Head, error) {
	p := c.part(namespace, partition)
	_, _ = p.end(ctx) // the stream reports the brokers' trouble
	p.mu.Lock()
	defer p.mu.Unlock()
	head := changefeed.Head{Applied: p.mu.streamed, HeadroomBytes: -1}
	if tail := p.mu.tail; tail != nil && tail.reached.Compare(head.Applied) > 0 {
		head.Applied = tail.reached
		if entries := tail.last.Index - tail.prev.Index; entries > 0 {
			head.BytesPerEntry = float64(tail.size) / float64(entries)
		}
	}
	head.Last = head.Applied
	return head, nil
}

// LastEvent returns the position of the topic's last event of a partition. It fails if the producer is silent,
// because the source may have later ones.
func (c *Consumer) LastEvent(ctx context.Context, namespace string, n uint32) (event.Position, event.History, error) {
	p := c.part(namespace, n)
	tail, err := p.end(ctx)
	if err != nil {
		return event.Position{}, 0, err
	}
	if tail == nil {
		return event.Position{}, 0, p.empty()
	}
	if err := p.silence(); err != nil {
		return event.Position{}, 0, err
	}
	return tail.last, tail.history, nil
}

func (p *part) setStreamed(at event.Position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.streamed = at
}

// Hold does nothing: Kafka keeps records by time and size, whoever reads them.
func (c *Consumer) Hold(context.Context, string, uint32, string, event.Position) error { return nil }

// Preference implements changefeed.Source.
func (c *Consumer) Preference(string, uint32) time.Duration { return 0 }
