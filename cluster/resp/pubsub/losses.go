package pubsub

import (
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

// route names the two ends of a report. A newer report has all that an older one of its route had.
type route struct{ from, to uint64 }

// tellLossesLocked tells the subscribers who have missed a node's messages. Those up to the number received have
// arrived after all, or their loss was told before.
func (b *Broker) tellLossesLocked(from uint64, losses []*pubsubpb.Loss, received uint64, now time.Time) {
	told := int64(0)
	for _, l := range losses {
		if l.Number <= received {
			continue
		}
		at, published := topicOf(l.Topic), before(now, l.Age)
		m := &Message{Namespace: at.Namespace, Kind: at.Kind, Channel: []byte(at.Name), Lost: true}
		if at.Kind != AnyKind {
			told += b.deliverLocked(m, published)
			continue
		}
		b.local.each(func(other Topic) {
			if other.Namespace == at.Namespace {
				told += b.local.get(other).deliver(m, published)
			}
		})
	}
	if told > 0 {
		b.opt.Logger.Warn("subscribers have missed a node's messages, and are disconnected",
			"node", from, "subscriptions", told)
	}
}

// Lose takes the place of Publish for a message that can't be sent. Its subscribers on all nodes get Message.Lost.
func (b *Broker) Lose(at Topic) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	now, topic := time.Now(), wireTopic(at.Namespace, at.Kind, []byte(at.Name))
	b.tellLossesLocked(b.opt.Node, []*pubsubpb.Loss{{Topic: topic, Number: 1}}, 0, now)
	for _, l := range b.links {
		l.send(kept{message: &pubsubpb.Message{Topic: topic}, published: now, lost: true})
	}
}

// sendAround gives a report to a third node. The nodes take turns, because that one may be cut off as well.
func (b *Broker) sendAround(report *pubsubpb.Report, turn int) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(b.links)), func(id uint64) bool {
		return id == report.To || !b.reachesLocked(id)
	})
	if len(others) > 0 {
		b.links[others[turn%len(others)]].carry(report)
	}
}

// takeReportLocked acts on a report for this node, and passes on one for another.
func (b *Broker) takeReportLocked(report *pubsubpb.Report, now time.Time) {
	if report.To != b.opt.Node {
		if b.reachesLocked(report.To) {
			b.links[report.To].carry(report)
		}
		return
	}
	in := b.intakes[report.From]
	if in == nil || in.series != report.Series { // the two processes have never had a stream
		in = new(intake)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	b.tellLossesLocked(report.From, report.Losses, in.mu.received, now)
	for _, l := range report.Losses { // the oldest messages are given up first, so the losses leave no gap
		in.mu.received = max(in.mu.received, l.Number)
	}
}

// carry queues a report, if the node can take it. Its author repeats it with each ping.
func (l *link) carry(report *pubsubpb.Report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.peer == confirming {
		l.mu.reports[route{report.From, report.To}] = report
		wakeup.Send(l.kick)
	}
}

// asChanges returns the losses that release 1.4.0 understands: those of Changes, as messages without a payload.
func asChanges(losses []*pubsubpb.Loss) (messages []*pubsubpb.Message) {
	for _, l := range losses {
		if kind := Kind(l.Topic.Kind); kind == Changes || kind == AnyKind {
			messages = append(messages, &pubsubpb.Message{Topic: wireTopic(l.Topic.Namespace, Changes, nil)})
		}
	}
	return messages
}
