package conformance

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A habit is a way to use a connection. It returns all that the client saw.
type habit func(u *user) []byte

// user plays a habit against one server.
type user struct {
	*testing.T
	addr string
	rng  *rand.Rand
	ours bool
}

// RunConnections compares how two servers, given by their addresses, treat clients' ways to use a connection.
// The replies and the keys afterwards must be equal. It empties both servers.
func RunConnections(t *testing.T, ours, oracle string, seed uint64) {
	for name, play := range map[string]habit{
		"read late": readLate, "read slowly": readSlowly, "read never": readNever, "split anywhere": splitAnywhere,
		"half closed": halfClosed, "redis-cli --pipe": massInsert, "blocked in the middle": blockedInTheMiddle,
		"a large pool": largePool,
	} {
		t.Run(name, func(t *testing.T) {
			for round := range uint64(testkit.Rounds(t, 1)) {
				at := func(addr string) []byte {
					u := &user{t, addr, rand.New(rand.NewPCG(seed, round)), addr == ours}
					c := Dial(t, addr, "flushdb")
					return append(play(u), c.Do(bytes.Fields([]byte("mget n k0 k1 k2 k3"))...)...)
				}
				got, want := at(ours), at(oracle)
				same := 0
				for same < min(len(got), len(want)) && got[same] == want[same] {
					same++
				}
				if same < max(len(got), len(want)) {
					t.Fatalf("round %d, byte %d: got %.80q, want %.80q", round, same, got[same:], want[same:])
				}
			}
		})
	}
}

// pipeline is a number of encoded commands.
type pipeline struct {
	bytes []byte
	depth int
}

func (p *pipeline) add(words ...string) {
	p.depth++
	p.bytes = fmt.Appendf(p.bytes, "*%d\r\n", len(words))
	for _, word := range words {
		p.bytes = fmt.Appendf(p.bytes, "$%d\r\n%s\r\n", len(word), word)
	}
}

// beyondSockets is more than Linux's buffers of a connection hold by default.
const beyondSockets = 16 << 20

// draw returns random commands of at least size bytes, whose replies are about as large.
func (u *user) draw(size int) (p pipeline) {
	longest := max(size>>(5+u.rng.IntN(6)), 8)
	for len(p.bytes) < size {
		key := fmt.Sprint("k", u.rng.IntN(4))
		value := fmt.Sprint(p.depth, strings.Repeat("\r\n*$", u.rng.IntN(longest/4)))
		choices := [][]string{
			{"set", key, value}, {"get", key}, {"echo", value}, {"echo", value}, {"ping", value}, {"incr", "n"},
			{"mget", "n", key}, {"get"}, {"rpush", "list", key}, {"lrange", "list", "-3", "-1"},
		}
		p.add(choices[u.rng.IntN(len(choices))]...)
	}
	return p
}

func (u *user) dial() *Conn {
	c := Dial(u, u.addr, fmt.Sprint("hello ", 2+u.rng.IntN(2)))
	u.must(c.conn.SetDeadline(time.Now().Add(testkit.Patience)))
	return c
}

func (u *user) must(err error) {
	u.Helper()
	if err != nil {
		u.Fatalf("%s: %v", u.addr, err)
	}
}

func (u *user) send(c *Conn, b []byte) {
	u.Helper()
	_, err := c.conn.Write(b)
	u.must(err)
}

func (u *user) receive(in *bufio.Reader, replies int) (seen []byte) {
	u.Helper()
	for range replies {
		var err error
		seen, err = readReply(seen, in)
		u.must(err)
	}
	return seen
}

func readLate(u *user) (seen []byte) {
	c := u.dial()
	for _, size := range []int{1 << u.rng.IntN(22), beyondSockets, 1 << u.rng.IntN(22)} {
		p := u.draw(size)
		u.send(c, p.bytes)
		seen = append(seen, u.receive(c.in, p.depth)...)
	}
	return seen
}

