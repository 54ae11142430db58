package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/kafka/kafkabench"
	"github.com/zankv/zankv/cli/test/processes"
)

// changefeedSection measures changefeeds into Kafka: how fast they deliver what is in the log, how
// soon a consumer has a change, and what they cost writers.
func changefeedSection(o *Options, z *zankvLocal, broker *kafkaBroker) Section {
	f := &changefeeds{o: o, z: z, broker: broker}
	return Section{
		Name: "changefeed", About: "changefeeds into Kafka: 3 nodes, 3 replicas, 1 broker", Systems: []System{z, broker},
		Measurements: []Measurement{
			{Name: "changefeed.cost", Turn: turnDelivery, Run: f.cost},
			{Name: "changefeed.copy", Turn: turnDelivery, Run: f.copy},
			{Name: "changefeed.delay", Turn: turnDelivery, Run: f.delay},
		},
		Rows: []Row{
			{What: "a changefeed / franz-go's producer with the same records, /s", Of: "changefeed.copy.rps", Over: "changefeed.copy.bare.rps", AtLeast: 0.7},
			{What: "processor time of all nodes / of that producer, µs a record", Of: "changefeed.copy.us", Over: "changefeed.copy.bare.us"},
			{What: "from the reply to a SET until a consumer has it, half load, median ms", Of: "changefeed.delay.p50ms"},
			{What: "the same, 99th percentile, ms", Of: "changefeed.delay.p99ms", AtMost: 20},
			{What: "SET, 50 clients, with a changefeed / without, /s", Of: "changefeed.cost.changes.rps", Over: "changefeed.cost.none.rps", AtLeast: 0.95},
			{What: "processor time of the nodes for a SET, with / without, µs", Of: "changefeed.cost.changes.us", Over: "changefeed.cost.none.us"},
			{What: "SET, 50 clients, with records of state / of changes, /s", Of: "changefeed.cost.state.rps", Over: "changefeed.cost.changes.rps", AtLeast: 0.9},
		},
	}
}

// changefeeds runs changefeeds from a cluster into a broker.
type changefeeds struct {
	o      *Options
	z      *zankvLocal
	broker *kafkaBroker
	made   int
	marks  int
}

// delivery is a changefeed into a new topic of the same name.
type delivery struct {
	*changefeeds
	id string
}

// begin creates a changefeed, and returns when every partition has opened its part of the topic,
// with a record that says so.
func (f *changefeeds) begin(ctx context.Context, options ...string) (*delivery, error) {
	f.made++
	d := &delivery{f, fmt.Sprintf("%s-%d", f.z.name, f.made)}
	uri := fmt.Sprintf("kafka://%s/%s", f.broker.k.Addr(), d.id)
	if err := d.command(ctx, "create", append(options, "--namespace", localNamespace, "--sink-uri", uri, "--heartbeat", "0")...); err != nil {
		return nil, err
	}
	open := map[int32]bool{}
	err := d.read(ctx, func(r *kafkabench.Record) bool {
		open[r.Partition] = true
		return len(open) < localPartitions
	})
	return d, err
}

// command runs zankv-cdc changefeed.
func (d *delivery) command(ctx context.Context, name string, options ...string) error {
	_, err := processes.Output(ctx, d.o.ZankvCDC, append([]string{"changefeed", name, "-c", d.id, "--nodes", strings.Join(d.z.grpc(), ",")}, options...)...)
	return err
}

func (d *delivery) end(ctx context.Context) error { return d.command(ctx, "remove", "--no-confirm") }

// readLimit bounds the time until a topic has the records that are waited for.
const readLimit = 3 * time.Minute

// read is kafkabench.Read for the changefeed's topic.
func (d *delivery) read(ctx context.Context, each func(*kafkabench.Record) bool) error {
	ctx, cancel := context.WithTimeout(ctx, readLimit+d.o.Each)
	defer cancel()
	return kafkabench.Read(ctx, d.broker.k.Addr(), d.id, each)
}

// size returns the number of records in the topic.
func (d *delivery) size(ctx context.Context) (n int, err error) {
	ends, err := kafkabench.Ends(ctx, d.broker.k.Addr(), d.id, localPartitions)
	for _, end := range ends {
		n += int(end)
	}
	return n, err
}

// sizeEvery is how often rate looks at the topic near its beginning and end. In between it looks
// seldom, because each look costs the broker as much as hundreds of records.
const sizeEvery = 10 * time.Millisecond

