package history

import (
	"context"

	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/backward"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// recent has the newest changes that a search has found, oldest first.
type recent struct {
	changes []foundChange
	bytes   int
	full    bool // no older change would be printed
}

type foundChange struct {
	index uint64
	text  []byte
}

// add adds a later change, and drops the oldest ones beyond the limit or keptBytes.
func (n *recent) add(c foundChange, limit int) {
	n.changes, n.bytes = append(n.changes, c), n.bytes+len(c.text)
	n.full = n.full || len(n.changes) >= limit || n.bytes > keptBytes
	for len(n.changes) > limit || n.bytes > keptBytes && len(n.changes) > 1 {
		n.bytes -= len(n.changes[0].text)
		n.changes[0] = foundChange{}
		n.changes = n.changes[1:]
	}
}

// find prints the changes. The oldest part of the log, and the archive, are read only if the rest has too few.
func (r *run) find(ctx context.Context) error {
	found, err := r.searchBack(ctx)
	if err == nil && !found.full {
		err = r.read(ctx)
	}
	for _, c := range found.changes {
		if err == nil && c.index > r.reached.Index { // the archive has had the others
			err = r.change(c.text)
		}
	}
	if found.full {
		r.left("there may be changes")
	} else if n := r.out.dropped; n > 0 {
		r.left(term.Count(n, "change"))
	}
	return err
}

func (r *run) searchBack(ctx context.Context) (found recent, err error) {
	r.search = backward.Search{Feed: r.Feed, Since: r.Since, Until: r.Until}
	for more := r.Limit > 0; more && !found.full; {
		var stretch recent
		more, err = r.search.Next(ctx, func(item *feed.Item) {
			r.meter(item, r.search.Extent, r.search.Extent.Oldest)
			for text := range r.changesIn(item) {
				stretch.add(foundChange{item.Stamp.Position.Index, text}, r.Limit)
			}
		})
		if err != nil {
			return found, failure.Unserved(err)
		}
		for _, c := range found.changes {
			stretch.add(c, r.Limit)
		}
		found = stretch
	}
	return found, nil
}
