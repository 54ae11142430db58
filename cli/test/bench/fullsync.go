package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/test/processes"
)

// fullSyncSection measures the first sync of Options.Keys small keys, and the syncers' memory.
func fullSyncSection(o *Options, broker *kafkaBroker) Section {
	f := &fullSyncs{o: o, source: newZankvLocal(o, "fullsync", 1, 1)}
	f.source.tailed = true
	way := func(name string, broker *kafkaBroker) Measurement {
		run := func(ctx context.Context) (Samples, error) { return f.measure(ctx, name, broker) }
		return Measurement{Name: name, Turn: turnFullSync, Run: run}
	}
	return Section{
		Name: "fullsync", About: "the first sync between two clusters of one node, directly and through Kafka",
		Systems: []System{f.source, broker}, Prepare: f.fill,
		Measurements: []Measurement{way("fullsync.direct", nil), way("fullsync.kafka", broker)},
		Rows: []Row{
			{What: "through Kafka / directly, keys/s", Of: "fullsync.kafka.rps", Over: "fullsync.direct.rps"},
			{What: "peak memory of the direct syncer, MiB", Of: "fullsync.direct.sender.mib", AtMost: syncerMemory},
			{What: "peak memory of the producer, MiB", Of: "fullsync.kafka.sender.mib", AtMost: syncerMemory},
			{What: "peak memory of the consumer, MiB", Of: "fullsync.kafka.consumer.mib", AtMost: syncerMemory},
		},
	}
}

// fullSyncs copies one source into new targets.
type fullSyncs struct {
	o      *Options
	source *zankvLocal
	made   int
}

const (
	// keysPerMSET and smallValue make ten million keys quick to write.
	keysPerMSET = 2000
	smallValue  = 16
)

func (f *fullSyncs) fill(ctx context.Context) error {
	targets, err := f.source.direct.targets(ctx)
	if err != nil {
		return err
	}
	c := redis.NewClient(&redis.Options{Addr: f.source.addr(), MaxRetries: -1, ReadTimeout: watchWait})
	defer c.Close()
	keys := f.source.direct.keys(len(targets))
	group, ctx := errgroup.WithContext(ctx)
	for _, t := range targets {
		group.Go(func() (err error) {
			for first := 0; first < keys && err == nil; first += keysPerMSET {
				var pairs []string
				for i := first; i < min(keys, first+keysPerMSET); i++ {
					pairs = append(pairs, t.name(i), value[i%(len(value)-smallValue):][:smallValue])
				}
				err = c.MSet(ctx, pairs).Err()
			}
			return err
		})
	}
	return group.Wait()
}

// measure starts a new target and a link to it. It measures until the target has all keys.
func (f *fullSyncs) measure(ctx context.Context, name string, broker *kafkaBroker) (_ Samples, err error) {
	f.made++
	target := newZankvLocal(f.o, fmt.Sprintf("fullsync%d", f.made), 1, 1)
	defer func() { err = errors.Join(err, os.RemoveAll(filepath.Join(f.o.Dir, target.name))) }()
	defer target.Stop()
	if err := errors.Join(target.Start(ctx), rested(ctx, f.source.p.PID())); err != nil {
		return nil, err
	}
	began := time.Now()
	l, err := startLink(f.source, target, broker)
	defer l.stop()
	if err != nil {
		return nil, err
	}
	keys, err := l.awaitAll(ctx)
	if err != nil {
		return nil, err
	}
	s := Samples{name + ".rps": float64(keys) / time.Since(began).Seconds()}
	for role, p := range map[string]*processes.Process{"sender": l.sender, "consumer": l.consumer} {
		if p == nil {
			continue
		}
		m, err := p.Memory()
		if err != nil {
			return nil, err
		}
		s[name+"."+role+".mib"] = inMiB(m.Peak)
	}
	return s, nil
}
