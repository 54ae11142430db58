// Command kafka-consumer is an example. It reads a changefeed's topic as a member of a consumer
// group, and prints the changes or the resulting state. README.md describes what it shows.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/segmentio/kafka-go"
)

// patience is how long the group may take to assign partitions, and the brokers to send a message
// that waits. The idle time begins after it.
const patience = 30 * time.Second

type options struct {
	brokers, topic, group, print string
	untilIdle                    time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.brokers, "brokers", "127.0.0.1:9092", "brokers to ask first: host:port,…")
	flag.StringVar(&o.topic, "topic", "", "the topic")
	flag.StringVar(&o.group, "group", "kafka-consumer", "the consumer group; one that is new begins at the topic's beginning")
	flag.DurationVar(&o.untilIdle, "until-idle", 0, "end when no change came for so long; 0: never")
	flag.StringVar(&o.print, "print", "json", "json: each change once, as it comes; fold: the state, at the end")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "kafka-consumer:", err)
		os.Exit(1)
	}
}

// run consumes until ctx ends or the topic is idle.
func run(ctx context.Context, o options, out io.Writer) error {
	if o.topic == "" || o.print != "json" && o.print != "fold" {
		return errors.New("want --topic NAME, and --print json or fold")
	}
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: strings.Split(o.brokers, ","), Topic: o.topic, GroupID: o.group,
		// A growth may add partitions. They have to be noticed, and read from their beginning.
		WatchPartitionChanges: true, PartitionWatchInterval: time.Second,
		StartOffset: kafka.FirstOffset, MaxWait: 100 * time.Millisecond,
		CommitInterval: time.Second}) // a request for each message would limit it to some hundred a second
	c := consumer{partitions: map[int]*partition{}}
	if o.print == "json" {
		c.lines = out
	}
	err := c.consume(ctx, reader, o.untilIdle)
	if e := reader.Close(); err == nil {
		err = e
	}
	if err == nil && o.print == "fold" {
		err = c.printState(out)
	}
	return err
}

// consumer has the state of each partition that was assigned to it.
type consumer struct {
	partitions map[int]*partition
	lines      io.Writer // nil: lines aren't printed
}

// group is what consume needs of a kafka.Reader.
type group interface {
	FetchMessage(context.Context) (kafka.Message, error)
	CommitMessages(context.Context, ...kafka.Message) error
}

// errSilent is returned for a topic without any message. A changefeed's topic has at least
// heartbeats.
var errSilent = errors.New("no message came: check the topic's name, and that the group hasn't read it to the end")

// consume applies messages and commits each one afterwards. After a crash or a rebalance, messages
// may come again. They are dropped by their offset or position.
//
// A consumer that keeps its state in a database should write the position and the offset in the
// same transaction as the change, and begin there. Then no failure loses or duplicates a change.
func (c *consumer) consume(ctx context.Context, g group, untilIdle time.Duration) error {
	end, idle := time.Now().Add(patience+untilIdle), false
	for {
		m, err := next(ctx, g, untilIdle > 0, end)
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			if ctx.Err() == nil && len(c.partitions) == 0 {
				return errSilent
			}
			return nil
		}
		if err != nil {
			return err
		}
		changed, err := c.take(&m)
		if err != nil {
			return fmt.Errorf("partition %d, offset %d: %w", m.Partition, m.Offset, err)
		}
		if err := g.CommitMessages(ctx, m); err != nil && ctx.Err() == nil {
			return err
		}
		// The topic isn't idle while a commit takes long, nor while messages wait to be fetched.
		switch now := time.Now(); {
		case c.behind():
			end, idle = now.Add(patience+untilIdle), false
		case changed || !idle:
			end, idle = now.Add(untilIdle), true
		}
	}
}

// next waits for a message. If ends is true, it waits only until end.
func next(ctx context.Context, g group, ends bool, end time.Time) (kafka.Message, error) {
	if ends {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end)
		defer cancel()
	}
	return g.FetchMessage(ctx)
}

// behind reports whether a partition has messages that weren't fetched yet.
func (c *consumer) behind() bool {
	for _, p := range c.partitions {
		if p.behind {
			return true
		}
	}
	return false
}

// take applies a message and reports whether it changed anything. A heartbeat, for example,
// doesn't.
func (c *consumer) take(m *kafka.Message) (changed bool, err error) {
	p := c.partitions[m.Partition]
	if p == nil {
		p = &partition{streams: map[source]*stream{}}
		c.partitions[m.Partition] = p
	}
	line, err := p.take(m)
	if err != nil || line == nil || c.lines == nil {
		return line != nil, err
	}
	_, err = fmt.Fprintf(c.lines, "%s\n", line)
	return true, err
}
