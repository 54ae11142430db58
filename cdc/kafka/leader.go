package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// lookUpEvery is how often readers look their topic up. A leader that was replaced without knowing it refuses no
	// fetch, so only lookups tell.
	lookUpEvery = time.Second
	// readersTrust is how long a route counts for a reader.
	readersTrust = 2 * lookUpEvery
	// writersTrust is the same for a writer, which such a leader never acknowledges. Its lookups only keep the list of
	// brokers fresh.
	writersTrust = 2 * time.Minute
)

var errMoved = errors.New("the partition got another leader before the answer came")

// leaderCall sends a request to the leader of a partition, wherever that is.
type leaderCall struct {
	cluster *cluster
	place
	// trust is how long a route counts while requests succeed. After half of it, the next lookup begins.
	trust time.Duration
	// vet, if set, returns an error for the route of another topic than the caller means. Requests name a topic only
	// by its name. So vet also gets a route after the answer, and after a failure, which a new topic would explain.
	vet func(*route) error
	// onRetry, if set, gets each error that leads to a retry.
	onRetry func(error)
}

// run repeats do while a retry can help.
func (c *leaderCall) run(ctx context.Context, do func(context.Context, leader) error) error {
	var to leader
	done, since := false, time.Now().Add(-c.trust)
	return retry(ctx, c.onRetry, func(ctx context.Context) error {
		defer func() { since = time.Now() }()
		found, err := c.find(ctx, since, to.addr)
		if err != nil || done {
			return err
		}
		to = found
		err = c.watched(ctx, to, do)
		switch done = err == nil; {
		case c.vet == nil:
		case done:
			_, err = c.find(ctx, time.Now().Add(-c.trust), "")
		case !judge(err).retry:
			if r, _ := c.cluster.router(c.topic).get(ctx, time.Now(), ""); r != nil && c.vet(r) != nil {
				return c.vet(r)
			}
		}
		return err
	})
}

// find returns the leader according to a route from after since. See router.known.
func (c *leaderCall) find(ctx context.Context, since time.Time, suspect string) (leader, error) {
	router := c.cluster.router(c.topic)
	r, err := router.known(ctx, since, suspect)
	if err == nil && time.Since(r.asked) >= c.trust/2 {
		router.refresh(r.asked, suspect)
	}
	if err == nil && r.err == nil && c.partition >= r.partitions() { // the topic may have grown
		r, err = router.get(ctx, time.Now(), suspect)
	}
	if err == nil && c.vet != nil {
		err = c.vet(r)
	}
	if err != nil {
		return leader{}, err
	}
	return r.leader(c.place)
}

// watched runs do, and interrupts it if another broker becomes the leader. The old one would let it time out.
func (c *leaderCall) watched(ctx context.Context, to leader, do func(context.Context, leader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	stopped := make(chan struct{})
	watch := time.AfterFunc(2*lookUpEvery, func() {
		defer close(stopped)
		for waited := error(nil); waited == nil; waited = wait.For(ctx, lookUpEvery) {
			if now, err := c.find(ctx, time.Now().Add(-lookUpEvery), to.addr); err == nil && now.addr != to.addr {
				cancel(errMoved)
			}
		}
	})
	err := do(ctx, to)
	if cancel(nil); !watch.Stop() {
		<-stopped
	}
	if errors.Is(err, context.Canceled) && context.Cause(ctx) == errMoved {
		return errMoved
	}
	return err
}
