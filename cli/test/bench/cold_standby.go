package bench

import (
	"cmp"
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
)

// coldStandby is a store that another one replicates into.
type coldStandby struct {
	*coldStore
	primary *coldStore
	syncer  *processes.Process
}

// coldStandbySection measures whether a standby keeps up if both clusters have slow disks.
func coldStandbySection(o *Options) Section {
	standby := &coldStandby{coldStore: newColdNode(o, "cold-standby"), primary: newColdNode(o, "cold-primary")}
	s := Section{
		Name: coldName + "-standby", About: "writes that a standby applies / that its primary takes, 1 ms a read",
		Systems: []System{standby.primary, standby},
	}
	var fills []keyload.Mix
	for _, l := range []struct {
		name, fill, write string
		valueBytes        int
	}{
		{"SET", setString, setString, coldString},
		{"HSET", setRecord, setField, coldField},
		{"SADD", "SADD set:{k} {v} {v}", "SADD set:{k} {v}", coldField},
		{"ZINCRBY", "ZADD z:{k} 1 m 2 {v}", "ZINCRBY z:{k} 1 m", coldField},
		{"LMOVE", "RPUSH l:{k} {v} {v}", "LMOVE l:{k} l:{k} LEFT RIGHT", coldField},
		{"XADD", "XADD x:{k} * f {v}", "XADD x:{k} * f {v}", coldField},
		{"JSON.NUMINCRBY", "JSON.SET j:{k} $ {r}", "JSON.NUMINCRBY j:{k} $ 1", 0},
	} {
		fills = append(fills, o.coldMix(l.valueBytes, l.fill))
		m := standby.measurement(l.name, func(ctx context.Context) (Samples, error) {
			return standby.follow(ctx, o.coldMix(l.valueBytes, l.write))
		})
		s.addOnce(m)
		s.Rows = append(s.Rows,
			Row{What: l.name + ", both at once, /s", Of: m.Name + ".applied", Over: m.Name + ".written", AtLeast: 0.95},
			Row{What: "  each alone", Of: m.Name + ".applied.alone", Over: m.Name + ".written.alone", AtLeast: 1})
	}
	s.Prepare = func(ctx context.Context) error {
		err := standby.catchUp(ctx)
		for i := 0; i < len(fills) && err == nil; i++ {
			err = cmp.Or(standby.primary.fill(ctx, fills[i]), standby.catchUp(ctx))
		}
		return err
	}
	return s
}

func (s *coldStandby) Start(ctx context.Context) error {
	if err := s.coldStore.Start(ctx); err != nil {
		return err
	}
	s.syncer = s.o.newProcess("cold syncer", s.o.ZankvCDC,
		"sync", "--quiet", "--source", s.primary.node().GRPC(), "--target", s.node().GRPC())
	return s.syncer.Start()
}

func (s *coldStandby) Stop() {
	if s.syncer != nil {
		stopProcess(s.syncer)
	}
	s.coldStore.Stop()
}

// catchUp returns when the standby has all writes so far.
func (s *coldStandby) catchUp(ctx context.Context) error {
	from := redis.NewClient(&redis.Options{Addr: s.primary.serving().addr})
	to := redis.NewClient(&redis.Options{Addr: s.serving().addr})
	mark := time.Now().String()
	err := from.Set(ctx, "mark", mark, 0).Err()
	for err == nil && to.Get(ctx, "mark").Val() != mark {
		err = errors.Join(s.syncer.Alive(), wait.For(ctx, 10*time.Millisecond))
	}
	return errors.Join(err, from.Close(), to.Close())
}

// follow runs a load twice. The second time, the syncer is paused until its end, so that the clusters don't compete
// for the machine's cores.
func (s *coldStandby) follow(ctx context.Context, load keyload.Mix) (Samples, error) {
	samples := Samples{}
	together := func() error {
		began := time.Now()
		r, err := load.Run(ctx, s.primary.serving().addr)
		err = cmp.Or(err, s.catchUp(ctx))
		samples["written"], samples["applied"] = r.PerSecond, float64(r.Commands)/time.Since(began).Seconds()
		return err
	}
	alone := func() error {
		paused := syscall.Kill(s.syncer.PID(), syscall.SIGSTOP)
		r, err := load.Run(ctx, s.primary.serving().addr)
		began := time.Now()
		err = cmp.Or(paused, err, syscall.Kill(s.syncer.PID(), syscall.SIGCONT), s.catchUp(ctx))
		samples["written.alone"], samples["applied.alone"] = r.PerSecond, float64(r.Commands)/time.Since(began).Seconds()
		return err
	}
	_, err := s.slowly(ctx, func() error {
		_, err := s.primary.slowly(ctx, func() error { return cmp.Or(together(), alone()) })
		return err
	})
	return samples, err
}
