package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// syncerMemory is the --memory of all syncers, in MiB. It is the default.
const syncerMemory = 256

// link replicates one cluster into another, directly or through Kafka.
type link struct {
	source, target *zankvLocal
	// sender reads the source. It is the direct syncer, or the producer.
	sender *processes.Process
	// consumer reads the topic. It is nil for the direct way.
	consumer *processes.Process
	marks    int
}

// startLink starts the syncers between two running clusters. With a nil broker the link is direct.
// The caller must stop the link, also after an error.
func startLink(source, target *zankvLocal, broker *kafkaBroker) (*link, error) {
	l, o := &link{source: source, target: target}, source.o
	syncer := func(role, from, to string) *processes.Process {
		return o.newProcess(target.name+" "+role, o.ZankvCDC,
			"sync", "--quiet", "--source", from, "--target", to, "--memory", fmt.Sprintf("%dMiB", syncerMemory))
	}
	if broker == nil {
		l.sender = syncer("syncer", source.grpc()[0], target.grpc()[0])
		return l, l.sender.Start()
	}
	topic := fmt.Sprintf("kafka://%s/%s", broker.k.Addr(), target.name)
	l.sender, l.consumer = syncer("producer", source.grpc()[0], topic), syncer("consumer", topic, target.grpc()[0])
	return l, errors.Join(l.sender.Start(), l.consumer.Start())
}

func (l *link) stop() {
	stopProcess(l.sender)
	if l.consumer != nil {
		stopProcess(l.consumer)
	}
}

// alive returns an error if a syncer has ended.
func (l *link) alive() error {
	if l.consumer == nil {
		return l.sender.Alive()
	}
	return errors.Join(l.sender.Alive(), l.consumer.Alive())
}

// reader returns a client of the target.
func (l *link) reader() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: l.target.addr(), MaxRetries: -1, ReadTimeout: watchWait})
}

// mark writes a new key into each partition of the source.
func (l *link) mark(ctx context.Context) ([]string, error) {
	l.marks++
	return l.source.direct.mark(ctx, l.marks)
}

// await returns when the target has all these keys.
func (l *link) await(ctx context.Context, keys []string) error {
	c := l.reader()
	defer c.Close()
	for {
		n, err := c.Exists(ctx, keys...).Result()
		if err == nil && n == int64(len(keys)) {
			return nil
		}
		if err := errors.Join(err, l.alive(), wait.For(ctx, 10*time.Millisecond)); err != nil {
			return fmt.Errorf("%s has %d of %d keys: %w\n%s", l.target.name, n, len(keys), err, l.sender.LogTail())
		}
	}
}

// settle returns when the target has all changes, and both clusters are idle.
func (l *link) settle(ctx context.Context) error {
	marks, err := l.mark(ctx)
	if err == nil {
		err = l.await(ctx, marks)
	}
	if err != nil {
		return err
	}
	return rested(ctx, l.source.p.PID(), l.target.p.PID())
}
