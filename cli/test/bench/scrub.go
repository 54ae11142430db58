package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// scrubSection measures what comparing replicas costs writers. It has the cluster and the writers
// of the section optimize.
func scrubSection(o *Options) Section {
	s := &optimizing{o: o}
	return Section{
		Name: "scrub", About: "3 nodes as processes of their own, 3 replicas, 8 writers; ctl partition compare",
		Systems: []System{s}, Prepare: s.fill,
		Measurements: []Measurement{{Name: "scrub", Turn: turnOptimize, Run: s.measureScrub}},
		Rows: []Row{
			{What: "SET/s meanwhile / otherwise", Of: "scrub.during.rps", Over: "scrub.calm.rps", AtLeast: 0.8},
			{What: "compared while clients write, MiB/s", Of: "scrub.busy.mibps"},
			{What: "compared without clients, MiB/s", Of: "scrub.idle.mibps"},
		},
	}
}

// compareAll compares one partition after the other, and returns the MiB of rows per second.
func (s *optimizing) compareAll(ctx context.Context) (float64, error) {
	began, bytes := time.Now(), int64(0)
	for i := range localPartitions {
		var status nodeapi.ScrubStatus
		if err := s.c.Control(ctx, &status, "partition", "compare", fmt.Sprint(localNamespace, "-", i)); err != nil {
			return 0, err
		}
		if status.State != nodeapi.ScrubEqual || status.Rebuilt != nil {
			return 0, fmt.Errorf("replicas weren't equal: %+v", status)
		}
		bytes += status.Bytes
	}
	return inMiB(bytes) / time.Since(began).Seconds(), nil
}

func (s *optimizing) measureScrub(ctx context.Context) (Samples, error) {
	calls, stop := s.write(ctx, optimizePipeline)
	var err error
	var busy float64
	// rate returns the writes per second during a step, unless an earlier step has failed.
	rate := func(step func() error) float64 {
		first, began := calls.Load(), time.Now()
		if err == nil {
			err = step()
		}
		return float64(optimizePipeline*(calls.Load()-first)) / time.Since(began).Seconds()
	}
	calm := func() error { return wait.For(ctx, 3*s.o.Each) }
	rate(calm) // fills the caches and the memtables
	before := rate(calm)
	during := rate(func() (err error) {
		busy, err = s.compareAll(ctx)
		return err
	})
	after := rate(calm)
	if err := errors.Join(err, stop()); err != nil {
		return nil, err
	}
	idle, err := s.compareAll(ctx)
	return Samples{
		"scrub.during.rps": during, "scrub.calm.rps": (before + after) / 2,
		"scrub.busy.mibps": busy, "scrub.idle.mibps": idle,
	}, err
}
