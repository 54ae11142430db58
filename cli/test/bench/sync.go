package bench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// syncSection compares the two ways between clusters: how fast they catch up, and how soon a write
// can be read in the other cluster.
func syncSection(o *Options, broker *kafkaBroker) Section {
	direct, through := newSyncing(o, "direct", nil), newSyncing(o, "kafka", broker)
	return Section{
		Name: "sync", About: "replication between two clusters of one node, directly and through Kafka",
		Systems: []System{broker, direct, through},
		Prepare: func(ctx context.Context) error { return errors.Join(direct.warm(ctx), through.warm(ctx)) },
		Measurements: []Measurement{
			{Name: "sync.direct.catchup", Turn: turnSync, Run: direct.catchUp},
			{Name: "sync.kafka.catchup", Turn: turnSync, Run: through.catchUp},
			{Name: "sync.direct.delay", Turn: turnSync, Run: direct.delay},
			{Name: "sync.kafka.delay", Turn: turnSync, Run: through.delay},
		},
		Rows: []Row{
			{
				What: "catching up through Kafka / directly, changes/s",
				Of:   "sync.kafka.catchup.rps", Over: "sync.direct.catchup.rps", AtLeast: 0.7,
			},
			{What: "directly: half load, SETs/s", Of: "sync.direct.delay.rps"},
			{What: "from the reply until the other cluster reads it, median ms", Of: "sync.direct.delay.p50ms"},
			{What: "the same, 99th percentile, ms", Of: "sync.direct.delay.p99ms", AtMost: 20},
			{What: "through Kafka: half load, SETs/s", Of: "sync.kafka.delay.rps"},
			{What: "from the reply until the other cluster reads it, median ms", Of: "sync.kafka.delay.p50ms"},
			{What: "the same, 99th percentile, ms", Of: "sync.kafka.delay.p99ms", AtMost: 50},
		},
	}
}

// syncing is two clusters and their link. Each way has its own, so that it never has to catch up
// with the other way's load.
type syncing struct {
	o      *Options
	way    string
	sides  [2]*zankvLocal
	broker *kafkaBroker // nil for the direct way
	link   *link        // nil before Start
}

func newSyncing(o *Options, way string, broker *kafkaBroker) *syncing {
	sides := [2]*zankvLocal{newZankvLocal(o, "sync"+way+"a", 1, 1), newZankvLocal(o, "sync"+way+"b", 1, 1)}
	return &syncing{o: o, way: way, broker: broker, sides: sides}
}

func (s *syncing) Name() string { return "two clusters of one node" }

func (s *syncing) Check() error { return errors.Join(s.sides[0].Check(), built(s.o.ZankvCDC)) }

// Version implements System.
func (s *syncing) Version(ctx context.Context) (string, error) { return s.sides[0].Version(ctx) }

// Start implements System.
func (s *syncing) Start(ctx context.Context) (err error) {
	for _, side := range s.sides {
		if err := side.Start(ctx); err != nil {
			return err
		}
	}
	s.link, err = startLink(s.sides[0], s.sides[1], s.broker)
	return err
}

// Stop implements System.
func (s *syncing) Stop() {
	if s.link != nil {
		s.link.stop()
	}
	for _, side := range s.sides {
		side.Stop()
	}
}

// warm waits for the first full sync, and sends a load so that the broker's code gets compiled.
func (s *syncing) warm(ctx context.Context) error {
	if err := s.link.settle(ctx); err != nil {
		return err
	}
	_, _, err := s.sides[0].direct.run(ctx, maxRate, int(copiedPerSecond*s.o.Each.Seconds()))
	return errors.Join(err, s.link.settle(ctx))
}

// backlogPerSecond is the number of changes to catch up with for each second of Options.Each.
const backlogPerSecond = 200_000

// catchUp stops the process that reads the source, writes a backlog, and measures from the start of
// the process until the target has the last change. So the backlog goes the whole way.
func (s *syncing) catchUp(ctx context.Context) (Samples, error) {
	l, n := s.link, int(backlogPerSecond*s.o.Each.Seconds())
	if err := l.sender.Stop(ctx); err != nil {
		return nil, err
	}
	if _, _, err := l.source.direct.run(ctx, maxRate, n); err != nil {
		return nil, err
	}
	marks, err := l.mark(ctx)
	if err := errors.Join(err, rested(ctx, l.source.p.PID())); err != nil {
		return nil, err
	}
	began := time.Now()
	if err := l.sender.Start(); err != nil {
		return nil, err
	}
	if err := l.await(ctx, marks); err != nil {
		return nil, err
	}
	return Samples{"sync." + s.way + ".catchup.rps": float64(n) / time.Since(began).Seconds()}, l.settle(ctx)
}

// delay measures the time from the reply to a write until a client of the target reads it, at half
// of the rate that the same clients reach without a pause while the link runs.
func (s *syncing) delay(ctx context.Context) (Samples, error) {
	route, full := s.sides[0].direct, load{"SET", pacedClients, 1}
	n, err := route.requests(ctx, full, s.o.Each/2)
	if err != nil {
		return nil, err
	}
	most, _, err := route.run(ctx, full, n)
	if err := errors.Join(err, s.link.settle(ctx)); err != nil {
		return nil, err
	}
	targets, err := route.targets(ctx)
	if err != nil {
		return nil, err
	}
	for i := range targets { // keys that the target doesn't have yet
		targets[i].key = strings.Replace(targets[i].key, "key:", fmt.Sprintf("paced%d:", s.link.marks), 1)
	}
	p := &paced{targets: targets, perSecond: most / 2}
	took, err := p.run(ctx, s.o.Each, func(ctx context.Context, begin func()) error { return s.poll(ctx, p, begin) })
	if err != nil {
		return nil, err
	}
	name := "sync." + s.way + ".delay."
	return Samples{
		name + "rps": p.perSecond, name + "p50ms": ms(took[len(took)/2]), name + "p99ms": ms(took[len(took)*99/100]),
	}, nil
}

const (
	// pollStep is the distance between the keys that poll looks for. It has no divisor in common
	// with the number of clients, so all clients and partitions get their share.
	pollStep  = 7
	pollPause = time.Millisecond
)

// poll reads keys in the target from the time at which they are due until they are there. A key
// counts as seen when the reply has come, so a delay includes one read and up to one pause.
func (s *syncing) poll(ctx context.Context, p *paced, begin func()) error {
	c := s.link.reader()
	defer c.Close()
	if err := c.Ping(ctx).Err(); err != nil {
		return err
	}
	begin()
	var open []int
	for next := 0; next < len(p.seen) || len(open) > 0; {
		if err := errors.Join(wait.For(ctx, pollPause), s.link.alive()); err != nil {
			return fmt.Errorf("%d keys haven't come: %w", len(open), err)
		}
		for ; next < len(p.seen) && time.Now().After(p.due(next)); next += pollStep {
			open = append(open, next)
		}
		if len(open) == 0 {
			continue
		}
		keys := make([]string, len(open))
		for at, i := range open {
			keys[at] = p.targetOf(i).name(i)
		}
		values, err := c.MGet(ctx, keys...).Result()
		if err != nil {
			return err
		}
		var missing []int
		for at, i := range open {
			if values[at] == nil {
				missing = append(missing, i)
			} else {
				p.seen[i] = time.Since(p.began)
			}
		}
		open = missing
	}
	return nil
}
