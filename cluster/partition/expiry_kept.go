package partition

import (
	"bytes"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// A partition that replicates keeps expired keys for minutes, because another cluster may have prolonged them.
// One that removes them in pages may take as long. Clients that listen for expired keys can't wait for the
// removal. So the leader tells OnApplied of such keys when they expire, as if they were removed then.
const (
	// toldAtOnce bounds the keys of one turn.
	toldAtOnce = 20000
	// toldAgain is how far a new leader looks back, for keys that expired when nobody led. The former leader may
	// have told of some of them.
	toldAgain = 3 * time.Second
)

// expired says how far the leader has told of expired keys.
type expired struct {
	told int64  // the time in ms up to which all are told; 0 in a partition that removes them at once
	row  []byte // where the next turn continues after told; nil at the beginning
	term uint64 // of the leadership
}

// tellExpired tells OnApplied of the keys that have expired since the last call.
func (e *expirer) tellExpired(now time.Time) error {
	if !e.servingNow() || !e.peers.Replicates() && !e.inPages() {
		return nil
	}
	x, until := &e.expired, now.UnixMilli()
	if x.term != e.proposer.term {
		*x = expired{told: max(x.told, until-toldAgain.Milliseconds()), term: e.proposer.term}
	}
	if !e.opts.Observer.Listened() {
		x.told, x.row = until, nil
		return nil
	}
	ev := event.Event{Wall: until}
	next, err := e.applier.store.ExpiringAfter(x.told, until, x.row, toldAtOnce, func(key []byte, at int64) {
		ev.Mutations = append(ev.Mutations, event.Mutation{Op: event.OpExpire, Key: bytes.Clone(key), Before: event.Before{Exists: true, ExpireAt: at}})
	})
	if err != nil {
		return fmt.Errorf("partition %s: expired keys: %w", e.name, err)
	}
	if len(ev.Mutations) > 0 {
		e.opts.Observer.OnApplied(&ev, nil, x.told)
	}
	if x.row = next; next == nil {
		x.told = until
	}
	return nil
}
