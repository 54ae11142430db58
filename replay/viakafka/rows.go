package viakafka

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// rows is the changefeed.Rows of a snapshot in the state topic.
type rows struct {
	frames
	part    *part
	request ack
	base    changefeed.Base
	// The request is repeated at askAt, unless a part of the answer comes.
	pause wait.Backoff
	askAt time.Time
	// writer is the first one that answered, once request.Begun is set. next is its next frame.
	writer, next uint64
	count        uint64
	ended        bool
}

// Snapshot asks the producer for a snapshot, and waits for its beginning.
func (c *Consumer) Snapshot(ctx context.Context, namespace string, partition uint32,
	want changefeed.Want) (changefeed.Rows, error) {
	p := c.part(namespace, partition)
	r := &rows{part: p, pause: wait.Backoff{First: 250 * time.Millisecond, Longest: 4 * time.Second}}
	r.request = ack{
		Namespace: namespace, Partition: partition, History: p.moment().History,
		Request: rand.Uint64() | 1, AtLeast: want.AtLeast, AfterKey: want.AfterKey,
	}
	state, err := p.shelf(ctx, kindState)
	if err != nil {
		r.request.Begun = true // the producer creates the topic, and writes no snapshot
		c.send(r.request)
		return nil, err
	}
	r.frames = c.newFrames(state)
	r.readFrom(state.End)
	if err := r.begin(ctx); err != nil {
		r.Close()
		return nil, failure(state.name, err)
	}
	return r, nil
}

func (r *rows) begin(ctx context.Context) error {
	tag, content, err := r.item(ctx)
	if err != nil {
		return err
	}
	if tag != tagBase {
		return badItem(tag)
	}
	var b base
	if err := parseJSON(content, &b); err != nil {
		return err
	}
	h := &r.head
	r.base = changefeed.Base{Time: b.Time, Keys: b.Keys, Horizons: b.Horizons, Gaps: map[string]event.Gap{}}
	r.base.Stamp = event.Stamp{
		Cluster: h.cluster, Namespace: h.namespace, Partition: h.partition, History: h.history, Position: b.Position,
		Chain: b.Chain,
	}
	for cluster, gap := range b.Gaps {
		r.base.Gaps[cluster] = event.Gap{After: gap[0], Before: gap[1]}
	}
	return nil
}

func (r *rows) Base() *changefeed.Base { return &r.base }

func (r *rows) Next(ctx context.Context) (*event.Event, event.Names, error) {
	for {
		tag, content, err := r.item(ctx)
		switch {
		case err != nil:
		case tag == tagNames:
			r.names, err = parseNames(content)
		case tag == tagRows:
			if err = event.Decode(content, &r.ev); err == nil {
				r.count += uint64(len(r.ev.Mutations))
				return &r.ev, r.names, nil
			}
		case tag == tagEnd && len(content) == 8 && le.Uint64(content) == r.count:
			r.ended = true
			return nil, nil, io.EOF
		case tag == tagEnd:
			err = badItem(tag)
		default:
			err = unknownItem(tag)
		}
		if err != nil {
			return nil, nil, failure(r.shelf.name, err)
		}
	}
}

// Close tells the producer to stop, unless the snapshot is complete.
func (r *rows) Close() error {
	if r.request.Cancel = true; !r.ended {
		r.part.c.send(r.request)
	}
	return r.frames.Close()
}

// item returns the next item of the answer.
func (r *rows) item(ctx context.Context) (tag byte, content []byte, err error) {
	for len(r.body) == 0 {
		if err := r.nextRecord(ctx); err != nil {
			return 0, nil, err
		}
	}
	if tag, content, r.body, err = cutItem(r.body); tag == tagAbort {
		err = r.brokeOff(string(content))
	}
	return tag, content, err
}

func (r *rows) brokeOff(why string) error {
	return &changefeed.Error{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceDown,
		What:   fmt.Sprintf("the snapshot of %s in topic %s was interrupted: %.500s", r.part, r.shelf.name, why),
		Action: "nothing, if it continues by itself; otherwise check the producer's log, and the topic's retention",
	}
}

// nextRecord reads a record, or repeats the request. If the record completes a frame of the answer,
// it sets body.
func (r *rows) nextRecord(ctx context.Context) error {
	r.parts.release()
	if !time.Now().Before(r.askAt) {
		r.part.c.send(r.request)
		r.askAt = time.Now().Add(r.pause.Next())
	}
	record, err := r.reader.Next(ctx, max(time.Until(r.askAt), time.Millisecond))
	if err != nil {
		return err
	}
	if record == nil {
		r.parts.releaseBudget()
		// Under a quota, the producer's heartbeats may be there unread.
		if e := r.part.silence(); e != nil && r.shelf.client.Throttled() == nil {
			e.What = "a full sync waits: " + e.What
			return e
		}
		return nil
	}
	h := &r.head
	part, err := r.shelf.parse(h, record.Value, r.part.c.Cluster())
	if err != nil || h.request != r.request.Request {
		return err
	}
	if !r.request.Begun {
		r.request.Begun, r.writer = true, h.writer
	}
	if h.writer != r.writer {
		if h.offset == 0 && len(part) > 0 && part[0] == tagAbort {
			return r.brokeOff(string(part[min(itemHead, len(part)):]))
		}
		return nil // a second producer has answered too
	}
	r.askAt = time.Now().Add(r.pause.Longest / 2)
	if h.number > r.next {
		return r.brokeOff("a part of it is missing")
	}
	if h.number < r.next {
		return nil
	}
	body, complete, err := r.parts.add(ctx, h, part)
	if complete {
		r.body, r.names = body, nil
		r.next++
	}
	return err
}
