// Package keyload sends commands with values like JSON to a server that speaks the Redis protocol.
//
// redis-benchmark sends one value again and again, which a store that compresses reduces to nothing. It
// also ignores whether a GET finds its key. Here each value differs, and each reply is checked.
//
// Each client is a goroutine with a connection. It sends a pipeline, and then reads all its replies.
package keyload

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Data describes the keys of a server. They have the names that redis-benchmark makes of key:__rand_int__.
type Data struct {
	Keys       int
	ValueBytes int
}

// Load is a command that clients repeat with random keys of the data.
type Load struct {
	Data
	// Write chooses SET instead of GET.
	Write bool
	// Absent makes GET ask for keys that don't exist, and that lie between those of the data.
	Absent            bool
	Clients, Pipeline int
	Duration          time.Duration
}

// Result is what the clients of a load have seen.
type Result struct {
	Commands  int
	PerSecond float64
	// P99 is the 99th percentile of the time from sending a pipeline until its last reply.
	P99, Longest time.Duration
}

// stride scatters keys. It is a prime, so its multiples reach each one.
const stride = 2_147_483_647

// Fill writes each key once, in scattered order. It uses MSET, because Kvrocks may sync after each command.
func (d Data) Fill(ctx context.Context, addr string) error {
	const clients, commandBytes = 8, 128 << 10
	keys := max(1, commandBytes/d.ValueBytes)
	var taken atomic.Int64
	return Mix{Clients: clients}.connected(ctx, addr, func(_ int, c *client) error {
		for {
			first := int(taken.Add(int64(keys))) - keys
			end := min(first+keys, d.Keys)
			if first >= end {
				return nil
			}
			c.begin(fmt.Sprintf("*%d\r\n$4\r\nMSET\r\n", 1+2*(end-first)))
			for i := first; i < end; i++ {
				c.addKey(i * stride % d.Keys)
				c.addBulk(value(d.ValueBytes))
			}
			if err := c.expect("+OK\r\n", 0); err != nil {
				return err
			}
		}
	})
}

// Run sends the load. Any reply but OK, a value of the data's size, or with Absent a null, is an error.
func (l Load) Run(ctx context.Context, addr string) (Result, error) { return l.run(ctx, addr, nil) }

// Connect returns a function like Run, whose calls all use the same connections. They stay open
// until ctx ends.
func (l Load) Connect(ctx context.Context, addr string) (run func() (Result, error), err error) {
	open := make([]*client, l.Clients)
	for i := range open {
		if open[i], err = (Mix{}).connect(ctx, addr); err != nil {
			return nil, err
		}
	}
	return func() (Result, error) { return l.run(ctx, addr, open) }, nil
}

func (l Load) run(ctx context.Context, addr string, open []*client) (Result, error) {
	command, want, body := "*3\r\n$3\r\nSET\r\n", "+OK\r\n", 0
	if !l.Write {
		command, want, body = "*2\r\n$3\r\nGET\r\n", fmt.Sprintf("$%d\r\n", l.ValueBytes), l.ValueBytes+len("\r\n")
	}
	if l.Absent {
		want, body = "$-1\r\n", 0
	}
	m := Mix{Clients: l.Clients, Pipeline: l.Pipeline, Duration: l.Duration, open: open}
	return m.repeat(ctx, addr, func(c *client) error {
		for range l.Pipeline {
			c.begin(command)
			if c.addKey(rand.IntN(l.Keys)); l.Write {
				c.addBulk(value(l.ValueBytes))
			} else if l.Absent {
				c.out[len(c.out)-len("0\r\n")] = 'x' // in place of the last digit
			}
		}
		return c.expect(want, body)
	})
}

// repeat has each client call send, which exchanges one pipeline, again and again.
func (m Mix) repeat(ctx context.Context, addr string, send func(*client) error) (Result, error) {
	clients, pipeline := m.Clients, m.Pipeline
	corpus() // not while the clock runs
	latencies, began := make([][]time.Duration, clients), time.Now()
	err := m.connected(ctx, addr, func(i int, c *client) error {
		due := time.Now().Add(m.Every * time.Duration(i) / time.Duration(clients))
		for time.Since(began) < m.Duration && (m.Ended == nil || !m.Ended()) || len(latencies[i]) == 0 {
			if m.Every == 0 {
				due = time.Now()
			} else if err := wait.For(ctx, time.Until(due)); err != nil {
				return err
			}
			if err := send(c); err != nil {
				return err
			}
			if m.After != "" && time.Since(began) > m.Duration && len(latencies[i]) > 0 {
				break
			}
			latencies[i], due = append(latencies[i], time.Since(due)), due.Add(m.Every)
		}
		return nil
	})
	if err != nil {
		return Result{}, err
	}
	took, all := time.Since(began), slices.Concat(latencies...)
	if m.After != "" {
		took = m.Duration
	}
	slices.Sort(all)
	commands := len(all) * pipeline
	return Result{
		Commands: commands, PerSecond: float64(commands) / took.Seconds(),
		P99: all[len(all)*99/100], Longest: all[len(all)-1],
	}, nil
}

// connected calls work for each client at once. The first error, or the end of ctx, closes them all.
func (m Mix) connected(ctx context.Context, addr string, work func(i int, c *client) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for i := range m.Clients {
		group.Go(func() error {
			if m.open != nil {
				return work(i, m.open[i])
			}
			c, err := m.connect(ctx, addr)
			if err != nil {
				return err
			}
			defer func() { _ = c.conn.Close() }()
			return work(i, c)
		})
	}
	return group.Wait()
}

// connect returns a client whose connection closes when ctx ends.
func (m Mix) connect(ctx context.Context, addr string) (*client, error) {
	if m.Dial == nil {
		m.Dial = new(net.Dialer).DialContext
	}
	conn, err := m.Dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return &client{conn: conn, replies: bufio.NewReaderSize(conn, 128<<10)}, nil
}

// client gathers the commands of a pipeline.
type client struct {
	conn     net.Conn
	replies  *bufio.Reader
	out      []byte
	commands int
}

// begin adds the start of a command, up to its first key.
func (c *client) begin(head string) {
	c.out = append(c.out, head...)
	c.commands++
}

func (c *client) addKey(key int) {
	c.out = append(c.out, "$16\r\nkey:000000000000\r\n"...)
	for digit := len(c.out) - len("0\r\n"); key > 0; digit, key = digit-1, key/10 {
		c.out[digit] += byte(key % 10)
	}
}

func (c *client) addBulk(text []byte) {
	c.out = strconv.AppendInt(append(c.out, '$'), int64(len(text)), 10)
	c.out = append(append(append(c.out, "\r\n"...), text...), "\r\n"...)
}

// exchange sends the pipeline, and calls read for each reply.
func (c *client) exchange(read func() error) error {
	_, err := c.conn.Write(c.out)
	for c.out = c.out[:0]; c.commands > 0 && err == nil; c.commands-- {
		err = read()
	}
	return err
}

// expect is exchange for replies that must be the line want, followed by so many bytes.
func (c *client) expect(want string, body int) error {
	return c.exchange(func() error {
		line, err := c.replies.ReadSlice('\n')
		if err != nil {
			return err
		}
		if string(line) != want {
			return fmt.Errorf("%s answers %q: want %q", c.conn.RemoteAddr(), line, want)
		}
		_, err = c.replies.Discard(body)
		return err
	})
}
