package switchover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/base/wait"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/report"
)

const (
	// quietTopic is how long nothing may be written to a topic before its source counts as dead. A
	// producer writes a heartbeat at least every 5 seconds.
	quietTopic = 7 * time.Second
	// drainStall is the time without progress after which a consumer counts as stuck. It leaves time
	// for a standby to take over.
	drainStall = 10 * time.Second
	drainPoll  = 250 * time.Millisecond
)

// backlog is the Kafka topics through which the dead cluster of a failover sent its changes.
type backlog struct {
	*run
	topics []report.Topic
}

// readTopics returns the topics that To takes From's changes from, with what they hold now.
func (b *backlog) readTopics(ctx context.Context) (all []report.Topic, err error) {
	feeds, err := links.ListFeeds(ctx, b.To, "")
	if err != nil {
		return nil, err
	}
	reader := links.Topics{URIs: b.Kafka}
	for _, f := range feeds {
		link := links.KafkaLink(&f)
		if !link.Inbound || link.Source != b.link.From.ID || !b.concerns(f.Spec.Namespace) ||
			slices.ContainsFunc(all, func(t report.Topic) bool { return t.Name == link.Topic }) {
			continue
		}
		t := report.Topic{Name: link.Topic, URI: link.URI}
		if c, err := reader.Inspect(ctx, link); err != nil {
			t.Unread = err.Error()
		} else {
			for _, name := range slices.Sorted(maps.Keys(c.Namespaces)) {
				if n := c.Namespaces[name]; b.concerns(name) || b.concerns(n.Home) {
					t.Namespaces = append(t.Namespaces, n)
				} else {
					t.LeftOut = append(t.LeftOut, name)
				}
			}
		}
		all = append(all, t)
	}
	return all, ctx.Err()
}

// concerns reports whether the operator means a namespace, even if To has nothing of it to switch.
func (b *backlog) concerns(namespace string) bool {
	return len(b.Namespaces) == 0 || slices.Contains(b.Namespaces, namespace) || b.journal.lists(namespace)
}

// lastWritten returns when the producers last wrote to some topics; the zero Time if there are none.
func lastWritten(all []report.Topic) (last time.Time) {
	for _, t := range all {
		for _, n := range t.Namespaces {
			if at := links.Written(n); at.After(last) {
				last = at
			}
		}
	}
	return last
}

// checkTopics waits until To has applied what the topics hold, because a change that came after To was
// opened would meet the writes of its clients. It refuses the switch while From's producer writes.
func (b *backlog) checkTopics(ctx context.Context) (err error) {
	if b.topics, err = b.readTopics(ctx); err != nil {
		return err
	}
	began := time.Now()
	if err := b.drainAll(ctx); err != nil {
		return err
	}
	last := lastWritten(b.topics)
	stranded := slices.ContainsFunc(b.topics, func(t report.Topic) bool { return len(t.Stranded) > 0 })
	if time.Since(last) > longDead {
		return nil
	}
	b.progress("watching for %s whether %s writes to Kafka", quietTopic, b.link.From.ID)
	for over := false; !over; {
		if err := wait.For(ctx, time.Second); err != nil {
			return err
		}
		over = time.Since(began) >= quietTopic
		now, err := b.readTopics(ctx)
		if err != nil {
			return err
		}
		if b.topics = now; lastWritten(now).After(last) {
			if err := b.refuseUnlessForced(b.stillSends("its producer wrote to Kafka", quietTopic)); err != nil {
				return err
			}
			return b.drainAll(ctx)
		}
		if slices.ContainsFunc(now, func(t report.Topic) bool { return t.Unread != "" }) {
			return b.drainAll(ctx) // which refuses
		}
	}
	if stranded { // a snapshot that was in Kafka may have begun to arrive
		return b.drainAll(ctx)
	}
	return nil
}

func (b *backlog) drainAll(ctx context.Context) error {
	for i := range b.topics {
		if err := b.drain(ctx, &b.topics[i]); err != nil {
			return err
		}
	}
	return b.listDatabases(ctx) // the consumer may have created databases
}

// drain waits until To has applied a topic, for as long as it makes progress.
func (b *backlog) drain(ctx context.Context, t *report.Topic) error {
	to := b.link.To.ID
	if t.Unread != "" {
		return b.refuseUnlessForced(failure.New(failure.Refused, "if this machine needs other addresses or "+
			"credentials for Kafka, give them with --kafka URI; --force opens "+to+" anyway",
			"changes may wait in Kafka: %s", t.Unread))
	}
	before, moved := checkpoints{}, time.Now()
	for told := false; ; told = true {
		if err := t.Compare(ctx, b.link); err != nil || len(t.Unapplied) == 0 {
			return err
		}
		if err := b.listDatabases(ctx); err != nil {
			return err
		}
		at, _, err := b.checkpoints(ctx, false)
		if err != nil {
			return err
		}
		if !maps.Equal(at, before) {
			before, moved = at, time.Now()
		}
		if time.Since(moved) > drainStall {
			if cut, err := b.onlyCutSyncs(ctx, t); cut || err != nil {
				return err
			}
			return b.refuseUnlessForced(failure.New(failure.Refused, fmt.Sprintf("start or resume the consumer: "+
				"zankv-cdc sync --source %s --target %s; --force opens %s anyway", shell.Word(t.URI), b.To, to),
				"%s", t.Lacking(to)))
		}
		if !told {
			b.progress("waiting until %s has applied topic %s", to, t.Name)
		}
		if err := wait.For(ctx, drainPoll); err != nil {
			return err
		}
	}
}

// onlyCutSyncs reports whether all unapplied changes of a topic are for databases whose full sync has a way back, or
// was taken back. No consumer can apply those, and --force would open To before the way back.
func (b *backlog) onlyCutSyncs(ctx context.Context, t *report.Topic) (bool, error) {
	rest := report.Topic{}
	for _, n := range t.Namespaces {
		places, err := links.PlacesIn(ctx, b.To, n.Name)
		if err != nil {
			return false, err
		}
		if !slices.ContainsFunc(client.FullSyncsIn(clusterclient.Database{}, places), func(s client.FullSync) bool {
			return s.Cluster == b.link.From.ID && (s.Halted || s.Torn() && s.NoWayBack == "")
		}) {
			rest.Namespaces = append(rest.Namespaces, n)
		}
	}
	err := rest.Compare(ctx, b.link)
	return len(rest.Unapplied) == 0, err
}

// inTopic reports whether a topic has a partition's log up to a position. A consumer may still move
// its checkpoint up to there, over entries without changes, after the source has died.
func (b *backlog) inTopic(namespace string, s *replaypb.SenderPlace) bool {
	for _, t := range b.topics {
		for _, n := range t.Namespaces {
			if number := int(s.Sender.GetPartition()); n.Name == namespace && number < len(n.Ends) &&
				links.Position(s.Reached.GetPosition()).Compare(n.Ends[number].Position) <= 0 {
				return true
			}
		}
	}
	return false
}
