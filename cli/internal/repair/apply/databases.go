package apply

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// createdWithin is how long a syncer may take to notice a new database and to create it in its target.
const createdWithin = time.Minute

// Database returns a further database of s's namespace in both clusters. The caller closes it,
// also after an error.
//
// If the cluster that gets the writes lacks the database, it is created there. The syncer creates
// it in the other cluster, and Database waits for that.
func (s *Sides) Database(ctx context.Context, number, through int) (d Sides, err error) {
	for i, client := range s.Redis {
		if client != nil {
			selecting := *client.Options()
			selecting.DB = number
			d.Redis[i] = redis.NewClient(&selecting)
		}
	}
	homes := s.live()
	var sides [2]*contents.Live
	find := func(i int) error {
		all, err := homes[i].Databases(ctx)
		sides[i] = all[number]
		return err
	}
	if err := find(through); err != nil {
		return d, err
	}
	if sides[through] == nil {
		if err := homes[through].Peer.OpenDatabase(ctx, homes[through].Namespace, number); err != nil {
			return d, err
		}
	}
	for began := time.Now(); ; {
		err = find(through)
		if err == nil && s.B != nil {
			err = find(1 - through)
		}
		if d.A, d.B = sides[0], sides[1]; err != nil {
			return d, err
		}
		if err = d.ready(ctx, homes, number, through); err == nil || time.Since(began) > createdWithin {
			return d, err
		}
		if err := wait.For(ctx, 200*time.Millisecond); err != nil {
			return d, err
		}
	}
}

// ready returns nil if the clusters in homes have the database, and its writes go to the other one.
func (s *Sides) ready(ctx context.Context, homes [2]*contents.Live, number, through int) error {
	sides := s.live()
	for i, home := range homes {
		if home != nil && sides[i] == nil {
			return failure.New(failure.Refused, "run a syncer of this release from "+homes[through].Cluster(),
				"cluster %s has no database %d of namespace %s", home.Cluster(), number, home.Namespace)
		}
	}
	if s.B == nil {
		return nil
	}
	if err := Carried(ctx, sides[through], sides[1-through]); err != nil {
		return fmt.Errorf("database %d: %w", number, err)
	}
	return nil
}
