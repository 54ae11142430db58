package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/kafka/kafkabench"
)

// delay measures the time from the reply to a write until a consumer of the topic has its record,
// at half of the rate that the same clients reach without a pause.
func (f *changefeeds) delay(ctx context.Context) (s Samples, err error) {
	perSecond, err := f.z.direct.requests(ctx, load{"SET", pacedClients, 1}, time.Second)
	if err != nil {
		return nil, err
	}
	err = f.z.direct.whileLeadersStay(func() error {
		d, err := f.begin(ctx, "--from", "latest")
		if err != nil {
			return err
		}
		targets, err := f.z.direct.targets(ctx)
		if err != nil {
			return errors.Join(err, d.end(ctx))
		}
		p := &paced{targets: targets, perSecond: float64(perSecond) / 2}
		took, err := p.run(ctx, f.o.Each, func(ctx context.Context, begin func()) error {
			return d.read(ctx, p.consumer(begin))
		})
		if err == nil {
			s = Samples{"changefeed.delay.p50ms": ms(took[len(took)/2]), "changefeed.delay.p99ms": ms(took[len(took)*99/100])}
		}
		return errors.Join(err, d.end(ctx))
	})
	return s, err
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

const pacedClients = 50

// paced writes keys at a steady rate. redis-benchmark can't do that.
type paced struct {
	targets   []target
	perSecond float64
	began     time.Time
	// When each key was acknowledged, and when it was seen. Each element has one writer.
	acked, seen []time.Duration
}

// watchKeys waits for the keys of a paced load, and notes in seen when they came. It may leave out
// keys. It calls begin when it is ready for the first one.
type watchKeys func(ctx context.Context, begin func()) error

// run writes keys for a time. It returns the delays of those that were seen, in ascending order.
func (p *paced) run(ctx context.Context, during time.Duration, watch watchKeys) ([]time.Duration, error) {
	n := max(1, int(p.perSecond*during.Seconds()))
	p.acked, p.seen = make([]time.Duration, n), make([]time.Duration, n)
	group, ctx := errgroup.WithContext(ctx)
	begin := func() {
		p.began = time.Now()
		for client := range pacedClients {
			group.Go(func() error { return p.write(ctx, client) })
		}
	}
	group.Go(func() error { return watch(ctx, begin) })
	if err := group.Wait(); err != nil {
		return nil, err
	}
	var took []time.Duration
	for i, seen := range p.seen {
		if seen > 0 {
			took = append(took, max(seen-p.acked[i], 0)) // the change may overtake the reply
		}
	}
	slices.Sort(took)
	return took, nil
}

// consumer returns a function that takes records, until each key has one. It calls begin when it has
// the first record of each partition, so that no delay includes the consumer's own start.
func (p *paced) consumer(begin func()) func(*kafkabench.Record) bool {
	left, open := len(p.seen), map[int32]bool{}
	return func(r *kafkabench.Record) bool {
		if len(open) < localPartitions {
			if open[r.Partition] = true; len(open) == localPartitions {
				begin()
			}
			return true
		}
		const digits = 12 // see target.name
		i, err := strconv.Atoi(string(r.Key[max(0, len(r.Key)-digits):]))
		if err == nil && i < len(p.seen) && p.seen[i] == 0 {
			p.seen[i] = time.Since(p.began)
			left--
		}
		return left > 0
	}
}

// due returns the time at which to write a key.
func (p *paced) due(i int) time.Time {
	return p.began.Add(time.Duration(float64(i) / p.perSecond * float64(time.Second)))
}

// targetOf returns the target of a key.
func (p *paced) targetOf(i int) target { return p.targets[i%pacedClients%len(p.targets)] }

// write is one of the clients. It writes every key whose turn it is, and waits for the reply.
func (p *paced) write(ctx context.Context, client int) error {
	t := p.targetOf(client)
	var dialer net.Dialer
	c, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(t.port)))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	in := bufio.NewReader(c)
	for i := client; i < len(p.acked); i += pacedClients {
		if err := wait.For(ctx, time.Until(p.due(i))); err != nil {
			return err
		}
		key := t.name(i)
		if _, err := fmt.Fprintf(c, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(key), key, len(value), value); err != nil {
			return err
		}
		reply, err := in.ReadString('\n')
		if err == nil && reply != "+OK\r\n" {
			err = fmt.Errorf("SET: %q", reply)
		}
		if err != nil {
			return err
		}
		p.acked[i] = time.Since(p.began)
	}
	return nil
}
