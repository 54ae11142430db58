package partition

import (
	"bytes"
	"fmt"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// Clients cache values that they have read through this replica's node, and Observer.OnChange
// invalidates them. This file has the changes that no applied event shows.

// overdueAfter is how long after its expiry a key is reported if it is still there. The leader's
// clock decides when a key has expired. If that clock is behind by more than this, a client may
// cache the value again and keep it until the key is removed.
const overdueAfter = time.Second

// Progress returns the term of this replica's leader and an index that covers all that reads have
// found here. The term is 0 if the replica knows no leader or keeps no keys. Any goroutine may call
// it.
func (r *Replica) Progress() command.ReadPoint {
	l := r.published.Load()
	if r.logOnly || l.Leader == 0 {
		return command.ReadPoint{}
	}
	return command.ReadPoint{Term: l.Term, Index: max(r.readable.Load(), r.applied.Load()), History: r.history.Load()}
}

// tellAllChanged reports that any key may change without an event: the state is replaced or closed.
func (a *applier) tellAllChanged() {
	a.opts.Observer.OnChange(nil, nil)
}

// tellOverdue reports the keys that have expired since the last call and aren't removed. A
// partition that replicates keeps them for minutes, and a full disk delays their removal, too.
func (a *applier) tellOverdue(now time.Time) error {
	after, until := a.overdue, now.Add(-overdueAfter).UnixMilli()
	a.overdue = until
	if until <= after || !a.opts.Observer.Tracked() {
		return nil
	}
	var keys [][]byte
	more, err := a.store.ExpiringAfter(after, until, nil, toldAtOnce, func(key []byte, _ int64) {
		keys = append(keys, bytes.Clone(key))
	})
	switch {
	case err != nil:
		return fmt.Errorf("partition %s: overdue keys: %w", a.name, err)
	case more != nil:
		a.tellAllChanged()
	case keys != nil:
		a.opts.Observer.OnChange(keys, nil)
	}
	return nil
}
