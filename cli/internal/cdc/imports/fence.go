package imports

import (
	"context"
	"fmt"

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
}

// readFence reads a master's settings.
func readFence(ctx context.Context, c *redis.Client) (*fence, error) {
	all, err := c.ConfigGet(ctx, "min-replicas-*").Result()
	if err != nil {
		return nil, fmt.Errorf("CONFIG GET at %s: %w", c.Options().Addr, err)
	}
	return &fence{c.Options().Addr, all[settingReplicas], all[settingLag]}, nil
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
	return fmt.Sprintf("CONFIG SET %s %s, and CONFIG SET %s %s", settingReplicas, f.Replicas, settingLag, f.Lag)
}

func (f *fence) warning() string {
	return fmt.Sprintf("%s may refuse writes, because a cutover broke off. Repeat --cutover, or send it %s",
		f.Address, f.undo())
}
