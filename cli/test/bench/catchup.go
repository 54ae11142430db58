package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/feed"
)

// readSamples reads one partition after the other from the earliest event to the end, repeatedly,
// for Options.Each. The time includes finding the replica and connecting. The client checks order,
// gaps and chain of all events.
func readSamples(ctx context.Context, o *Options, z *zankvLocal, name string) (Samples, error) {
	var events, mutations float64
	start := time.Now()
	for i := 0; time.Since(start) < o.Each; i++ {
		e, m, err := readLog(ctx, z.grpc(), i%localPartitions, start.Add(o.Each))
		if err != nil {
			return nil, fmt.Errorf("read partition %d: %w", i%localPartitions, err)
		}
		if e == 0 {
			return nil, fmt.Errorf("partition %d has no events", i%localPartitions)
		}
		events, mutations = events+e, mutations+m
	}
	seconds := time.Since(start).Seconds()
	return Samples{name + ".events": events / seconds, name + ".mutations": mutations / seconds, name + ".per_event": mutations / events}, nil
}

// readLog reads a partition until the end of its log, or until a time.
func readLog(ctx context.Context, nodes []string, partition int, until time.Time) (events, mutations float64, err error) {
	r, err := feed.Open(ctx, feed.Config{
		Nodes: nodes, Namespace: localNamespace, Partition: uint32(partition), From: feed.Earliest(), GiveUp: watchWait,
	})
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	for {
		item, err := r.Next()
		if errors.Is(err, io.EOF) {
			return events, mutations, nil
		}
		if err != nil {
			return 0, 0, err
		}
		if item.Event == nil {
			continue
		}
		events++
		mutations += float64(len(item.Event.Mutations))
		if int(events)%1024 == 0 && time.Now().After(until) {
			return events, mutations, nil
		}
	}
}

// printSamples runs zankv-cdc tail for one partition after the other, for at least Options.Each. It
// prints JSON that is thrown away. The time includes its start.
func printSamples(ctx context.Context, o *Options, z *zankvLocal) (Samples, error) {
	var all [localPartitions]float64
	for p := range all {
		events, mutations, err := readLog(ctx, z.grpc(), p, time.Now().Add(watchWait))
		if err != nil {
			return nil, fmt.Errorf("count partition %d: %w", p, err)
		}
		if events != mutations {
			return nil, fmt.Errorf("partition %d: %v events with %v mutations: they were to have one each", p, events, mutations)
		}
		all[p] = events
	}
	nowhere, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	defer nowhere.Close()
	printed := 0.0
	start := time.Now()
	for p := 0; time.Since(start) < o.Each; p = (p + 1) % localPartitions {
		tail := o.newProcess("zankv-cdc tail", o.ZankvCDC, "tail", "--nodes", strings.Join(z.grpc(), ","),
			"--namespace", localNamespace, "--partition", strconv.Itoa(p), "--from", "earliest")
		tail.Stdout = nowhere
		if _, _, err := tail.Measure(ctx); err != nil {
			return nil, err
		}
		printed += all[p]
	}
	return Samples{"feed.print.events": printed / time.Since(start).Seconds()}, nil
}
