package keyload

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// Mix is a load of any commands. An error or a null in a reply ends it.
type Mix struct {
	Data
	// Operations are drawn with equal chances. Each has commands between ";". A word may end with a placeholder:
	//
	//	{k}  a key's number, the same throughout the operation
	//	{r}  another random key's number
	//	{d}  a random digit
	//	{v}  a value
	Operations []string
	// Zipfian draws {k} as YCSB does: the n-th most popular key has a chance in proportion to n^-0.99.
	Zipfian           bool
	Clients, Pipeline int
	Duration          time.Duration
	// Ended, if it isn't nil, ends the load before its Duration by returning true.
	Ended func() bool
	// Every makes each client send a pipeline so often. Its latency counts from when it was due.
	Every time.Duration
	// After is a command that ends each pipeline, such as WAITAOF. Valkey may hold the last ones for a second, so
	// only the pipelines that end within Duration count then.
	After string
	// Dial connects a client. It may be nil.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	open []*client // see Load.Connect; if it is nil, each run has its own connections
}

// Run sends the load. Result.Commands counts operations.
func (m Mix) Run(ctx context.Context, addr string) (Result, error) {
	operations, after := m.parse(), operation{strings.Fields(m.After)}
	return m.repeat(ctx, addr, func(c *client) error {
		for range m.Pipeline {
			m.add(c, operations[rand.IntN(len(operations))], m.draw())
		}
		if m.After != "" {
			m.add(c, after, 0)
		}
		return c.exchange(c.anyReply)
	})
}

// Each sends the first operation once for each key, in order.
func (m Mix) Each(ctx context.Context, addr string) error {
	operation := m.parse()[0]
	var taken atomic.Int64
	return m.connected(ctx, addr, func(_ int, c *client) (err error) {
		for end := 0; end < m.Keys && err == nil; err = c.exchange(c.anyReply) {
			end = int(taken.Add(int64(m.Pipeline)))
			for key := end - m.Pipeline; key < min(end, m.Keys); key++ {
				m.add(c, operation, key)
			}
		}
		return err
	})
}

// operation has the words of each command.
type operation [][]string

func (m Mix) parse() []operation {
	all := make([]operation, len(m.Operations))
	for i, text := range m.Operations {
		for line := range strings.SplitSeq(text, ";") {
			all[i] = append(all[i], strings.Fields(line))
		}
	}
	return all
}

func (m Mix) draw() int {
	if !m.Zipfian {
		return rand.IntN(m.Keys)
	}
	const power = 1 - 0.99 // of the chances' integral, which is inverted here
	low, high := math.Pow(0.5, power), math.Pow(float64(m.Keys)+0.5, power)
	rank := math.Round(math.Pow(low+rand.Float64()*(high-low), 1/power))
	return int(rank) * stride % m.Keys
}

func (m Mix) add(c *client, op operation, key int) {
	var buf [64]byte
	for _, words := range op {
		c.begin("*" + strconv.Itoa(len(words)) + "\r\n")
		for _, word := range words {
			head, placeholder, _ := strings.Cut(word, "{")
			text := append(buf[:0], head...)
			switch placeholder {
			case "k}":
				text = strconv.AppendInt(text, int64(key), 10)
			case "r}":
				text = strconv.AppendInt(text, int64(rand.IntN(m.Keys)), 10)
			case "d}":
				text = append(text, '0'+byte(rand.IntN(10)))
			case "v}":
				text = value(m.ValueBytes)
			}
			c.addBulk(text)
		}
	}
}

// anyReply reads a reply that has found something.
func (c *client) anyReply() error {
	line, err := c.replies.ReadSlice('\n')
	if err != nil || line[0] == '+' || line[0] == ':' {
		return err
	}
	n, err := strconv.Atoi(string(line[1:max(len(line)-len("\r\n"), 1)]))
	if err != nil || n <= 0 {
		return fmt.Errorf("%s answers %q", c.conn.RemoteAddr(), line)
	}
	if line[0] == '$' {
		_, err = c.replies.Discard(n + len("\r\n"))
		return err
	}
	for ; n > 0 && err == nil; n-- {
		err = c.anyReply()
	}
	return err
}
