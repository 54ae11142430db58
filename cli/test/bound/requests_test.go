package bound

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/store"
)

// connection is a client that keeps no reply, so that the test itself needs little memory.
type connection struct {
	net.Conn
	in *bufio.Reader
}

// refusal is an error reply.
type refusal string

func (r refusal) Error() string { return string(r) }

func (c *connection) send(args ...string) error {
	w := bufio.NewWriterSize(c, 64<<10)
	fmt.Fprintf(w, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(w, "$%d\r\n", len(a))
		_, _ = w.WriteString(a) // Flush returns the error
		_, _ = w.WriteString("\r\n")
	}
	return w.Flush()
}

// skip reads one reply, and returns the first error in it.
func (c *connection) skip() (first error) {
	for left := 1; left > 0; left-- {
		line, err := c.in.ReadString('\n')
		if err != nil {
			return err
		}
		text := strings.TrimSpace(line[1:])
		switch n, _ := strconv.Atoi(text); {
		case line[0] == '-' && first == nil:
			first = refusal(text)
		case line[0] == '*':
			left += max(n, 0)
		case line[0] == '$' && n >= 0:
			if _, err := io.CopyN(io.Discard, c.in, int64(n)+2); err != nil {
				return err
			}
		}
	}
	return first
}

func (c *connection) do(args ...string) error {
	if err := c.send(args...); err != nil {
		return err
	}
	return c.skip()
}

// each sends n commands, one after the other, until one fails.
func (c *connection) each(n int, command func(i int) []string) error {
	for i := range n {
		if err := c.do(command(i)...); err != nil {
			return err
		}
	}
	return nil
}

func repeated(n int, arg string, first ...string) []string {
	return append(first, slices.Repeat([]string{arg}, n)...)
}

func numbered(n int, prefix string, first ...string) []string {
	for i := range n {
		first = append(first, prefix+strconv.Itoa(i))
	}
	return first
}

// A request is what one greedy client does. Clients of them do it at the same time.
type request struct {
	name    string
	clients int
	run     func(c *connection, client int) error
}

// one returns a request of a single command.
func one(name string, clients int, args ...string) request {
	return request{name, clients, func(c *connection, _ int) error { return c.do(args...) }}
}

// stalled returns a request whose clients never read their replies.
func stalled(name string, clients, times int, args ...string) request {
	return request{name, clients, func(c *connection, _ int) error {
		for range times {
			if err := c.send(args...); err != nil {
				return err
			}
		}
		return nil
	}}
}

// requests would each take gigabytes, or hundreds of megabytes, if nothing bounded them.
func requests() []request {
	value := strings.Repeat("v", mib)
	first := store.Partitioning{Hash: store.HashCRC16, Partitions: partitions}.PartitionOf([]byte(firstKey))
	return []request{
		one("MGET of one key", 1, repeated(400, "big", "MGET")...),
		one("MGET of many keys", 1, numbered(mediumKeys, "medium", "MGET")...),
		one("HMGET", 1, repeated(400, "f", "HMGET", "hash")...),
		one("LRANGE", 8, "LRANGE", "list", "0", "-1"),
		one("a long script", 1, "EVAL", "return 1"+strings.Repeat("+1", 4*mib-8), "0"),
		one("MSET of two million keys", 1, numbered(4_000_000, "{m}", "MSET")...),
		one("SADD of many members", 1, numbered(130_000, "member", "SADD", "set")...),
		stalled("slow readers of a value", 24, 50, "GET", "big"),
		stalled("slow readers of a list", 2, 1, "LRANGE", "list", "0", "-1"),
		stalled("slow readers of the feed", 4, 20, "XREAD", "STREAMS", "__cdc__:default:0", "0"),
		stalled("slow readers of a large event", 24, 1, "XREAD", "STREAMS", fmt.Sprint("__cdc__:default:", first), "0"),
		{"MULTI of GETs", 1, func(c *connection, _ int) error {
			return c.each(402, func(i int) []string {
				if edge, ok := map[int]string{0: "MULTI", 401: "EXEC"}[i]; ok {
					return []string{edge}
				}
				return []string{"GET", "big"}
			})
		}},
		{"MULTI without end", 1, func(c *connection, _ int) error {
			if err := c.do("MULTI"); err != nil {
				return err
			}
			return c.each(1200, func(int) []string { return []string{"SET", "queued", value} })
		}},
		{"SUBSCRIBE", 1, func(c *connection, _ int) error {
			return c.each(120_000, func(i int) []string { return []string{"SUBSCRIBE", strconv.Itoa(i) + value[:10_000]} })
		}},
		{"large scripts", 16, func(c *connection, client int) error {
			const lua = `local t = {} for i = 1, 24 do t[i] = ("x"):rep(8e6) .. i end while true do end`
			return c.do("EVAL", lua, "1", "k"+strconv.Itoa(client))
		}},
	}
}
