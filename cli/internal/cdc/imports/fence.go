package imports

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// A master refuses writes with NOREPLICAS while it has fewer replicas than min-replicas-to-write, unless
// min-replicas-max-lag is 0.
const (
	settingReplicas = "min-replicas-to-write"
	settingLag      = "min-replicas-max-lag"
)

// fence has the settings of a master from before a cutover.
type fence struct {
	Address  string `json:"address"`
	Replicas string `json:"replicas"`
	Lag      string `json:"lag"`
	// Paused says that the master also stays in CLIENT PAUSE. Scripts of Redis 6.2 ignore the settings.
	Paused bool `json:"paused,omitempty"`
}

// lastingPause stands for a pause without an end.
const lastingPause = 100 * 365 * 24 * time.Hour

// readFence reads a master's settings.
func readFence(ctx context.Context, c *redis.Client) (*fence, error) {
	all, err := c.ConfigGet(ctx, "min-replicas-*").Result()
	if err != nil {
		return nil, fmt.Errorf("CONFIG GET at %s: %w", c.Options().Addr, err)
	}
	return &fence{Address: c.Options().Addr, Replicas: all[settingReplicas], Lag: all[settingLag]}, nil
}

// refusing are settings with which a master refuses all writes.
var refusing = &fence{Replicas: "1000000", Lag: "10"}

// set gives a master the settings.
func (f *fence) set(ctx context.Context, c *redis.Client) error {
	_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.ConfigSet(ctx, settingReplicas, f.Replicas)
		p.ConfigSet(ctx, settingLag, f.Lag)
		return nil
	})
	if err != nil {
		return fmt.Errorf("CONFIG SET at %s: %w", c.Options().Addr, err)
	}
	return nil
}

// undo returns the commands that restore the settings.
func (f *fence) undo() string {
	text := fmt.Sprintf("CONFIG SET %s %s, and CONFIG SET %s %s", settingReplicas, f.Replicas, settingLag, f.Lag)
	if f.Paused {
		return "CLIENT UNPAUSE, " + text
	}
	return text
}

func (f *fence) warning() string {
	return fmt.Sprintf("%s may refuse writes, because a cutover was interrupted. Repeat --cutover, or send it %s",
		f.Address, f.undo())
}

func (k *check) pause(ctx context.Context, d time.Duration) error {
	if err := k.client(0).Do(ctx, "client", "pause", d.Milliseconds(), "write").Err(); err != nil {
		return fmt.Errorf("CLIENT PAUSE at %s: %w", k.address, err)
	}
	return nil
}

// refuse makes the master refuse writes, also after this process has died.
func (k *check) refuse(ctx context.Context) error {
	if err := refusing.set(ctx, k.client(0)); err != nil || !k.fence.Paused {
		return err
	}
	return k.pause(ctx, lastingPause)
}

// dismiss lets the paused writers get their refusal. Scripts stay paused where they would get none.
func (k *check) dismiss(ctx context.Context) error {
	if !k.fence.Paused {
		return k.client(0).ClientUnpause(ctx).Err()
	}
	_, err := k.client(0).TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.ClientUnpause(ctx)
		p.Do(ctx, "client", "pause", lastingPause.Milliseconds(), "write")
		return nil
	})
	return err
}

// undo lets the master take writes again, also after an earlier cutover that broke off. paused says that this
// one has paused it.
func (k *check) undo(ctx context.Context, paused bool) error {
	f := k.state.get().fence
	if f == nil {
		return nil
	}
	c := k.config.Client(f.Address, 0)
	defer c.Close()
	err := f.set(ctx, c)
	if paused || f.Paused {
		err = errors.Join(err, c.ClientUnpause(ctx).Err())
	}
	if err != nil {
		return fmt.Errorf("%s (%w)", f.warning(), err)
	}
	k.state.update(func(now *shardStatus) { now.fence = nil })
	return nil
}
