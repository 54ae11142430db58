package kafka

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/segmentio/kafka-go/protocol/metadata"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

var (
	_ message.Lister = (*stream)(nil)
	_ message.Lister = (*spread)(nil)
)

// listing reads back the records of one partition of a namespace.
type listing struct {
	sink  *Sink
	own   identity
	ends  map[place]int64 // the offsets up to which it reads
	lacks string          // see message.Listing
	// lineage is set if keys have come from other partitions of the namespace, whose numbers their records have.
	lineage *changefeed.Lineage
	meter   *changefeed.Meter // may be nil
	// relyOn, if set, gets the last batch with a listed record of each partition.
	relyOn func(context.Context, place, sinkReceipt) error
}

// List implements message.Lister.
func (s *stream) List(ctx context.Context) (message.Listing, error) {
	l := &listing{sink: s.sink, own: s.id, ends: map[place]int64{}, meter: s.meter}
	return l.read, l.add(ctx, place{s.topic, s.partition})
}

// List implements message.Lister. It covers every partition of every topic that may have a record.
func (a *spread) List(ctx context.Context) (message.Listing, error) {
	l, err := a.listing(ctx)
	if err != nil {
		return nil, err
	}
	return l.read, nil
}

func (a *spread) listing(ctx context.Context) (*listing, error) {
	t := &a.target
	l := &listing{sink: a.sink, ends: map[place]int64{}, own: identityOf(t), lineage: t.Lineage, relyOn: a.relyOn}
	l.meter = t.Meter
	own, _ := home(t)
	topics, err := l.topics(ctx)
	if err != nil {
		return nil, problem(err, "asking the brokers for the changefeed's topics")
	}
	for topic, partitions := range topics {
		for n := range uint32(partitions) {
			if !a.sink.byKey && n != own {
				continue
			}
			if err := l.add(ctx, place{topic, n}); err != nil {
				return nil, err
			}
		}
	}
	return l, nil
}

// relyOn adds a receipt for records that a sweep has read. They may be tombstones of an ancestor or of another
// cluster, in a partition that this writer never writes to.
func (a *spread) relyOn(ctx context.Context, at place, r sinkReceipt) error {
	shape, err := a.shape(ctx, at.topic)
	if err != nil {
		return err
	}
	r.topic = hashTopicID(shape.id)
	return a.auditor.add(ctx, at, r)
}

// add has the listing cover a partition up to its present end.
func (l *listing) add(ctx context.Context, at place) (err error) {
	c := batchReader{cluster: l.sink.cluster, topic: at.topic, partition: at.partition}
	if l.ends[at], err = c.end(ctx); err != nil {
		return problem(err, "partition %d of topic %s: asking where it ends", at.partition, at.topic)
	}
	return nil
}

// topics returns the topics whose name fits the template, with the number of their partitions.
func (l *listing) topics(ctx context.Context) (map[string]int, error) {
	config, request := l.sink.config, &metadata.Request{} // without names it asks for all
	if !config.byTable() {
		request.TopicNames = []string{config.tableTopic(l.own.cluster, l.own.namespace, nil)}
	}
	name := strings.NewReplacer("{cluster}", l.own.cluster, "{namespace}", l.own.namespace).Replace(config.Template)
	before, _, _ := strings.Cut(name, tablePlaceholder)
	pattern := strings.ReplaceAll(regexp.QuoteMeta(name), regexp.QuoteMeta(tablePlaceholder), `[\w-]+`)
	fits := regexp.MustCompile("^" + pattern + "$")
	topics := map[string]int{}
	return topics, retry(ctx, nil, func(ctx context.Context) error {
		answer, err := l.sink.cluster.askAny(ctx, request)
		if err != nil {
			return err
		}
		for _, t := range answer.(*metadata.Response).Topics {
			cut := len(t.Name) == maxTopic && strings.HasPrefix(t.Name, before)
			if t.IsInternal || !cut && !fits.MatchString(t.Name) {
				continue
			}
			if err := code(t.ErrorCode); err != nil {
				return err
			}
			topics[t.Name] = len(t.Partitions)
		}
		return nil
	})
}

// errForeign ends the reading of a topic whose name only happens to fit.
var errForeign = errors.New("the topic is somebody else's")

// read is a message.Listing.
func (l *listing) read(ctx context.Context, visit func(*message.Message) error) (lacks string, err error) {
	for at, end := range l.ends {
		switch err := l.partition(ctx, at, end, visit); {
		case err == nil, err == errForeign:
		case l.sink.config.byTable() && judge(err).code == changefeed.CodeBrokerAuth:
			l.lacks = fmt.Sprintf("the changefeed may not read topic %s", at.topic)
		default:
			return "", problem(err, "partition %d of topic %s: reading its keys", at.partition, at.topic)
		}
	}
	return l.lacks, nil
}

func (l *listing) partition(ctx context.Context, at place, end int64, visit func(*message.Message) error) error {
	if l.sink.config.byTable() { // another changefeed may write other tables with the same template
		if t, err := l.peek(ctx, at); err != nil || t.other != "" {
			return err
		}
	}
	c := batchReader{cluster: l.sink.cluster, topic: at.topic, partition: at.partition, meter: l.meter}
	defer c.close()
	first, err := c.first(ctx)
	if err != nil {
		return err
	}
	c.offset = first
	var r record
	last := sinkReceipt{checked: l.sink.cluster.disruptions.Load()}
	known := !l.sink.config.byTable() // the topic is this changefeed's
	err = c.each(ctx, end, func() error {
		for !c.info.control {
			if ok, err := c.records.next(&r); err != nil || !ok || r.offset >= end {
				return err
			}
			ours := r.ours && (r.cluster == l.own.cluster || l.own.turn > 0) && r.namespace == l.own.namespace &&
				l.belongs(&r.message, at.topic)
			if known = known || ours; !known && !r.fence {
				return errForeign
			}
			if ours && l.owns(&r) {
				last.next, last.batch = c.info.next, c.info.producer.hash()
				if err := visit(&r.message); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err == nil && last.next > 0 && l.relyOn != nil {
		err = l.relyOn(ctx, at, last)
	}
	if err != nil || first == 0 {
		return err
	}
	return retry(ctx, nil, func(ctx context.Context) error {
		shape, err := l.sink.cluster.shapeOf(ctx, l.sink.config, at.topic)
		if err == nil && !shape.endless {
			l.lacks = fmt.Sprintf("the retention of topic %s has removed older records", at.topic)
		}
		return err
	})
}

// owns reports whether a record may be of a key of the partition. A removal doesn't name its key.
func (l *listing) owns(r *record) bool {
	if l.lineage == nil {
		return r.partition == l.own.partition
	}
	key, _, err := message.StateHead(r.message.Value)
	return r.message.Kind != message.State || err != nil || l.lineage.Has(key)
}

// belongs reports whether a message is a record of state that this changefeed would put into a topic.
func (l *listing) belongs(m *message.Message, topic string) bool {
	if m.Kind != message.State || !l.sink.config.byTable() {
		return m.Kind.OfStates()
	}
	key, _, err := message.StateHead(m.Value)
	table, ok := event.Table(key)
	if !ok {
		table = nil
	}
	return err == nil && l.sink.config.tableTopic(l.own.cluster, l.own.namespace, table) == topic
}
