package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/test/processes"
)

const (
	publishClients = "50"
	publishTrial   = 1000 // messages that find the rate
	subscribers    = 100
)

// publishSection measures how fast messages reach many subscribers.
func publishSection(o *Options, server *redisServer, zankv *zankvLocal) Section {
	s := Section{
		Name: "publish", About: "published messages: 1 node", Needs: []string{"redis"}, Systems: []System{zankv},
		Rows: []Row{{What: "PUBLISH to 100 subscribers, 50 clients, /s", Of: "zankv1.publish.rps", Over: "redis.publish.rps", AtLeast: 0.5}},
	}
	for name, port := range map[string]func() int{"redis": server.port, "zankv1": zankv.port} {
		s.Measurements = append(s.Measurements, Measurement{Name: name + ".publish", Turn: turnPublish, Run: func(ctx context.Context) (Samples, error) {
			rps, err := runPublish(ctx, o, port(), publishTrial)
			if err == nil {
				rps, err = runPublish(ctx, o, port(), max(publishTrial, int(rps*o.Each.Seconds())))
			}
			return Samples{name + ".publish.rps": rps}, err
		}})
	}
	return s
}

// runPublish publishes n messages, and returns how many a second reach all subscribers.
func runPublish(ctx context.Context, o *Options, port, n int) (rps float64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	channel := "bench:" + strconv.FormatInt(time.Now().UnixNano(), 36)
	group, ctx := errgroup.WithContext(ctx)
	for range subscribers {
		in, err := subscribeTo(ctx, port, channel)
		if err != nil {
			return 0, errors.Join(err, ctx.Err())
		}
		each := len(fmt.Sprintf("*3\r\n$7\r\nmessage\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(channel), channel, len(value), value))
		group.Go(func() error {
			_, err := io.CopyN(io.Discard, in, int64(n*each))
			return err
		})
	}
	begin := time.Now()
	group.Go(func() error {
		_, err := processes.Output(ctx, o.RedisBenchmark, "-h", "127.0.0.1", "-p", strconv.Itoa(port), "-q", "-c", publishClients, "-n", strconv.Itoa(n), "PUBLISH", channel, value)
		return err
	})
	if err := group.Wait(); err != nil {
		return 0, fmt.Errorf("publish: %w", err)
	}
	return float64(n) / time.Since(begin).Seconds(), nil
}

// subscribeTo returns what follows the answer to SUBSCRIBE. The connection ends with ctx.
func subscribeTo(ctx context.Context, port int, channel string) (io.Reader, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
	if _, err := fmt.Fprintf(c, "SUBSCRIBE %s\r\n", channel); err != nil {
		return nil, err
	}
	in := bufio.NewReaderSize(c, 64<<10)
	for range 6 { // the lines of the answer
		if _, err := in.ReadString('\n'); err != nil {
			return nil, err
		}
	}
	return in, nil
}
