package tail

import (
	"cmp"
	"context"
	"io"
	"strings"
	"sync"
	"time"
)

// lookEvery is the time between two searches for new databases.
const lookEvery = time.Second

// starter starts the printers of partitions whose chunks go to one channel, also of those that
// Config.More finds later. To the merger it is one more partition, which ends after all others.
type starter struct {
	cfg     *Config
	out     chan *chunk
	group   *sync.WaitGroup
	slots   chan struct{} // for snapshots
	ended   chan struct{}
	running int
}

func newStarter(cfg *Config, group *sync.WaitGroup) *starter {
	return &starter{
		cfg: cfg, group: group,
		out: make(chan *chunk), slots: make(chan struct{}, snapshotsAtOnce), ended: make(chan struct{}),
	}
}

// run returns after it has told the merger why it ended, or when ctx ends.
func (s *starter) run(ctx context.Context) {
	s.tell(ctx, &chunk{err: s.follow(ctx)})
}

func (s *starter) follow(ctx context.Context) error {
	if err := s.start(ctx, s.cfg.Partitions); err != nil || s.cfg.More == nil {
		return cmp.Or(err, io.EOF)
	}
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		case <-s.ended:
			if s.running--; s.running > 0 {
				continue
			}
		}
		more, failed := s.cfg.More(ctx)
		if err := s.start(ctx, more); err != nil {
			return err
		}
		if s.running == 0 { // that was the last look
			return cmp.Or(failed, io.EOF)
		}
		if failed != nil && ctx.Err() == nil && s.cfg.Feed.Logger != nil {
			nodes := strings.Join(s.cfg.Feed.Nodes, ",")
			s.cfg.Feed.Logger.Warn("can't look for new databases", "nodes", nodes, "err", failed)
		}
	}
}

// start announces partitions to the merger before their printers can end.
func (s *starter) start(ctx context.Context, partitions []Partition) error {
	for _, p := range partitions {
		s.tell(ctx, &chunk{joined: 1})
		pr := newPrinter(ctx, s.cfg, p, s.out)
		pr.slots = s.slots
		s.running++
		s.group.Go(func() {
			pr.run()
			select {
			case s.ended <- struct{}{}:
			case <-ctx.Done():
			}
		})
	}
	return ctx.Err()
}

func (s *starter) tell(ctx context.Context, c *chunk) {
	c.home = make(chan *chunk, 1)
	select {
	case s.out <- c:
	case <-ctx.Done():
	}
}
