package tail

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/cdc/reading"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/conflict"
)

// printer reads one partition and prints its events into chunks.
type printer struct {
	ctx        context.Context
	feed       feed.Config
	state      bool          // a snapshot comes first
	slots      chan struct{} // one is held while the snapshot is read
	format     Format
	until      Until
	heartbeats bool
	meter      *reading.Meter
	any        bool // an event came, shown or not
	syncing    bool // the last event was one of a full sync

	chunk       *chunk
	home        chan *chunk
	out         chan<- *chunk
	unconfirmed chan<- error
}

func newPrinter(ctx context.Context, cfg *Config, p Partition, out chan<- *chunk) *printer {
	pr := &printer{
		ctx: ctx, feed: cfg.Feed, state: p.Snapshot, format: cfg.Format(), until: p.Until, meter: cfg.Meter,
		heartbeats: cfg.Heartbeats && cfg.Feed.Follow, home: newChunks(), out: out, unconfirmed: cfg.unconfirmed,
	}
	pr.feed.Namespace, pr.feed.Partition, pr.feed.From = cmp.Or(p.Namespace, cfg.Feed.Namespace), p.Number, p.From
	pr.chunk = <-pr.home
	return pr
}

// run prints until the partition ends. The error that ended it goes with the last chunk, unless the
// context ended.
func (p *printer) run() {
	err := p.print()
	if p.chunk == nil { // the merger has ended
		return
	}
	if errors.Is(err, feed.ErrUnconfirmed) { // the other partitions go on
		select {
		case p.unconfirmed <- err:
		default:
		}
		err = io.EOF
	}
	p.chunk.err = err
	p.send()
}

func (p *printer) send() error {
	next, err := p.chunk.send(p.ctx, p.out, p.home)
	p.chunk = next
	return err
}

func (p *printer) print() (err error) {
	var reader *feed.Reader
	if p.state {
		reader, err = p.snapshot()
	} else {
		reader, err = feed.Open(p.ctx, p.feed)
	}
	if err != nil {
		return err
	}
	defer reader.Close()
	var progress *reading.Part
	defer func() { progress.End() }()
	for first := true; ; first = false {
		if len(p.chunk.text) > 0 && (p.chunk.full() || !reader.Buffered()) {
			if err := p.send(); err != nil {
				return err
			}
		}
		item, err := reader.Next()
		if err != nil {
			return failure.Unserved(err)
		}
		if first {
			progress = p.meter.Add(reader.Extent(), reader.Extent().Start)
		}
		progress.Read(item)
		if err := p.item(item); err != nil {
			return err
		}
	}
}

// item prints an event or a bookmark. It returns io.EOF if nothing may follow.
func (p *printer) item(item *feed.Item) error {
	if end := p.until; end.History.Differs(item.Stamp.History) {
		return &feed.Error{Kind: feed.Mismatch, History: item.Stamp.History, What: fmt.Sprintf("%s-%d: the end, position %s, is of history %s, and the partition's is %s",
			item.Stamp.Namespace, item.Stamp.Partition, end.Position, end.History, item.Stamp.History)}
	}
	if item.Event == nil {
		return p.bookmark(item)
	}
	if p.until.past(item.Bookmark, item.Event.Time) {
		return io.EOF
	}
	// The reader has checked order, gaps and chain. A Validator would only hash everything again.
	p.any = true
	p.warnOfFullSync(item)
	var shown bool
	var err error
	p.chunk.text, shown, err = p.format.Event(p.chunk.text, item.Stamp, item.Event, item.Names)
	p.chunk.close(item.Event.Time, shown)
	if err == nil && p.until.reached(item.Bookmark) {
		err = io.EOF
	}
	return err
}

// warnOfFullSync names the gap that a full sync leaves, even if the filters show none of its keys.
func (p *printer) warnOfFullSync(item *feed.Item) {
	was := p.syncing
	p.syncing = false
	for i := range item.Event.Mutations {
		p.syncing = p.syncing || item.Event.Mutations[i].Command == conflict.TakeoverCommand
	}
	if p.syncing && !was && p.feed.Logger != nil {
		p.feed.Logger.Warn("the changes have a gap: a full sync has copied keys without the changes that led to them",
			"partition", fmt.Sprintf("%s-%d", p.feed.Namespace, p.feed.Partition), "position", item.Bookmark.String())
	}
}

func (p *printer) bookmark(item *feed.Item) error {
	if p.heartbeats {
		p.chunk.text = p.format.Heartbeat(p.chunk.text, item.Stamp, item.Bookmark, item.ServerTime.UnixNano())
		p.chunk.close(0, false)
	}
	if p.until.passed(item.Bookmark, item.ServerTime.UnixNano()) {
		return io.EOF
	}
	return nil
}
