package pubsub

import (
	"maps"
	"math/rand/v2"
	"time"

	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

const (
	overhead = 192 // bytes that a kept message or a loss costs beyond its content
	// maxLossBytes bounds the topics whose loss is remembered for a node. Further losses count for all topics
	// of their namespace.
	maxLossBytes = 256 << 10
)

// kept is a message that its node hasn't confirmed.
type kept struct {
	message   *pubsubpb.Message
	published time.Time
	wanted    bool // the node was known to have a subscriber
	lost      bool // it has only a topic, and is sent as a loss
}

func (k *kept) size() int { return len(k.message.Topic.Name) + len(k.message.Payload) + overhead }

// loss describes the newest message of a topic that was given up.
type loss struct {
	number    uint64
	published time.Time
}

// outbox keeps the messages for one node until it confirms them. They are numbered from 1. Each number above
// confirmed belongs to a message in queue, or is covered by one of losses.
type outbox struct {
	series    uint64
	queue     []kept
	removed   uint64 // the number before that of queue[0]
	bytes     int    // of queue
	confirmed uint64
	sent      uint64 // the highest number that the current stream has covered
	unasked   int    // bytes that were sent since the link last asked for a confirmation
	losses    map[Topic]loss
	lossBytes int
}

func newOutbox() outbox { return outbox{series: rand.Uint64() | 1, losses: make(map[Topic]loss)} }

// add appends a message, and gives up the oldest ones beyond limit bytes. Like the other methods that give up
// messages, it returns how many of them were wanted and unsent.
func (o *outbox) add(m kept, limit int) (dropped uint64) {
	o.queue, o.bytes = append(o.queue, m), o.bytes+m.size()
	// The oldest message doesn't count, so that one of any size can pass.
	for o.bytes-o.queue[0].size() > limit {
		dropped += o.giveUpOldest()
	}
	return dropped
}

func (o *outbox) giveUpAll() (dropped uint64) {
	for len(o.queue) > 0 {
		dropped += o.giveUpOldest()
	}
	return dropped
}

func (o *outbox) giveUpBefore(t time.Time) (dropped uint64) {
	for len(o.queue) > 0 && o.queue[0].published.Before(t) {
		dropped += o.giveUpOldest()
	}
	return dropped
}

// giveUpOldest turns a message into a loss. If it is on its way, it may still arrive; confirm then removes the loss.
func (o *outbox) giveUpOldest() (dropped uint64) {
	m := o.removeOldest()
	at := topicOf(m.message.Topic)
	if _, known := o.losses[at]; !known && o.lossBytes+lossSize(at) > maxLossBytes {
		at = Topic{Namespace: at.Namespace, Kind: AnyKind}
	}
	was, known := o.losses[at]
	if !known {
		o.lossBytes += lossSize(at)
	}
	if m.published.After(was.published) { // concurrent publishers may queue in another order than they read the clock
		was.published = m.published
	}
	o.losses[at] = loss{o.removed, was.published}
	if m.wanted && o.removed > o.sent {
		return 1
	}
	return 0
}

func lossSize(at Topic) int { return len(at.Name) + overhead }

func (o *outbox) removeOldest() kept {
	m := o.queue[0]
	o.queue[0] = kept{}
	o.queue, o.removed, o.bytes = o.queue[1:], o.removed+1, o.bytes-m.size()
	return m
}

// confirm forgets the messages and losses up to a number.
func (o *outbox) confirm(number uint64) {
	o.confirmed = max(o.confirmed, min(number, o.removed+uint64(len(o.queue))))
	o.sent = max(o.sent, o.confirmed)
	for o.removed < o.confirmed {
		o.removeOldest()
	}
	maps.DeleteFunc(o.losses, func(at Topic, l loss) bool {
		if l.number <= o.confirmed {
			o.lossBytes -= lossSize(at)
		}
		return l.number <= o.confirmed
	})
}

// rewind makes fill begin again after the last confirmed number.
func (o *outbox) rewind() { o.sent = o.confirmed }

// fill puts the next losses and messages into a frame.
func (o *outbox) fill(f *pubsubpb.Frame, now time.Time) {
	from := o.sent
	if o.sent < o.removed {
		f.Losses, o.sent = o.lostAfter(o.sent, now), o.removed
	}
	size := 0
	for _, m := range o.queue[o.sent-o.removed:] {
		// The receiver takes a frame's losses first, and counts its messages back from the last number.
		if size >= frameTarget || m.lost && len(f.Messages) > 0 {
			break
		}
		size += m.size()
		o.sent++
		if since := age(m.published, now); m.lost {
			f.Losses = append(f.Losses, &pubsubpb.Loss{Topic: m.message.Topic, Number: o.sent, Age: since})
		} else {
			f.Messages, f.Ages = append(f.Messages, m.message), append(f.Ages, since)
		}
	}
	if o.sent > from {
		f.Last, o.unasked = o.sent, o.unasked+size
	}
}

// lostAfter returns the losses of messages after a number.
func (o *outbox) lostAfter(number uint64, now time.Time) (losses []*pubsubpb.Loss) {
	for at, l := range o.losses {
		if l.number > number {
			losses = append(losses, &pubsubpb.Loss{
				Topic: wireTopic(at.Namespace, at.Kind, []byte(at.Name)), Number: l.number, Age: age(l.published, now),
			})
		}
	}
	return losses
}

// age returns milliseconds. It rounds down, so that no subscriber seems to have come too late.
func age(published, now time.Time) uint64 { return uint64(now.Sub(published).Milliseconds()) }

// before is the inverse of age.
func before(now time.Time, age uint64) time.Time {
	return now.Add(-time.Duration(age) * time.Millisecond)
}
