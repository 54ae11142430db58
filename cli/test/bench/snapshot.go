package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/feed"
)

// snapshotMemory is the most that a node may take for a snapshot, in MiB, whatever the number of
// keys.
const snapshotMemory = 200

// snapshotSection measures snapshots of a whole namespace, with which consumers begin.
func snapshotSection(o *Options, broker *kafkaBroker) Section {
	f := &changefeeds{o: o, broker: broker} // of all rounds, so that each has a topic of its own
	return Section{
		Name: "snapshot", About: "snapshots of the state: 1 node, 1 replica", Systems: []System{broker},
		Measurements: []Measurement{{Name: "snapshot", Turn: turnSnapshot, Run: func(ctx context.Context) (Samples, error) { return snapshots(ctx, f) }}},
		Rows: []Row{
			{What: "snapshot by the feed's client / scan of the same engines, keys/s", Of: "snapshot.read.rps", Over: "snapshot.scan.rps", AtLeast: 0.5},
			{What: "a changefeed that begins with a snapshot, into Kafka, keys/s", Of: "snapshot.kafka.rps"},
			{What: "memory that the node takes more for both, MiB", Of: "snapshot.mib", AtMost: snapshotMemory},
		},
	}
}

// snapshots fills a cluster, reads its state in both ways, and then scans its engines.
func snapshots(ctx context.Context, f *changefeeds) (_ Samples, err error) {
	z := newZankvLocal(f.o, "snapshot", 1, 1)
	f.z = z
	dir := filepath.Join(f.o.Dir, z.name)
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := z.Start(ctx); err != nil {
		return nil, err
	}
	defer z.Stop()
	if err := z.direct.fill(ctx); err != nil {
		return nil, err
	}
	if err := rested(ctx, z.p.PID()); err != nil {
		return nil, err
	}
	s, keys := Samples{}, z.direct.keys(localPartitions)*localPartitions
	before, err := z.p.Memory()
	if err != nil {
		return nil, err
	}
	most, err := z.p.MemoryDuring(func() error {
		if s["snapshot.read.rps"], err = readState(ctx, z, keys); err != nil {
			return err
		}
		began := time.Now()
		d, err := f.begin(ctx, "--from", "snapshot")
		if err != nil {
			return err
		}
		s["snapshot.kafka.rps"], err = d.rate(ctx, began, keys)
		return errors.Join(err, d.end(ctx))
	})
	if err != nil {
		return nil, err
	}
	s["snapshot.mib"] = inMiB(max(0, most.Resident-before.Resident))
	z.Stop()
	began := time.Now()
	err = scan(filepath.Join(dir, "node0"))
	s["snapshot.scan.rps"] = float64(keys) / time.Since(began).Seconds()
	return s, err
}

// readState reads all partitions at once, as a changefeed does, and returns the keys per second.
func readState(ctx context.Context, z *zankvLocal, keys int) (float64, error) {
	began := time.Now()
	group, ctx := errgroup.WithContext(ctx)
	rows := make([]int, localPartitions)
	for p := range rows {
		group.Go(func() error {
			r, err := feed.OpenSnapshot(ctx, feed.SnapshotConfig{Nodes: z.grpc(), Namespace: localNamespace, Partition: uint32(p), GiveUp: watchWait})
			if err != nil {
				return err
			}
			for err == nil {
				ev, _, next := r.Next()
				if err = next; err == nil {
					rows[p] += len(ev.Mutations)
				}
			}
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return errors.Join(err, r.Close())
		})
	}
	err := group.Wait()
	n := 0
	for _, m := range rows {
		n += m
	}
	if err == nil && n != keys {
		err = fmt.Errorf("the snapshot has %d keys, want %d", n, keys)
	}
	return float64(n) / time.Since(began).Seconds(), err
}
