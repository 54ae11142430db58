package imports

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/failure"
)

// A master refuses writes with NOREPLICAS while it has fewer replicas than min-replicas-to-write, unless
// min-replicas-max-lag is 0. A replica ignores both until it is promoted.
const (
	settingReplicas = "min-replicas-to-write"
	settingLag      = "min-replicas-max-lag"
	// lastingPause stands for a pause without an end.
	lastingPause = 100 * 365 * 24 * time.Hour
	byHand       = "stop the writers yourself, and add --writers-stopped"
)

// fence has the settings of a server from before a cutover.
type fence struct {
	Address  string `json:"address"`
	Replicas string `json:"replicas"`
	Lag      string `json:"lag"`
	// Paused says that the server also stays in CLIENT PAUSE. Scripts of Redis 6.2 ignore the settings.
	Paused bool `json:"paused,omitempty"`
	// Followers are the fences of a master's replicas.
	Followers []*fence `json:"followers,omitempty"`
}

// refusing are settings with which a master refuses all writes.
var refusing = &fence{Replicas: "1000000", Lag: "10"}

// planFence reads the settings of a shard's master and replicas, and tries the commands that will stop their
// writers. silent are former replicas that don't answer.
func planFence(ctx context.Context, config *source.Config, m *source.Master) (f *fence, silent []string, err error) {
	servers, silent, err := m.Family(ctx)
	var all []*fence
	for i := 0; err == nil && i < len(servers); i++ {
		all = append(all, &fence{Address: servers[i].Address, Paused: !servers[i].AtLeast(7, 0)})
	}
	if err == nil {
		err = atEach(ctx, config, all, (*fence).try)
	}
	if err == nil {
		all[0].Followers = all[1:]
		return all[0], silent, nil
	}
	if problem := failure.Of(err); problem.Code == failure.Unavailable || problem.Code == failure.Conflict {
		return nil, nil, failure.New(problem.Code, problem.Action+"; or "+byHand, "%s", problem.Message)
	}
	return nil, nil, failure.New(failure.Invalid, "give the source's user +config +client on each server; or "+byHand,
		"%w", err)
}

// atEach runs a step at some servers at once.
func atEach(ctx context.Context, config *source.Config, all []*fence,
	step func(*fence, context.Context, *redis.Client) error) error {
	var group errgroup.Group
	for _, f := range all {
		group.Go(func() error {
			c := config.Client(f.Address, 0)
			defer c.Close()
			if err := step(f, ctx, c); err != nil {
				return fmt.Errorf("%s: %w", f.Address, err)
			}
			return nil
		})
	}
	return group.Wait()
}

// all returns the fences of a master and its replicas. f may be nil.
func (f *fence) all() []*fence {
	if f == nil {
		return nil
	}
	return append([]*fence{f}, f.Followers...)
}

// inherit takes the settings from before an interrupted cutover, which may have changed them.
func (f *fence) inherit(earlier *fence) {
	for _, old := range earlier.all() {
		if i := slices.IndexFunc(f.all(), func(one *fence) bool { return one.Address == old.Address }); i >= 0 {
			f.all()[i].Replicas, f.all()[i].Lag = old.Replicas, old.Lag
		}
	}
}

func (f *fence) try(ctx context.Context, c *redis.Client) error {
	all, err := c.ConfigGet(ctx, "min-replicas-*").Result()
	if err != nil {
		return fmt.Errorf("CONFIG GET: %w", err)
	}
	f.Replicas, f.Lag = all[settingReplicas], all[settingLag]
	return errors.Join(f.set(ctx, c), pause(ctx, c, 0))
}

// set gives a server the settings.
func (f *fence) set(ctx context.Context, c *redis.Client) error {
	_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.ConfigSet(ctx, settingReplicas, f.Replicas)
		p.ConfigSet(ctx, settingLag, f.Lag)
		return nil
	})
	if err != nil {
		return fmt.Errorf("CONFIG SET: %w", err)
	}
	return nil
}

func pause(ctx context.Context, c *redis.Client, d time.Duration) error {
	if err := c.Do(ctx, "client", "pause", d.Milliseconds(), "write").Err(); err != nil {
		return fmt.Errorf("CLIENT PAUSE: %w", err)
	}
	return nil
}

// refuse makes a server refuse writes, also after this process has died.
func (f *fence) refuse(ctx context.Context, c *redis.Client) error {
	if err := refusing.set(ctx, c); err != nil || !f.Paused {
		return err
	}
	return pause(ctx, c, lastingPause)
}

// refuseAsReplica also checks that the server wasn't promoted before: it would have writes that the stream lacks.
func (f *fence) refuseAsReplica(ctx context.Context, c *redis.Client) error {
	if err := f.refuse(ctx, c); err != nil {
		return err
	}
	info, err := source.AskInfo(ctx, c, "replication")
	if err == nil && info.IsMaster() {
		return source.Promoted(f.Address)
	}
	return err
}

// dismiss lets the paused writers get their refusal. Scripts stay paused where they would get none.
func (f *fence) dismiss(ctx context.Context, c *redis.Client) error {
	if !f.Paused {
		return c.ClientUnpause(ctx).Err()
	}
	_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.ClientUnpause(ctx)
		p.Do(ctx, "client", "pause", lastingPause.Milliseconds(), "write")
		return nil
	})
	return err
}

// undoing returns the commands that restore the settings.
func (f *fence) undoing() string {
	text := fmt.Sprintf("CONFIG SET %s %s, and CONFIG SET %s %s", settingReplicas, f.Replicas, settingLag, f.Lag)
	if f.Paused {
		return "CLIENT UNPAUSE, " + text
	}
	return text
}

// warn tells about a cutover that was interrupted. f may be nil.
func (f *fence) warn(say func(string)) {
	for _, one := range f.all() {
		say(one.warning())
	}
}

func (f *fence) warning() string {
	return fmt.Sprintf("%s may refuse writes, because a cutover was interrupted. Repeat --cutover, or send it %s",
		f.Address, f.undoing())
}

// report tells about a finished cutover. f may be nil.
func (f *fence) report(say func(string)) {
	for _, one := range f.all() {
		say(fmt.Sprintf("%s refuses writes until it restarts; to undo that: %s", one.Address, one.undoing()))
	}
}

// undo lets the shard take writes again, also after an earlier cutover that broke off. paused says that this
// one has paused it.
func (k *check) undo(ctx context.Context, paused bool) error {
	master := k.state.get().fence
	err := atEach(ctx, k.config, master.all(), func(f *fence, ctx context.Context, c *redis.Client) error {
		err := f.set(ctx, c)
		if paused && f == master || f.Paused {
			err = errors.Join(err, c.ClientUnpause(ctx).Err())
		}
		if err != nil {
			return fmt.Errorf("%w. %s", err, f.warning())
		}
		return nil
	})
	if err == nil {
		k.state.update(func(now *shardStatus) { now.fence = nil })
	}
	return err
}