// readSlowly takes fewer replies than it sends commands, and the rest at the end.
func readSlowly(u *user) (seen []byte) {
	c, outstanding := u.dial(), 0
	for range 4 {
		p := u.draw(beyondSockets / 4)
		u.send(c, p.bytes)
		some := u.rng.IntN(p.depth/2 + 1)
		seen = append(seen, u.receive(c.in, some)...)
		outstanding += p.depth - some
	}
	return append(seen, u.receive(c.in, outstanding)...)
}

// readNever has one client that ignores short replies, and one that leaves long ones stuck. The second one only
// reads, because Redis runs commands behind a stuck reply and ZanKV doesn't.
func readNever(u *user) []byte {
	var stuck pipeline
	for len(stuck.bytes) < beyondSockets {
		stuck.add("echo", strings.Repeat("x", u.rng.IntN(1<<16)))
	}
	c := u.dial()
	defer c.conn.Close()
	u.send(c, stuck.bytes)
	p := u.draw(4 << 10)
	p.add("rpush", "done", "yes")
	u.send(u.dial(), p.bytes)
	return u.dial().Do([]byte("blpop"), []byte("done"), []byte("0"))
}

// splitAnywhere gives the server time to read each piece, by a round trip on another connection.
func splitAnywhere(u *user) []byte {
	c, other, p := u.dial(), u.dial(), u.draw(1<<10)
	for rest := append(p.bytes, "echo \"in line\"\r\n"...); len(rest) > 0; {
		n := min(1+u.rng.IntN(3), len(rest))
		u.send(c, rest[:n])
		other.Do([]byte("ping"))
		rest = rest[n:]
	}
	return u.receive(c.in, p.depth+1)
}

// halfClosed closes the sending side behind an incomplete command. Redis drops its unsent replies then, so its
// client reads first. ZanKV has to deliver them all.
func halfClosed(u *user) (seen []byte) {
	for _, size := range []int{1 << u.rng.IntN(16), beyondSockets} {
		c, p := u.dial(), u.draw(size)
		u.send(c, append(p.bytes, "*2\r\n$4\r\nincr\r\n$1\r\nn"...))
		if !u.ours {
			seen = append(seen, u.receive(c.in, p.depth)...)
		}
		u.must(c.conn.(*net.TCPConn).CloseWrite())
		rest, err := io.ReadAll(c.in)
		u.must(err)
		seen = append(seen, rest...)
	}
	return seen
}

func massInsert(u *user) []byte {
	host, port, err := net.SplitHostPort(u.addr)
	u.must(err)
	cli := exec.CommandContext(u.Context(), "redis-cli", "-h", host, "-p", port, "--pipe")
	p := u.draw(beyondSockets / 4)
	cli.Stdin = bytes.NewReader(p.bytes)
	out, err := cli.Output() // it exits with 1 after error replies
	if !bytes.HasSuffix(out, fmt.Appendf(nil, "replies: %d\n", p.depth)) {
		u.Fatalf("%s: redis-cli: %v\n%s", u.addr, err, out)
	}
	return out[bytes.LastIndex(out, []byte("errors:")):]
}

func blockedInTheMiddle(u *user) []byte {
	c, other, before, after := u.dial(), u.dial(), u.draw(1<<u.rng.IntN(20)), u.draw(beyondSockets)
	before.add("blpop", "nothing", "0.01")
	u.send(c, append(before.bytes, "blpop jobs 0\r\n"...))
	u.send(c, after.bytes)
	seen := u.receive(c.in, before.depth)
	seen = append(seen, other.Do([]byte("get"), []byte("n"))...) // no later command has run
	other.Do([]byte("rpush"), []byte("jobs"), []byte("job"))
	return append(seen, u.receive(c.in, 1+after.depth)...)
}

// largePool has commands outstanding on all connections at once.
func largePool(u *user) (seen []byte) {
	pool := make([]*Conn, 300+u.rng.IntN(200))
	for i := range pool {
		pool[i] = u.dial()
		var p pipeline
		p.add("hset", "pool", fmt.Sprint(i), "here")
		p.add("echo", strings.Repeat(fmt.Sprint(i), u.rng.IntN(20000)))
		u.send(pool[i], p.bytes)
	}
	for _, c := range pool {
		seen = append(seen, u.receive(c.in, 2)...)
		u.must(c.conn.Close())
	}
	return seen
}
