package changefeed

import (
	"context"
	"errors"
)

var (
	// ErrExists: a changefeed with that id exists already.
	ErrExists = errors.New("changefeed: exists already")
	// ErrNotFound: no changefeed has that id.
	ErrNotFound = errors.New("changefeed: not found")
	// ErrTaken: another process owns the partition.
	ErrTaken = errors.New("changefeed: owned by another process")
	// ErrFenced: this process lost the claim, and nothing was saved.
	ErrFenced = errors.New("changefeed: the claim was lost to another process")
	// ErrStale: somebody else changed the definition. Read it again.
	ErrStale = errors.New("changefeed: changed meanwhile")
)

// Feed is a changefeed in a View.
type Feed struct {
	Spec Spec
	// Progress and Owners are keyed by partition. Progress lacks partitions that nobody has run
	// yet, and Owners lacks those without an owner.
	Progress map[uint32]Progress
	Owners   map[uint32]Owner
}

// Owner describes the holder of a claim.
type Owner struct {
	// Process names the process for people, by the address of a node or syncer.
	Process string `json:"process"`
	Epoch   uint64 `json:"-"`
}

// View is an immutable snapshot of all changefeeds of a cluster.
type View struct {
	Revision int64
	Feeds    map[string]*Feed
	// Changed has the time of each id's last creation, update or removal, in ns since 1970. It grows with
	// every change, except with those of earlier releases. Only the cluster's nodes see it.
	Changed map[string]int64
	// Frozen means that the registry can't be reached, so the view may be out of date.
	Frozen bool
}

// Registry keeps the changefeeds of a cluster. Its methods may be called from any goroutine. Any
// error other than those above says that the registry can't be reached, and is worth a retry.
type Registry interface {
	// View returns the latest known view without any I/O.
	View() *View
	// Watch delivers the current view and then each later one. If the receiver is slow, it gets
	// only the newest. The channel is closed when ctx is done.
	Watch(ctx context.Context) <-chan *View

	// Create adds a definition. Errors: ErrExists.
	Create(ctx context.Context, s Spec) error
	// Update replaces the definition with generation s.Generation by s, and returns it with the
	// next generation. Errors: ErrStale if the stored definition has another generation,
	// ErrNotFound.
	Update(ctx context.Context, s Spec) (Spec, error)
	// Remove deletes the definition, progress and claims. Owners see that in the view, and their
	// claims are lost. Errors: ErrNotFound.
	Remove(ctx context.Context, id string) error
	// SetProgress writes a partition's progress by hand, to force a checkpoint. It returns ErrTaken
	// while the partition has an owner.
	SetProgress(ctx context.Context, id string, partition uint32, p Progress) error

	// Claim makes this process the owner of a partition. The claim lasts until it is released or
	// expires, some seconds after the process dies. Errors: ErrTaken, ErrNotFound.
	Claim(ctx context.Context, id string, partition uint32, process string) (Claim, error)
}

// Claim is the ownership of one partition of a changefeed.
type Claim interface {
	// Epoch returns a number greater than that of every earlier claim of the partition, by any
	// process.
	Epoch() uint64
	// Progress returns the progress that was saved before this claim began.
	Progress() Progress
	// Lost is closed when the claim is gone. It is also closed when the registry can't be reached
	// for so long that another process may own the partition.
	Lost() <-chan struct{}
	// Save replaces the progress if the claim still stands. Otherwise it returns ErrFenced.
	Save(ctx context.Context, p Progress) error
	// Release gives the partition up at once, if the registry can be reached within ctx. It is
	// called exactly once, even after Lost.
	Release(ctx context.Context) error
}
