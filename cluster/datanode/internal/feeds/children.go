package feeds

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
)

// childrenRetry is the pause before the node tries again to make children agree with their parents.
const childrenRetry = 5 * time.Second

// KeepChildFeeds gives each database a child of each changefeed that covers all databases of its
// namespace. Every node does this, so it depends on none.
func (sv *Service) KeepChildFeeds(ctx context.Context) error {
	if sv.admin == nil {
		return nil
	}
	feeds, namespaces := sv.o.Registry.Watch(ctx), sv.o.Meta.Watch(ctx)
	var retry <-chan time.Time
	for {
		open, late := true, false
		select {
		case _, open = <-feeds:
		case _, open = <-namespaces:
		case <-retry:
			retry, late = nil, true
		}
		if !open {
			return nil
		}
		if done := sv.admin.KeepChildren(ctx, late); !done && retry == nil {
			retry = time.After(childrenRetry)
		}
	}
}

// furtherDatabases returns the numbers of a namespace's databases that exist, without 0.
func (sv *Service) furtherDatabases(namespace string) (numbers []int) {
	all := sv.o.Meta.View().Namespaces
	for number := 1; number < database.Count; number++ {
		ns := all[database.Name(namespace, number)]
		if ns != nil && ns.Database == number && !ns.Deleted() {
			numbers = append(numbers, number)
		}
	}
	return numbers
}
