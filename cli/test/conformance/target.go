// Package conformance compares a server with a real Redis. It sends tables of cases and random
// commands from a seeded generator over a few keys to both. The replies must be equal byte for
// byte, in RESP2 and in RESP3. Differences lists the intentional differences with their reasons.
//
// A Target answers commands. It is a connection to a server (Dial) or code in the test's own
// process. Run compares any two targets, so the same suite tests the pure command layer and a whole
// cluster.
//
//zankv:test system norace
package conformance

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command/commandtest"
)

// Target answers commands.
type Target interface {
	// Do sends one command and returns the raw bytes of its reply.
	Do(args ...[]byte) []byte
}

// Conn is a Target at the other end of a TCP connection. A connection error fails the test.
type Conn struct {
	tb   testing.TB
	conn net.Conn
	in   *bufio.Reader
	out  []byte
}

// Dial connects to a server until the test ends. It first sends the given command lines, such as
// AUTH or HELLO 3. Each must succeed.
func Dial(tb testing.TB, addr string, first ...string) *Conn {
	tb.Helper()
	conn, err := net.DialTimeout("tcp", addr, testkit.Patience)
	if err != nil {
		tb.Fatalf("conformance: %v", err)
	}
	return Over(tb, conn, first...)
}

// Over is Dial for a connection that is open already.
func Over(tb testing.TB, conn net.Conn, first ...string) *Conn {
	tb.Helper()
	tb.Cleanup(func() { conn.Close() })
	c := &Conn{tb: tb, conn: conn, in: bufio.NewReader(conn)}
	for _, line := range first {
		if r := c.Do(commandtest.Words(line)...); r[0] == '-' {
			tb.Fatalf("conformance: %s: %q", line, r)
		}
	}
	return c
}

// Do implements Target.
func (c *Conn) Do(args ...[]byte) []byte {
	c.tb.Helper()
	c.send(args)
	reply, err := readReply(nil, c.in)
	if err != nil {
		c.tb.Fatalf("conformance: reading the reply to %.100q: %v", args, err)
	}
	return reply
}

func (c *Conn) send(args [][]byte) {
	c.tb.Helper()
	c.out = fmt.Appendf(c.out[:0], "*%d\r\n", len(args))
	for _, arg := range args {
		c.out = fmt.Appendf(c.out, "$%d\r\n%s\r\n", len(arg), arg)
	}
	if err := c.conn.SetDeadline(time.Now().Add(testkit.Patience)); err != nil {
		c.tb.Fatalf("conformance: %v", err)
	}
	if _, err := c.conn.Write(c.out); err != nil {
		c.tb.Fatalf("conformance: sending %q: %v", args, err)
	}
}

// readReply appends one whole reply, RESP2 or RESP3, to dst.
func readReply(dst []byte, in *bufio.Reader) ([]byte, error) {
	line, err := in.ReadBytes('\n')
	if err != nil {
		return nil, err
	}
	dst = append(dst, line...)
	if len(line) < 3 {
		return nil, fmt.Errorf("reply line %q", line)
	}
	switch line[0] {
	case '$', '=', '!', '*', '~', '>', '%':
	default:
		return dst, nil
	}
	n, err := strconv.Atoi(string(line[1 : len(line)-2]))
	if err != nil || n < 0 {
		return dst, err
	}
	switch line[0] {
	case '$', '=', '!':
		start := len(dst)
		dst = append(dst, make([]byte, n+2)...)
		_, err = io.ReadFull(in, dst[start:])
		return dst, err
	case '%':
		n *= 2
	}
	for ; n > 0 && err == nil; n-- {
		dst, err = readReply(dst, in)
	}
	return dst, err
}
