package commands

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// client is a connection to a Redis port.
type client struct {
	net.Conn
	in *bufio.Reader
}

func (c *cluster) dial(address string) *client {
	conn, err := c.clients.Dial(c.t.Context(), address)
	must(c.t, err)
	must(c.t, conn.SetDeadline(time.Now().Add(testkit.Patience)))
	return &client{conn, bufio.NewReader(conn)}
}

func (c *client) send(lines ...line) error {
	var out []byte
	for _, l := range lines {
		out = fmt.Appendf(out, "*%d\r\n", len(l))
		for _, word := range l {
			out = fmt.Appendf(out, "$%d\r\n%s\r\n", len(word), word)
		}
	}
	_, err := c.Write(out)
	return err
}

// do sends a pipeline, and returns a reply for each command.
func (c *client) do(lines ...line) ([]reply, error) {
	if err := c.send(lines...); err != nil {
		return nil, err
	}
	return readElements(c.in, int64(len(lines)))
}

// replies reads until the reply to ECHO endMark, or the end of the connection. If the node is silent for a while,
// it calls release.
func (c *client) replies(release func()) (all []reply, closed bool, err error) {
	for {
		if c.in.Buffered() == 0 {
			c.awaitReply(release)
		}
		switch r, err := readReply(c.in); {
		case errors.Is(err, io.EOF):
			return all, true, nil
		case err != nil:
			return all, false, err
		case r.text == endMark:
			return all, false, nil
		default:
			all = append(all, r)
		}
	}
}

func (c *client) awaitReply(release func()) {
	for end := time.Now().Add(testkit.Patience); time.Now().Before(end); release() {
		_ = c.SetReadDeadline(time.Now().Add(50 * time.Millisecond)) // the next read reports any error
		if _, err := c.in.Peek(1); !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
}

// endMark shows where the replies to a call end. No generated argument equals it.
const endMark = "the end of the call"

// exception is a command's deviation from "one call, one reply".
type exception int

const (
	repliesOften exception = iota + 1 // once for each channel, or for each command that follows
	mayNotReply                       // to itself, or to the next command
	mayClose                          // its own connection, after the reply
	sendsCopy                         // a snapshot follows, which isn't RESP
	pausesNode                        // later commands wait, on all connections
)

var exceptions = map[string]exception{
	"subscribe": repliesOften, "psubscribe": repliesOften, "ssubscribe": repliesOften, "monitor": repliesOften,
	"unsubscribe": repliesOften, "punsubscribe": repliesOften, "sunsubscribe": repliesOften,
	"client|reply": mayNotReply,
	"quit":         mayClose, "client|kill": mayClose,
	"sync": sendsCopy, "psync": sendsCopy,
	"client|pause": pausesNode,
}

// exchange sends the commands that carry a call on a new connection, and returns their replies. So a call can't leave
// its connection's state to the next one.
func (c *cluster) exchange(w way, address string, greeting, lines []line, spec *command.Spec) ([]reply, error) {
	conn := c.dial(address)
	defer conn.Close()
	greeted, err := conn.do(greeting...)
	if err != nil || slices.ContainsFunc(greeted, reply.isError) {
		return nil, fmt.Errorf("greeting %v: %v, %v", greeting, greeted, err)
	}
	special := exceptions[spec.Name]
	if w.wrapper.isScript() { // scripts may call none of them
		special = 0
	}
	if special == sendsCopy && w.wrapper == plain {
		return conn.beginCopy(lines)
	}
	if special == pausesNode {
		defer c.tellAll(line{"CLIENT", "UNPAUSE"})
	}
	// RESET ends every mode in which ECHO would get another reply, or none.
	if err := conn.send(append(slices.Clip(lines), line{"RESET"}, line{"ECHO", endMark})...); err != nil {
		return nil, err
	}
	replies, closed, err := conn.replies(func() {
		if special == pausesNode {
			c.tellAll(line{"CLIENT", "UNPAUSE"})
		} else if w.wrapper == plain && spec.Flags&(command.Blocking|command.Untimed) != 0 {
			c.tell(address, w.greeting()[0], line{"CLIENT", "UNBLOCK", greeted[0].field("id").text})
		}
	})
	if errors.Is(err, errEndless) && slices.ContainsFunc(lines, line.asksForEndlessReply) {
		return nil, nil // the client leaves, and the bubble's clock stands still until the node stops sending
	} else if err != nil {
		return replies, err
	}
	if w.protocol == 2 && spec.Name != "hello" {
		if r, found := (reply{kind: '*', elements: replies}).find(reply.needsRESP3); found {
			return replies, fmt.Errorf("%v isn't RESP2", r)
		}
	}
	return inStep(replies, len(lines), closed, special)
}

func (l line) asksForEndlessReply() bool {
	return slices.ContainsFunc(l, func(word string) bool {
		count, err := strconv.ParseInt(word, 10, 64)
		return err == nil && count < -mostElements
	})
}

// inStep checks the number of replies, and returns them without pushes and the reply to RESET.
func inStep(replies []reply, commands int, closed bool, special exception) ([]reply, error) {
	if special != repliesOften {
		replies = slices.DeleteFunc(replies, func(r reply) bool { return r.kind == '>' })
	}
	n := len(replies)
	switch {
	case closed && special == mayClose && n > 0 && n <= commands:
		return replies, nil
	case closed:
		return replies, errors.New("the node has closed the connection")
	case n > 0 && replies[n-1].text == "RESET":
		replies, n = replies[:n-1], n-1
	case special != mayNotReply:
		return replies, errors.New("RESET has no reply")
	}
	if n < commands && special != mayNotReply || n > commands && special != repliesOften {
		return replies, fmt.Errorf("%d replies to %d commands", n, commands)
	}
	return replies, nil
}

// beginCopy returns the error reply to SYNC or PSYNC, or the first line of the copy.
func (c *client) beginCopy(lines []line) ([]reply, error) {
	if err := c.send(lines...); err != nil {
		return nil, err
	}
	replies, err := readElements(c.in, int64(len(lines)-1))
	for first := ""; err == nil; {
		first, err = c.in.ReadString('\n')
		switch first = strings.TrimSpace(first); {
		case first == "": // the node keeps the connection alive
		case first[0] == '-', first[0] == '$', strings.HasPrefix(first, "+FULLRESYNC "):
			return append(replies, reply{kind: first[0], text: first[1:]}), err
		default:
			err = fmt.Errorf("the copy begins with %.200q", first)
		}
	}
	return replies, err
}

// tell runs commands of the test's own, and returns their replies.
func (c *cluster) tell(address string, lines ...line) []reply {
	conn := c.dial(address)
	defer conn.Close()
	replies, err := conn.do(lines...)
	if err != nil {
		c.t.Fatalf("%v: %v", lines, err)
	}
	return replies
}

func (c *cluster) tellAll(l line) {
	for _, n := range c.nodes {
		c.tell(n.ports.Redis.Addr().String(), l)
	}
}