// rate waits until the topic has n more records than one for each partition, and returns how many
// came each second since began, or since the first of them.
func (d *delivery) rate(ctx context.Context, began time.Time, n int) (float64, error) {
	for {
		now, err := d.size(ctx)
		now -= localPartitions
		pause := sizeEvery
		switch {
		case err != nil:
			return 0, err
		case now <= 0:
			began = time.Now()
		case now >= n:
			return float64(now) / time.Since(began).Seconds(), nil
		default: // half of the time that the rest will take, and no longer than it has run
			pause = max(pause, time.Duration(float64(time.Since(began))*min(1, float64(n-now)/float64(now)/2)))
		}
		if err := wait.For(ctx, pause); err != nil {
			return 0, fmt.Errorf("topic %s has %d records of %d: %w", d.id, now, n, err)
		}
	}
}

// copiedPerSecond is the number of changes to copy for each second of Options.Each.
const copiedPerSecond = 100_000

// copy measures a changefeed that has to catch up, and then a bare producer with the same records.
func (f *changefeeds) copy(ctx context.Context) (Samples, error) {
	d, err := f.begin(ctx, "--from", "latest")
	if err != nil {
		return nil, err
	}
	if err := d.command(ctx, "pause"); err != nil {
		return nil, err
	}
	n := int(copiedPerSecond * f.o.Each.Seconds())
	if _, _, err := f.z.direct.run(ctx, maxRate, n); err != nil {
		return nil, err
	}
	if err := rested(ctx, f.z.p.PID()); err != nil {
		return nil, err
	}
	s := Samples{}
	s["changefeed.copy.us"], err = microseconds(n, func() error {
		if err := d.command(ctx, "resume"); err != nil {
			return err
		}
		s["changefeed.copy.rps"], err = d.rate(ctx, time.Now(), n)
		return err
	}, f.z.p.PID())
	if err := errors.Join(err, d.end(ctx)); err != nil {
		return nil, err
	}
	return s, d.copyBare(ctx, n, s)
}

// copyBare reads the topic and writes the same records into another one.
func (d *delivery) copyBare(ctx context.Context, n int, s Samples) error {
	var records []*kafkabench.Record
	err := d.read(ctx, func(r *kafkabench.Record) bool {
		if r.Value != nil {
			records = append(records, r)
		}
		return len(records) < n
	})
	if err != nil {
		return err
	}
	s["changefeed.copy.bare.us"], err = microseconds(n, func() error {
		r, err := kafkabench.Bare(ctx, d.broker.k.Addr(), d.id+"-bare", localPartitions, kafka.DefaultCompression, records)
		s["changefeed.copy.bare.rps"] = r.PerSecond()
		return err
	}, os.Getpid())
	return err
}

// cost measures writers without a changefeed, with one, and with one that sends records of state.
// It takes short slices in turns, as feedCost does.
func (f *changefeeds) cost(ctx context.Context) (Samples, error) {
	all, used := map[string]writing{}, map[string]float64{}
	for range costPairs {
		for _, how := range []string{"none", "changes", "state", "state", "changes", "none"} {
			w, us, err := f.slice(ctx, how)
			if err != nil {
				return nil, err
			}
			all[how], used[how] = all[how].plus(w), used[how]+us*w.requests
		}
	}
	s := Samples{}
	for how, w := range all {
		s["changefeed.cost."+how+".rps"] = w.requests / w.seconds
		s["changefeed.cost."+how+".us"] = used[how] / w.requests
	}
	return s, nil
}

// slice runs one load, and also returns the nodes' processor time for each request. A changefeed is ready
// before it begins, and must deliver its last change.
func (f *changefeeds) slice(ctx context.Context, how string) (w writing, us float64, err error) {
	l := load{"SET", 50, 1}
	n, err := f.z.direct.requests(ctx, l, f.o.Each/2)
	if err != nil {
		return w, 0, err
	}
	var d *delivery
	if how != "none" {
		if d, err = f.begin(ctx, "--from", "latest", "--records", how); err != nil {
			return w, 0, err
		}
	}
	var rps float64
	us, err = microseconds(n, func() (err error) {
		rps, _, err = f.z.direct.run(ctx, l, n)
		return err
	}, f.z.p.PID())
	if err != nil {
		return w, 0, err
	}
	if d != nil {
		err = errors.Join(d.complete(ctx), d.end(ctx))
	}
	return writing{requests: float64(n), seconds: float64(n) / rps}, us, err
}

// complete writes a mark into each partition, and waits until the topic has all of them.
func (d *delivery) complete(ctx context.Context) error {
	d.marks++
	marks, err := d.z.direct.mark(ctx, d.marks)
	if err != nil {
		return err
	}
	missing := map[string]bool{}
	for _, m := range marks {
		missing[m] = true
	}
	return d.read(ctx, func(r *kafkabench.Record) bool {
		delete(missing, string(r.Key))
		return len(missing) > 0
	})
}
