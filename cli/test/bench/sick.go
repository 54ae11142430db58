package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

const (
	sickName = "sick"
	// zoneRoundTrip is that of a healthy line.
	zoneRoundTrip = 2 * time.Millisecond
	// sickWindow is the number of requests whose p90 counts as the latency.
	sickWindow = 50
)

// ailment is a fault of one node.
type ailment struct {
	name, what string
	sync       time.Duration
	line       processes.Quality
	// oneLine spares its line to the node that has no client.
	oneLine bool
}

var ailments = []ailment{
	{"disk", "its disk takes 400 ms", 400 * time.Millisecond, processes.Quality{RoundTrip: zoneRoundTrip}, false},
	{"delay", "its lines take 300 ms", 0, processes.Quality{RoundTrip: 300 * time.Millisecond}, false},
	{"loss", "its lines lose 15 %", 0, processes.Quality{RoundTrip: zoneRoundTrip, Loss: 0.15}, false},
	{"cut", "its line to the client's node is cut", 0, processes.Quality{Loss: 1}, true},
}

// sickSection measures how long a sick leader slows the client of a healthy node.
func sickSection(far *farLine) Section {
	s := Section{
		Name: sickName, About: "a leader falls sick: time until another node's client has at most twice its usual p90",
		Systems: []System{far},
	}
	for _, a := range ailments {
		name := sickName + "." + a.name
		s.Measurements = append(s.Measurements,
			far.measurement(name, 0, processes.Quality{RoundTrip: zoneRoundTrip}, a.measure))
		s.Rows = append(s.Rows, Row{What: a.what + ", s", Of: name + ".s", AtMost: 15})
	}
	return s
}

func (a ailment) measure(ctx context.Context, s *farScene) (_ Samples, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	c := &sickCluster{ends: s.line.Ends, oneLine: a.oneLine}
	defer func() { cancel(); err = errors.Join(err, c.running.Wait()) }()
	if err := c.start(ctx, s.dir); err != nil {
		return nil, err
	}
	p := &patient{client: redis.NewClient(&redis.Options{Addr: c.redis, Dialer: c.ends[0].Dial, MaxRetries: -1})}
	defer p.client.Close()
	for range 4 * sickWindow {
		if err := p.request(ctx); err != nil {
			return nil, err
		}
	}
	limit, began := 2*p.p90(), time.Now()
	c.sync.Store(int64(a.sync))
	s.line.Set(a.line)
	for p.took = nil; len(p.took) < sickWindow || p.p90() > limit; {
		if err := p.request(ctx); ctx.Err() != nil || err != nil && !a.oneLine {
			return nil, fmt.Errorf("%v into the fault: %w", time.Since(began), err)
		}
	}
	return Samples{"s": time.Since(began).Seconds()}, nil
}

// patient is the client. It remembers the times of its last requests.
type patient struct {
	client *redis.Client
	took   []time.Duration
}

// request writes and reads enough keys to meet all partitions.
func (p *patient) request(ctx context.Context) error {
	pipeline, began := p.client.Pipeline(), time.Now()
	for i := range 8 {
		pipeline.Incr(ctx, strconv.Itoa(i))
		pipeline.Get(ctx, strconv.Itoa(i))
	}
	_, err := pipeline.Exec(ctx)
	took := time.Since(began)
	if err != nil {
		took = time.Hour
	}
	p.took = append(p.took[max(len(p.took)-sickWindow+1, 0):], took)
	return errors.Join(err, wait.For(ctx, 5*time.Millisecond))
}

func (p *patient) p90() time.Duration { return slices.Sorted(slices.Values(p.took))[len(p.took)*9/10] }
