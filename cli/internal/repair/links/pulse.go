package links

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/internal/failure"
)

// PulseWithin is how long a running link may take to move a checkpoint. An idle one does so every 10 seconds, or up
// to a heartbeat later.
const PulseWithin = 20 * time.Second

// Pulse tells whether a link is seen to work. A changefeed's owner doesn't prove that: it may have died a moment ago,
// or fail to reach the target. So Pulse waits until the target's checkpoints move. It is for one goroutine.
type Pulse struct {
	Link

	first map[string]map[sign]bool // by database
	seen  map[string]bool
}

// sign is the value of a checkpoint for a source's partition. The new partitions of a growing target copy it.
type sign struct {
	partition uint32
	value     string
}

// Silent returns those databases for which not every partition of From has moved a checkpoint since the first call.
func (p *Pulse) Silent(ctx context.Context, names []string) ([]string, error) {
	if p.first == nil {
		p.first, p.seen = map[string]map[sign]bool{}, map[string]bool{}
	}
	isSeen := func(name string) bool { return p.seen[name] }
	names = slices.DeleteFunc(slices.Clone(names), isSeen)
	signs := make([]map[sign]bool, len(names))
	group, ctx := errgroup.WithContext(ctx)
	for i, name := range names {
		group.Go(func() (err error) {
			signs[i], err = p.read(ctx, name)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i, name := range names {
		if p.first[name] == nil {
			p.first[name] = signs[i]
		}
		moved := map[uint32]bool{}
		for s := range signs[i] {
			moved[s.partition] = moved[s.partition] || !p.first[name][s]
		}
		p.seen[name] = len(moved) > 0 && !slices.Contains(slices.Collect(maps.Values(moved)), false)
	}
	return slices.DeleteFunc(names, isSeen), nil
}

func (p *Pulse) read(ctx context.Context, name string) (map[sign]bool, error) {
	places, err := p.To.Places(ctx, name)
	if err != nil && failure.Of(err).Code != failure.NotFound { // the link creates a database
		return nil, err
	}
	signs := map[sign]bool{}
	for _, place := range places {
		for _, s := range place.Senders {
			if s.Sender.GetCluster() == p.From.ID {
				signs[sign{s.Sender.Partition, fmt.Sprint(checkpoint(s.Reached), s.Time, s.Through)}] = true
			}
		}
	}
	return signs, nil
}
