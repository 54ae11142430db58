package bench

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

const farLinkName = "link-far"

// farLinkSection measures a syncer across a long line, against the same without a delay and against Valkey.
func farLinkSection(f *farLine) Section {
	s := Section{
		Name: farLinkName, About: "a syncer with 100 ms of round trip between the sites, one partition",
		Systems: []System{f},
	}
	for _, size := range valueSizes {
		name := func(scene string) string { return fmt.Sprintf("linkfar.%d.%s", size, scene) }
		row := func(what, of, over string, atLeast, atMost float64) {
			r := Row{What: fmt.Sprintf("%d B: %s", size, what), Of: name(of), AtLeast: atLeast, AtMost: atMost}
			if over != "" {
				r.Over = name(over)
			}
			s.Rows = append(s.Rows, r)
		}
		s.Measurements = append(s.Measurements,
			f.measurement(name("near"), size, nearLine, farLink{way: syncerAt(0)}.play),
			f.measurement(name("source"), size, longLine, farLink{way: syncerAt(0), lag: true}.play),
			f.measurement(name("target"), size, longLine, farLink{way: syncerAt(1), lag: true}.play),
			f.measurement(name("valkey"), size, longLine, playValkey),
			f.measurement(name("narrow"), size, narrowLine, farLink{way: syncerAt(0), empty: true}.play),
			f.measurement(name("narrowvalkey"), size, narrowLine, playValkey))
		for _, site := range []string{"source", "target"} {
			at := ", syncer at the " + site
			row("catching up"+at+" / no delay, changes/s", site+".catchup.rps", "near.catchup.rps", 0.85, 0)
			row("first sync"+at+" / no delay, keys/s", site+".first.rps", "near.first.rps", 0.85, 0)
			row("catching up"+at+" / Valkey", site+".catchup.rps", "valkey.catchup.rps", 0.8, 0)
			row("CPU of source and syncer"+at+" / of the write, µs", site+".link.us", site+".write.us", 0, 0.6)
			row("median lag at half load"+at+", ms", site+".lag.ms", "", 0, ms(farRoundTrip/2)+20)
			row("bytes on the line for a change"+at, site+".line.bytes", "", 0, 0)
		}
		row("catching up at 50 Mbit/s / Valkey", "narrow.catchup.rps", "narrowvalkey.catchup.rps", 2, 0)
	}
	return s
}

// farWay starts a link for the first time.
type farWay func(ctx context.Context, s *farScene, source, target *farServer) (*farCarrier, error)

// farCarrier carries the changes of a running link.
type farCarrier struct {
	pause, resume func() error
	// process is nil unless a syncer reads the source.
	process *processes.Process
}

// startCarrier starts a process that pauses the link by ending.
func startCarrier(ctx context.Context, p *processes.Process) (*farCarrier, error) {
	return &farCarrier{pause: func() error { return p.Stop(ctx) }, resume: p.Start, process: p}, p.Start()
}

func (s *farScene) syncer(site int, from, to string) *processes.Process {
	return s.process(site, s.o.ZankvCDC, "sync", "--quiet", "--source", from, "--target", to)
}

func syncerAt(site int) farWay {
	return func(ctx context.Context, s *farScene, source, target *farServer) (*farCarrier, error) {
		return startCarrier(ctx, s.syncer(site, source.grpc, target.grpc))
	}
}

// farLink measures the first sync of a link, and then how fast it catches up.
type farLink struct {
	way        farWay
	sourceSite int
	empty      bool // the first sync has one key, and isn't measured
	lag        bool // the lag at half load is measured, too
}

func (l farLink) play(ctx context.Context, s *farScene) (Samples, error) {
	source, err := s.startCluster(ctx, l.sourceSite)
	if err != nil {
		return nil, err
	}
	target, err := s.startCluster(ctx, 1-l.sourceSite)
	if err != nil {
		return nil, err
	}
	var carrier *farCarrier
	start := func() (err error) {
		carrier, err = l.way(ctx, s, source, target)
		return err
	}
	samples := Samples{}
	if l.empty {
		err = cmp.Or(s.write(ctx, source, 1), start(), s.awaitAll(ctx, target))
	} else if _, err = s.backlog(ctx, source); err == nil {
		samples["first.rps"], err = s.arrival(ctx, target, start)
	}
	if err != nil {
		return nil, err
	}
	// A key that came with the log shows that the full sync has ended.
	if err := cmp.Or(s.write(ctx, source, 1), s.awaitAll(ctx, target), carrier.pause()); err != nil {
		return nil, err
	}
	if err := s.catchUp(ctx, samples, carrier, source, target); err != nil || !l.lag {
		return samples, err
	}
	samples["lag.ms"], err = s.lagAtHalfLoad(ctx, source, target)
	return samples, err
}

