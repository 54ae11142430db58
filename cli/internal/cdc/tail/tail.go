// Package tail prints the feed of a namespace's partitions. `zankv-cdc tail` uses it.
//
// Model. Each partition has a goroutine that reads, checks (order, gaps, chain), filters, and
// prints into a chunk. One merger writes the events from the chunks, each as a whole. Without
// following, the merger always takes the event with the lowest time, so that the output has one
// order. While it follows, it takes events as they come, so that no partition waits for an idle
// one. So it does after snapshots, because a replica doesn't wait long for a snapshot's reader.
// Within a partition the order is always that of the feed.
//
// The partitions may belong to several databases. A Finder finds them, and while tail follows it
// looks for new databases every second.
//
// Output is buffered while events are ready, and flushed when there are none. So a catch-up is
// fast, and a follower sees each event at once.
//
// Memory is bounded by the number of partitions. Each has the buffers of its reader and two chunks,
// which end after 64 KiB or one event. If a partition's chunks are full, it waits, and so does its
// feed.
package tail

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/cdc/reading"
	"github.com/zankv/zankv/cli/internal/term"
)

// Config says what to print.
type Config struct {
	// Feed says how to read a partition. Partitions has the numbers and where to begin.
	Feed feed.Config
	// Partitions are read in parallel and printed as one output.
	Partitions []Partition
	// More is called while it follows, and returns partitions to add; nil: there are none.
	More func(context.Context) ([]Partition, error)
	// Format returns the format for one partition.
	Format func() Format
	// Count is the number of shown events after which Run ends; 0 means no limit.
	Count uint64
	// Heartbeats prints the positions of idle partitions while it follows.
	Heartbeats bool
	// Meter shows the progress. It may be nil.
	Meter *reading.Meter

	unconfirmed chan error // has the first feed.ErrUnconfirmed
}

// Partition is a partition to print.
type Partition struct {
	// Namespace replaces that of Config.Feed unless it is "".
	Namespace string
	Number    uint32
	From      feed.From
	Until     Until
	// Snapshot prints the state first, and then the events after it. From isn't used.
	Snapshot bool
}

// Run prints to out until every partition has reached the end of its log or its Until, Count events
// were shown, ctx ends, or the reader of out closes it. None of these is an error. A *feed.Error
// means that a partition's feed can't continue; the events before it are printed. If a partition has
// no leader, Run prints all partitions to their ends, and then returns feed.ErrUnconfirmed.
func Run(ctx context.Context, out io.Writer, cfg Config) error {
	if len(cfg.Partitions) == 0 {
		return errors.New("tail: no partitions given")
	}
	w := bufio.NewWriterSize(out, 64<<10)
	cfg.unconfirmed = make(chan error, 1)
	err := copyEvents(ctx, w, &cfg)
	if errors.Is(err, io.EOF) {
		close(cfg.unconfirmed)
		err = <-cfg.unconfirmed
	}
	if flushErr := w.Flush(); err == nil {
		err = flushErr
	}
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) || term.Closed(err) {
		return nil
	}
	return err
}

// copyEvents runs the partitions' goroutines and merges their output.
func copyEvents(ctx context.Context, w *bufio.Writer, cfg *Config) error {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	m := merger{w: w, count: cfg.Count}
	if cfg.Feed.Follow || slices.ContainsFunc(cfg.Partitions, func(p Partition) bool { return p.Snapshot }) {
		s := newStarter(cfg, &group)
		group.Go(func() { s.run(ctx) })
		return m.asTheyCome(ctx, s.out, 1)
	}
	var channels []<-chan *chunk
	var printers []*printer
	for _, p := range cfg.Partitions {
		out := make(chan *chunk)
		pr := newPrinter(ctx, cfg, p, out)
		channels, printers = append(channels, out), append(printers, pr)
		group.Go(pr.run)
	}
	err := m.byTime(ctx, channels)
	if ended := m.count == 0 || m.shown < m.count; ended && err == io.EOF && len(printers) > 1 {
		group.Wait()
		tellEmpty(cfg, printers)
	}
	return err
}

// tellEmpty says which partitions had no event, so that nobody takes their silence for a fault.
func tellEmpty(cfg *Config, printers []*printer) {
	var empty []string
	for _, p := range printers {
		if !p.any {
			empty = append(empty, label(cfg.Feed.Namespace, p.feed.Namespace, p.feed.Partition))
		}
	}
	if len(empty) > 0 && cfg.Feed.Logger != nil {
		cfg.Feed.Logger.Warn("these partitions have no change in that range", "partitions", fmt.Sprint(empty))
	}
}
