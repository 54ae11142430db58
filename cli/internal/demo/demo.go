// Package demo shows two data centres on one machine: replication, a failover, the way back with a
// conflict and its repair, and a backup.
//
// It has no short cuts. Clusters, syncers and tools are the installed programs, and each command is printed
// before it runs. Each step checks its outcome, so a demo that ends well has proved what it says.
//
// All files are in a temporary directory, which Run removes after it has stopped its processes.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// Options configures a demo.
type Options struct {
	// Self is the path of the program zankv. The tools are beside it, or in PATH.
	Self string
	// Kafka is a broker's HOST:PORT, through which the links go; "" for direct links.
	Kafka string
	Out   io.Writer
}

// stepWithin bounds each step. It only ends a hang.
const stepWithin = 3 * time.Minute

// Run plays the story, and then keeps the clusters running until ctx ends. It returns nil then.
func Run(ctx context.Context, o Options) (err error) {
	programs, err := findPrograms(o.Self)
	if err != nil {
		return err
	}
	a, b, err := freeSites()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "zankv-demo-")
	if err != nil {
		return err
	}
	s := &story{shell: newShell(o.Out, dir, programs), a: a, b: b, kafka: o.Kafka, topic: topicPrefix(time.Now())}
	defer func() { err = errors.Join(err, s.end(), os.RemoveAll(dir)) }()
	if err := s.play(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	return s.linger(ctx)
}

func (s *story) play(ctx context.Context) error {
	s.say("Two data centres on this machine. Each $ line is a real command, run in %s.", s.dir)
	began := time.Now()
	for i, step := range s.steps() {
		s.heading(fmt.Sprintf("%d. %s", i+1, step.title))
		within, cancel := context.WithTimeout(ctx, stepWithin)
		err := s.unlessOneDies(within, step.run)
		if cancel(); err != nil {
			return fmt.Errorf("demo: step %d: %w", i+1, err)
		}
	}
	s.heading(fmt.Sprintf("Done in %.0f seconds", time.Since(began).Seconds()))
	return nil
}

func (s *story) linger(ctx context.Context) error {
	s.say("The clusters, their syncers and the application keep running.")
	for _, at := range []*site{s.a, s.b} {
		s.say("  %s: web console %s   redis-cli -p %d", at.id, at.console(), at.port(namespacePort))
	}
	if s.kafka != "" {
		s.say("The topics %s-* stay on the broker.", s.topic)
	}
	s.say("Ctrl-C stops everything, and removes the data.")
	return s.unlessOneDies(ctx, func(ctx context.Context) error {
		<-ctx.Done()
		return nil
	})
}

func (s *story) end() error {
	if s.app != nil {
		s.app.stop()
	}
	return s.stopAll()
}

// topicPrefix is new in each run, because a topic of an earlier one holds the log of another cluster.
func topicPrefix(now time.Time) string { return fmt.Sprintf("zankv-demo-%d", now.UnixMilli()) }
