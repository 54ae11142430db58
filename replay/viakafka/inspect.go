package viakafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cluster/store"
)

// Contents describes what the topics of a link hold.
type Contents struct {
	// Source is the id of the source cluster.
	Source string
	// Namespaces has the namespaces and databases, by name.
	Namespaces map[string]*Namespace
	// Targets has the clusters that wrote the latest acks, and when they did.
	Targets map[string]time.Time
}

// Namespace describes what the topics hold of a namespace.
type Namespace struct {
	Entry
	// Ends has the end of each partition's log.
	Ends      []End
	Libraries library.Set
	// Unusable says why the log's topic can't be read, or is "". No end is known then. NoSnapshots says
	// the same of the state topic, which only a full sync needs.
	Unusable, NoSnapshots string
}

// End is the end of a partition's log in its topic.
type End struct {
	// Known is false if the topic has no record of the partition.
	Known   bool
	History event.History
	// LastEvent is the position of the last event, and Position that of the last event or bookmark.
	LastEvent, Position event.Position
	Written             time.Time
}

// lastAcks is the number of records among which Inspect looks for targets.
const lastAcks = 4096

// Inspect reads the topics that a kafka:// URI names, and writes nothing. Errors about the topics
// are *changefeed.Error.
func Inspect(ctx context.Context, uri string) (*Contents, error) {
	t, err := newTopics(uri)
	if err != nil {
		return nil, err
	}
	defer t.client.Close()
	t = t.inspecting()
	var c catalog
	s, err := t.shelf(ctx, address{kind: kindCatalog}, 0, 1)
	if err == nil {
		err = c.read(ctx, s)
	}
	if errors.Is(err, kafka.ErrNoTopic) || err == nil && c.listed == 0 {
		err = noCatalog(s.name)
	}
	if err != nil {
		return nil, err
	}
	all := &Contents{Source: c.cluster, Namespaces: map[string]*Namespace{}, Targets: map[string]time.Time{}}
	for _, e := range c.directory {
		n := &Namespace{Entry: e, Ends: make([]End, e.Partitions), Libraries: c.versions(e.Name)}
		all.Namespaces[e.Name] = n
		if err := n.read(ctx, t, c.cluster); err != nil {
			return nil, err
		}
	}
	if err := all.readTargets(ctx, t); err != nil {
		return nil, err
	}
	return all, nil
}

func (n *Namespace) read(ctx context.Context, t *topics, cluster string) (err error) {
	if n.NoSnapshots, err = t.unusable(ctx, address{kindState, n.Name}, n.Partitions); err != nil {
		return err
	}
	if n.Unusable, err = t.unusable(ctx, address{kindLog, n.Name}, n.Partitions); err != nil || n.Unusable != "" {
		return err
	}
	return eachPartition(ctx, n.Partitions, func(ctx context.Context, i uint32) error {
		return n.Ends[i].read(ctx, t, &n.Entry, i, cluster)
	})
}

// unusable returns why a topic is missing, forbidden or unfit, or "" if it can be read.
func (t *topics) unusable(ctx context.Context, a address, partitions uint32) (string, error) {
	_, err := t.get(ctx, a, partitions, nil)
	if errors.Is(err, kafka.ErrNoTopic) || errors.Is(err, kafka.ErrRefused) {
		return known(err).What, nil
	}
	return "", failure(t.name(a), err)
}

// read finds the furthest of the last records. The very last one may be a former owner's
// repetition.
func (e *End) read(ctx context.Context, t *topics, of *Entry, partition uint32, cluster string) error {
	s, err := t.shelf(ctx, address{kindLog, of.Name}, partition, 0)
	if errors.Is(err, kafka.ErrNoTopic) {
		return nil
	}
	if err != nil {
		return err
	}
	take := func(h *header) {
		if h = of.orFirst(h, cluster, partition, s.End == 0); h == nil {
			return
		}
		if h.history != e.History || h.reached.Compare(e.Position) >= 0 {
			*e = End{Known: true, History: h.history, LastEvent: h.last, Position: h.reached}
		}
		e.Written = time.Unix(0, h.written)
	}
	take(nil)
	var h header
	return failure(s.name, s.Scan(ctx, partition, max(s.End-lastRecords, s.First), s.End,
		func(r *kafka.RawRecord) error {
			part, err := s.parse(&h, r.Value, cluster)
			take(h.stored(h.ends(part)))
			return err
		}))
}

func (c *Contents) readTargets(ctx context.Context, t *topics) error {
	s, err := t.shelf(ctx, address{kind: kindAcks}, 0, 1)
	if errors.Is(err, kafka.ErrNoTopic) {
		return nil
	}
	if err != nil {
		return err
	}
	var parts assembler
	note := func(h *header, a ack) { c.Targets[a.Target] = time.Unix(0, h.written) }
	return failure(s.name, s.Scan(ctx, 0, max(s.End-lastAcks, s.First), s.End, func(r *kafka.RawRecord) error {
		return eachAck(ctx, s, &parts, r, c.Source, note)
	}))
}

// Unapplied returns a sentence for each partition of which the topic has changes that a target
// lacks, or no record at all. places has the answers of the target's partitions, in order, and hash
// is their partition hash. places is empty if the target lacks the namespace. source is the
// source's id.
func (n *Namespace) Unapplied(source, hash string, places []*replaypb.PlacesResponse) []string {
	var all []string
	if n.Unusable != "" {
		all = append(all, n.Unusable)
	}
	for i, end := range n.Ends {
		if !end.Known {
			all = append(all, fmt.Sprintf("the topic has no record of %s-%d, so it can't tell what the target lacks",
				n.Name, i))
		}
		if end.LastEvent.IsZero() {
			continue
		}
		why := "the target lacks the namespace"
		if len(places) > 0 {
			why = n.lacks(source, uint32(i), store.Partitioning{Hash: hash, Partitions: uint32(len(places))}, places)
		}
		if why != "" {
			all = append(all, fmt.Sprintf("the topic has %s-%d up to %s, but %s", n.Name, i, end.LastEvent, why))
		}
	}
	return all
}

// lacks returns why a target lacks changes of a source partition, or "".
func (n *Namespace) lacks(source string, partition uint32, cut store.Partitioning,
	places []*replaypb.PlacesResponse) string {
	end := &n.Ends[partition]
	whole := store.MutationPosition{Position: end.LastEvent, Done: store.AllDone}
	targets := store.Partitioning{Hash: n.Hash, Partitions: n.Partitions}.Sharing(partition, cut)
	for i := range targets.Count {
		place := senderPlace(places[targets.At(i)], source, n.Name, partition)
		reached := place.GetReached()
		at := store.MutationPosition{
			Position: event.Position{Term: reached.GetPosition().GetTerm(), Index: reached.GetPosition().GetIndex()},
			Done:     reached.GetDone(),
		}
		switch target := fmt.Sprintf("partition %d of the target", targets.At(i)); {
		case n.growthFrom(senderCount(places[targets.At(i)], source, n.Name)) != nil:
			return target + " hasn't come as far as the source's growth"
		case at.Position.IsZero() || place.GetBase().GetIndex() != 0:
			return target + " has no complete full sync"
		case event.History(place.GetSender().GetHistory()).Differs(end.History):
			return target + " follows another history"
		case at.Compare(whole) < 0:
			return fmt.Sprintf("%s has it up to %s", target, at)
		}
	}
	return ""
}