func (s *farScene) awaitAll(ctx context.Context, at *farServer) error {
	c := at.client()
	defer c.Close()
	return wait.Until(ctx, func(ctx context.Context) error { return c.Get(ctx, fmt.Sprint("k:", s.written)).Err() })
}

func (s *farScene) catchUp(ctx context.Context, samples Samples, c *farCarrier, source, target *farServer) (err error) {
	if samples["write.us"], err = s.backlog(ctx, source); err != nil {
		return err
	}
	if err := rested(ctx, target.PID()); err != nil {
		return err
	}
	sent := source.end.Sent()
	samples["link.us"], err = microseconds(s.keys, func() (err error) {
		samples["catchup.rps"], err = s.arrival(ctx, target, c.resume)
		return err
	}, source.PID())
	samples["line.bytes"] = float64(source.end.Sent()-sent) / float64(s.keys)
	if err != nil || c.process == nil {
		return err
	}
	seconds, err := processorTime(c.process.PID())
	samples["link.us"] += 1e6 * seconds / float64(s.keys)
	return err
}

// lagAtHalfLoad returns the median time (ms) from the reply to a write until the target has it. The full load is
// what the two sites manage to write and to carry together.
func (s *farScene) lagAtHalfLoad(ctx context.Context, source, target *farServer) (float64, error) {
	const every = 5 * time.Millisecond
	if err := rested(ctx, source.PID(), target.PID()); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := cmp.Or(s.write(ctx, source, s.keys/4), s.awaitAll(ctx, target)); err != nil {
		return 0, err
	}
	perTick := float64(s.keys/4) / 2 * every.Seconds() / (time.Since(began) - farRoundTrip/2).Seconds()
	if err := rested(ctx, source.PID(), target.PID()); err != nil {
		return 0, err
	}
	ticks := int(2 * s.o.Each / every)
	replied, seen := make([]time.Time, ticks), make([]time.Time, 0, ticks)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		c, began, first := source.client(), time.Now(), s.written
		defer c.Close()
		for tick := range ticks {
			pipeline := c.Pipeline()
			s.addKeys(ctx, pipeline, first+int(perTick*float64(tick+1))-s.written)
			pipeline.Set(ctx, "ticks", tick+1, 0)
			if _, err := pipeline.Exec(ctx); err != nil {
				return err
			}
			replied[tick] = time.Now()
			time.Sleep(time.Until(began.Add(every * time.Duration(tick+1))))
		}
		return nil
	})
	group.Go(func() error {
		c := target.client()
		defer c.Close()
		for len(seen) < ticks {
			n, _ := c.Get(ctx, "ticks").Int() // 0 before the first tick
			for now := time.Now(); len(seen) < n; {
				seen = append(seen, now)
			}
			if err := wait.For(ctx, pollPause); err != nil {
				return err
			}
		}
		return nil
	})
	if err := group.Wait(); err != nil {
		return 0, err
	}
	lags := make([]time.Duration, ticks)
	for i := range lags {
		lags[i] = seen[i].Sub(replied[i])
	}
	slices.Sort(lags)
	return ms(lags[ticks/2]), nil
}

// playValkey measures how fast a replica of Valkey catches up from its primary's backlog.
func playValkey(ctx context.Context, s *farScene) (_ Samples, err error) {
	var servers [2]*farServer
	settings := append([]string{"--repl-backlog-size", "2gb"}, syncEachWrite...)
	for site := range servers {
		if servers[site], err = s.startRedis(ctx, site, s.o.valkey("server"), settings...); err != nil {
			return nil, err
		}
	}
	primary, replica := servers[0], servers[1]
	_, port, _ := net.SplitHostPort(primary.redis)
	c := replica.client()
	defer c.Close()
	follow := func(port string) error { return c.Do(ctx, "REPLICAOF", primary.end.Address, port).Err() }
	// A replica of a closed port keeps its position.
	if err := cmp.Or(s.write(ctx, primary, 1), follow(port), s.awaitAll(ctx, replica), follow("1")); err != nil {
		return nil, err
	}
	if _, err := s.backlog(ctx, primary); err != nil {
		return nil, err
	}
	perSecond, err := s.arrival(ctx, replica, func() error { return follow(port) })
	return Samples{"catchup.rps": perSecond}, err
}
