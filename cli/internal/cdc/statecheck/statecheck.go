// Package statecheck compares a Kafka topic of state records with the cluster.
//
// Model. It reads a snapshot of each partition and then the whole topic, and sorts a digest of each key's content on
// disk. A key that differs may only be on its way. So it reads those keys again on both sides, until they agree or its
// patience ends.
//
// Invariants:
//
//  1. The verdict is OK only if each key's last record was equal to the key, at some time during the check.
//  2. Memory is bounded by mostSuspects and the largest value.
package statecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cli/internal/backup/sorted"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

// Options say what to compare.
type Options struct {
	// Source is the topic's URI, with the reader's own login.
	Source  string
	Cluster *client.Cluster
	// Changefeed is the id of the topic's writer. If it is "", the topic's name finds it, with Namespace in a template.
	Changefeed, Namespace string
	// Patience is how long a difference may last before it counts.
	Patience time.Duration
}

const (
	// mostSuspects bounds the keys that are read again.
	mostSuspects = 1 << 20
	// roundEvery is the pause between two such readings.
	roundEvery = 200 * time.Millisecond
)

// check is one comparison.
type check struct {
	store    *storeSide
	topic    *kafka.StateReader
	format   format
	report   *Report
	suspects map[string]*pair // by the records' keys
}

// Run compares a topic with the cluster. An error means that it couldn't read one of them to the end.
func Run(ctx context.Context, o Options) (*Report, error) {
	config, err := kafka.ParseURI(o.Source)
	if err != nil {
		return nil, err
	}
	spec, top, err := findWriter(ctx, &o, config.Template)
	if err != nil {
		return nil, err
	}
	c := &check{format: format{spec}, suspects: map[string]*pair{}, report: newReport(o.Source, spec)}
	if c.store, err = newStoreSide(o.Cluster, top, c.format); err != nil {
		return nil, err
	}
	if c.topic, err = kafka.OpenStates(config, spec.Founder(top.Cluster), spec.Namespace); err != nil {
		return nil, err
	}
	defer c.topic.Close()
	if err := c.compareAll(ctx); err != nil {
		return nil, err
	}
	for end := time.Now().Add(o.Patience); len(c.suspects) > 0 && time.Now().Before(end); {
		if err := c.compareSuspects(ctx); err != nil {
			return nil, err
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.suspects)) {
		c.report.add(c.suspects[id])
	}
	return c.report, nil
}

// findWriter returns the changefeed of a topic, and the topology of its namespace.
func findWriter(ctx context.Context, o *Options, template string,
) (*changefeed.Spec, *replaypb.TopologyResponse, error) {
	top, err := o.Cluster.Topology(ctx, "")
	if err != nil {
		return nil, nil, fmt.Errorf("a topic of state records is compared with the cluster in --nodes: %w", err)
	}
	all, err := links.ListFeeds(ctx, o.Cluster, "")
	if err != nil {
		return nil, nil, err
	}
	all = slices.DeleteFunc(all, func(f admin.Status) bool {
		name := func(template, namespace string) string {
			founder := f.Spec.Founder(top.Cluster)
			return strings.NewReplacer("{cluster}", founder, "{namespace}", namespace).Replace(template)
		}
		address, _, _ := strings.Cut(f.Spec.SinkURI, "?") // its options name the nodes' files
		own, err := kafka.ParseURI(address)
		switch {
		case err != nil || f.Spec.Records != changefeed.States:
			return true
		case o.Changefeed != "":
			return f.Spec.ID != o.Changefeed
		}
		return name(own.Template, f.Spec.Namespace) != name(template, o.Namespace)
	})
	if len(all) != 1 {
		return nil, nil, failure.New(failure.NotFound, "give the topic as in the changefeed's URI, also with {table}, "+
			"and name the changefeed with -c. A topic of changes is checked without --nodes",
			"cluster %s has %d changefeeds of state records for topic %s", top.Cluster, len(all), template)
	}
	top, err = o.Cluster.Topology(ctx, all[0].Spec.Namespace)
	return &all[0].Spec, top, err
}

// compareAll reads both sides, and keeps the keys that differ as suspects.
func (c *check) compareAll(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "zankv-verify-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	out := sorted.NewWriter(dir)
	err = c.store.read(ctx, nil, func(key []byte, v value) error {
		return out.Add(c.format.id(key), (&pair{key: key, sides: sides{Stored: v}}).encode())
	})
	if err == nil {
		err = c.readTopic(ctx, func(id []byte, record *pair) error { return out.Add(id, record.encode()) })
	}
	if err != nil {
		return errors.Join(err, out.Remove())
	}
	all, err := out.Finish(func(older, newer []byte) []byte {
		return decodePair(older).follow(decodePair(newer)).encode()
	})
	if err != nil {
		return err
	}
	defer all.Close()
	return all.Range(nil, nil, func(id, data []byte) (bool, error) {
		switch p := decodePair(data); {
		case !p.finding().differs():
			c.report.add(p)
		case len(c.suspects) < mostSuspects:
			c.suspects[string(id)] = p
		default:
			c.report.count(Unconfirmed, p.key)
		}
		return true, ctx.Err()
	})
}

func (c *check) readTopic(ctx context.Context, visit func(id []byte, record *pair) error) error {
	return c.topic.Read(ctx, func(m *message.Message, where string) error {
		c.report.Records++
		return visit(message.ShortKey(m.Key, message.MinMaxBytes), c.format.record(m, where))
	})
}

// compareSuspects reads the suspects in the store, and after a pause their new records.
func (c *check) compareSuspects(ctx context.Context) error {
	var keys [][]byte
	for _, p := range c.suspects {
		keys = append(keys, p.key)
	}
	stored := map[string]value{}
	err := c.store.read(ctx, keys, func(key []byte, v value) error {
		stored[string(c.format.id(key))] = v
		return nil
	})
	if err = cmp.Or(err, wait.For(ctx, roundEvery)); err != nil {
		return err
	}
	for id, p := range c.suspects {
		p.written, p.Stored = p.written || p.Stored != stored[id], stored[id]
		c.maybeClear(id, p)
	}
	return c.readTopic(ctx, func(id []byte, record *pair) error {
		if p := c.suspects[string(id)]; p != nil {
			p.follow(record).followed = true
			c.maybeClear(string(id), p)
		}
		return nil
	})
}

func (c *check) maybeClear(id string, p *pair) {
	if !p.finding().differs() {
		c.report.add(p)
		delete(c.suspects, id)
	}
}
