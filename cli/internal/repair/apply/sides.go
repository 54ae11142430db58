package apply

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// Sides is a database in the two clusters of a plan.
type Sides struct {
	// A and B are the clusters, and Redis their clients. B may be nil if no line takes its content. Then Run
	// writes into A, and doesn't wait for the syncer.
	A, B  *contents.Live
	Redis [2]*redis.Client
}

// Connect returns the Sides of a database. b may be nil. Close them after use.
func Connect(ctx context.Context, a, b *contents.Live, password string) (s Sides, err error) {
	s = Sides{A: a, B: b}
	var group sync.WaitGroup
	var errs [2]error
	for i, live := range s.live() {
		if live != nil {
			group.Go(func() { s.Redis[i], errs[i] = live.Peer.Redis(ctx, live.Namespace, password) })
		}
	}
	group.Wait()
	if err = cmp.Or(errs[:]...); err != nil {
		s.Close()
	}
	return s, err
}

// Close closes the Redis clients.
func (s *Sides) Close() {
	for _, client := range s.Redis {
		if client != nil {
			client.Close()
		}
	}
}

func (s *Sides) live() [2]*contents.Live { return [2]*contents.Live{s.A, s.B} }

// Carried returns an error if changes of one cluster never went to the other one.
func Carried(ctx context.Context, from, to *contents.Live) error {
	reach, err := to.Reach(ctx)
	if err == nil && !reach.Knows(from.Cluster()) {
		err = failure.New(failure.Refused,
			fmt.Sprintf("start one: zankv-cdc sync --source %s --target %s", from.Peer, to.Peer),
			"the writes go into %s, and no syncer has ever carried its changes to %s", from.Cluster(), to.Cluster())
	}
	return err
}

// Open returns the index of the cluster that clients can write to. If both are open, it is the one
// from which changes come to the other.
func Open(ctx context.Context, sides [2]*contents.Live) (int, error) {
	var open, sends [2]bool
	for i, s := range sides {
		roles, err := s.Peer.Roles(ctx, s.Namespace)
		if err != nil {
			return 0, err
		}
		open[i] = roles.Open()
		reach, err := s.Reach(ctx)
		if err != nil {
			return 0, err
		}
		_, sends[1-i] = reach.Of(nil, sides[1-i].Cluster())
	}
	switch {
	case open[0] && (!open[1] || sends[0] || !sends[1]):
		return 0, nil
	case open[1]:
		return 1, nil
	}
	return 0, failure.New(failure.Refused, "let clients write to one of them: POST /synceronly?enable=false",
		"clients can write neither to %s nor to %s", sides[0].Cluster(), sides[1].Cluster())
}
