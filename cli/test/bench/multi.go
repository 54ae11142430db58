package bench

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	multiClients  = 50
	multiCommands = 10
)

// multiSection measures transactions whose keys lie in one partition.
func multiSection(o *Options, server *redisServer, zankv *zankvLocal) Section {
	s := Section{
		Name: "multi", About: "transactions: 1 node, 1 replica", Needs: []string{"redis"}, Systems: []System{zankv},
		Rows: []Row{{What: "MULTI of 10 SETs, 50 clients, /s", Of: "zankv1.multi.rps", Over: "redis.multi.rps", AtLeast: 0.6}},
	}
	for name, port := range map[string]func() int{"redis": server.port, "zankv1": zankv.port} {
		s.Measurements = append(s.Measurements, Measurement{Name: name + ".multi", Turn: turnMulti, Run: func(ctx context.Context) (Samples, error) {
			rps, err := runMulti(ctx, port(), o.Each)
			return Samples{name + ".multi.rps": rps}, err
		}})
	}
	return s
}

// runMulti returns the transactions per second. redis-benchmark can't send any, so this does, as raw
// text to cost the machine little.
func runMulti(ctx context.Context, port int, lasting time.Duration) (rps float64, err error) {
	var n atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	begin := time.Now()
	for i := range multiClients {
		group.Go(func() error {
			var d net.Dialer
			c, err := d.DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }()
			defer context.AfterFunc(ctx, func() { _ = c.Close() })()
			in, random := bufio.NewReader(c), rand.New(rand.NewPCG(1, uint64(i)))
			for time.Since(begin) < lasting {
				if _, err := c.Write(transaction(random)); err != nil {
					return err
				}
				if err := readTransaction(in); err != nil {
					return err
				}
				n.Add(1)
			}
			return nil
		})
	}
	err = group.Wait()
	return float64(n.Load()) / time.Since(begin).Seconds(), err
}

// transaction returns a MULTI that writes ten of 100,000 keys of one slot.
func transaction(random *rand.Rand) []byte {
	text := []byte("MULTI\r\n")
	for range multiCommands {
		text = fmt.Appendf(text, "*3\r\n$3\r\nSET\r\n$18\r\n{multi}:%010d\r\n$%d\r\n%s\r\n", random.IntN(100_000), len(value), value)
	}
	return append(text, "EXEC\r\n"...)
}

// readTransaction reads a transaction's replies, and returns an error if it failed.
func readTransaction(in *bufio.Reader) error {
	want := "+OK\r\n" + strings.Repeat("+QUEUED\r\n", multiCommands) + "*" + strconv.Itoa(multiCommands) + "\r\n" + strings.Repeat("+OK\r\n", multiCommands)
	for line := range strings.Lines(want) {
		got, err := in.ReadString('\n')
		if err != nil {
			return err
		}
		if got != line {
			return fmt.Errorf("MULTI: got %q, want %q", got, line)
		}
	}
	return nil
}
