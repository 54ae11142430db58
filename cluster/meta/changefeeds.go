package meta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// ErrTooLarge: a definition or a progress is larger than the store accepts.
var ErrTooLarge = errors.New("meta: too large")

// MaxChangefeedValue bounds the stored size of a definition, and of one partition's progress, in
// bytes.
const MaxChangefeedValue = 64 << 10

// FeedRegistry is a registry of changefeeds that data nodes can correct, after it was emptied or restored from
// a backup.
type FeedRegistry interface {
	changefeed.Registry
	// PutBack replaces a changefeed, with its progress, by one that was last changed at a time, and ends its
	// claims. If f is nil, it removes the changefeed. It does nothing if the registry has that change or a
	// later one.
	PutBack(ctx context.Context, id string, changed int64, f *changefeed.Feed) error
	// Adopt gives the time FirstFeedChange to a changefeed that has none, because an earlier release made it.
	Adopt(ctx context.Context, id string) error
}

// FirstFeedChange is a time before every change that is made with one.
const FirstFeedChange = 1

// NextFeedChange returns the time for a change of a changefeed whose last change had the time last.
func NextFeedChange(last int64) int64 { return max(time.Now().UnixNano(), last+1) }

// FeedPublisher delivers views of changefeeds to watchers.
type FeedPublisher = Publication[changefeed.View]

// NewFeedPublisher returns a FeedPublisher that shows an empty view until the first one is
// published.
func NewFeedPublisher() *FeedPublisher {
	return NewPublication(&changefeed.View{Feeds: map[string]*changefeed.Feed{}}, func(v *changefeed.View) int64 { return v.Revision })
}

// FeedBuilder builds views of changefeeds from single changes. Consecutive views share the parts
// that didn't change: saved progress costs a copy of that changefeed's progress, a claim costs a
// copy of its owners. A FeedBuilder is for one goroutine.
type FeedBuilder struct {
	feeds   map[string]*rawFeed
	shown   map[string]*changefeed.Feed
	touched map[string]touched
	changed map[string]int64
	// shared says that a view holds the map changed, which must then be copied before it is modified.
	shared bool
}

type rawFeed struct {
	spec     *changefeed.Spec
	progress map[uint32]changefeed.Progress
	owners   map[uint32]changefeed.Owner
}

// touched says which parts of a changefeed have changed since the last view.
type touched struct{ progress, owners bool }

// NewFeedBuilder returns a FeedBuilder without content.
func NewFeedBuilder() *FeedBuilder {
	return &FeedBuilder{
		feeds: map[string]*rawFeed{}, shown: map[string]*changefeed.Feed{}, touched: map[string]touched{},
		changed: map[string]int64{},
	}
}

func (b *FeedBuilder) touch(id string, what touched) *rawFeed {
	f := b.feeds[id]
	if f == nil {
		f = &rawFeed{progress: map[uint32]changefeed.Progress{}, owners: map[uint32]changefeed.Owner{}}
		b.feeds[id] = f
	}
	was := b.touched[id]
	b.touched[id] = touched{was.progress || what.progress, was.owners || what.owners}
	return f
}

// SetSpec sets a definition, or removes it if s is nil.
func (b *FeedBuilder) SetSpec(id string, s *changefeed.Spec) { b.touch(id, touched{}).spec = s }

// SetChanged sets the time of a changefeed's last change.
func (b *FeedBuilder) SetChanged(id string, at int64) {
	if b.shared {
		b.changed, b.shared = maps.Clone(b.changed), false
	}
	b.changed[id] = at
}

// SetProgress sets a partition's progress, or removes it if p is nil.
func (b *FeedBuilder) SetProgress(id string, partition uint32, p *changefeed.Progress) {
	f := b.touch(id, touched{progress: true})
	if p == nil {
		delete(f.progress, partition)
		return
	}
	f.progress[partition] = *p
}

// SetOwner sets a partition's owner, or removes it if o is nil.
func (b *FeedBuilder) SetOwner(id string, partition uint32, o *changefeed.Owner) {
	f := b.touch(id, touched{owners: true})
	if o == nil {
		delete(f.owners, partition)
		return
	}
	f.owners[partition] = *o
}

// View returns the view at a revision. It leaves out changefeeds without a definition.
func (b *FeedBuilder) View(revision int64) *changefeed.View {
	if len(b.touched) > 0 {
		b.shown = maps.Clone(b.shown)
	}
	for id, what := range b.touched {
		f := b.feeds[id]
		if f.spec == nil {
			delete(b.shown, id)
			if len(f.progress)+len(f.owners) == 0 {
				delete(b.feeds, id)
			}
			continue
		}
		b.shown[id] = f.view(b.shown[id], what)
	}
	clear(b.touched)
	b.shared = true
	return &changefeed.View{Revision: revision, Feeds: b.shown, Changed: b.changed}
}

// view copies only the changed parts and shares the others with the previous view.
func (f *rawFeed) view(before *changefeed.Feed, what touched) *changefeed.Feed {
	v := &changefeed.Feed{Spec: *f.spec}
	if before != nil {
		v.Progress, v.Owners = before.Progress, before.Owners
	}
	if what.progress || before == nil {
		v.Progress = maps.Clone(f.progress)
	}
	if what.owners || before == nil {
		v.Owners = maps.Clone(f.owners)
	}
	return v
}

// EncodeFeedValue encodes a definition or a progress as the store keeps it: JSON of at most
// MaxChangefeedValue bytes.
func EncodeFeedValue(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("meta: encode %T: %w", v, err)
	}
	if len(b) > MaxChangefeedValue {
		return nil, fmt.Errorf("%w: %T of %d bytes: want at most %d", ErrTooLarge, v, len(b), MaxChangefeedValue)
	}
	return b, nil
}

// ValidateFeedPartition returns an error if no changefeed can have this id or this partition.
func ValidateFeedPartition(id string, partition uint32) error {
	if partition >= MaxPartitions {
		return fmt.Errorf("changefeed %.40s: partition %d: want 0 to %d", id, partition, MaxPartitions-1)
	}
	return changefeed.ValidateID(id)
}
