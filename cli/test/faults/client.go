package faults

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/store"
)

// requestTimeout bounds an HTTP request, and a command that Do sends.
const requestTimeout = 10 * time.Second

// Refusal is an HTTP answer with a status other than 200.
type Refusal struct {
	Status int
	Body   string
}

func (r *Refusal) Error() string { return fmt.Sprintf("status %d: %s", r.Status, r.Body) }

func (r *Refusal) says(text string) bool { return strings.Contains(r.Body, text) }

// Call sends an HTTP request. Whatever the status, it stores the body in answer: as text in a *string,
// not at all in nil, and otherwise as JSON. If the status isn't 200, the error is a *Refusal. Any
// goroutine may call it.
func (c *Cluster) Call(method, address, path string, answer any) error {
	api := nodeapi.Client{HTTP: c.Web, Timeout: requestTimeout}
	resp, err := api.Do(context.Background(), nodeapi.Request{Method: method, Address: address, Target: path})
	if err != nil {
		return err
	}
	body := resp.Body
	if text, ok := answer.(*string); ok {
		*text = string(body)
	} else if answer != nil {
		err = json.Unmarshal(body, answer)
	}
	if resp.StatusCode != http.StatusOK {
		return &Refusal{Status: resp.StatusCode, Body: string(body)}
	}
	return err
}

// Call sends a request to the node: see Cluster.Call.
func (n *Node) Call(method, path string, answer any) error {
	return n.c.Call(method, n.HTTPAddress(), path, answer)
}

// Nil is the result of a command that returns the null reply.
const Nil = "(nil)"

// ErrorReply is an error that a node sent in answer to a command.
type ErrorReply string

func (e ErrorReply) Error() string { return string(e) }

// Conn is a Redis connection for one goroutine. It never repeats a command.
type Conn struct {
	net.Conn
	replies *bufio.Reader
}

// Connect opens a connection to the port that is bound to the namespace. Any goroutine may call it.
func (n *Node) Connect(timeout time.Duration) (*Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := n.c.dial(ctx, n.RedisAddress())
	if err != nil {
		return nil, err
	}
	return newConn(conn), nil
}

func newConn(conn net.Conn) *Conn { return &Conn{Conn: conn, replies: bufio.NewReader(conn)} }

// Do sends one command on a new connection: see Conn.Do. Any goroutine may call it.
func (n *Node) Do(args ...string) (string, error) {
	conn, err := n.Connect(requestTimeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.Do(requestTimeout, args...)
}

// Must is Do, and ends the test after an error.
func (n *Node) Must(args ...string) string {
	n.c.T.Helper()
	reply, err := n.Do(args...)
	if err != nil {
		n.c.T.Fatalf("%s: %v: %v", n, args, err)
	}
	return reply
}

// Do sends a command and returns the reply as text. The elements of an array are separated by spaces.
// After an error other than an ErrorReply, the connection is of no more use.
func (c *Conn) Do(timeout time.Duration, args ...string) (string, error) {
	_ = c.SetDeadline(time.Now().Add(timeout)) // can't fail in memory
	if _, err := c.Write(appendCommand(nil, args)); err != nil {
		return "", err
	}
	return c.read()
}

func appendCommand(dst []byte, args []string) []byte {
	dst = fmt.Appendf(dst, "*%d\r\n", len(args))
	for _, a := range args {
		dst = fmt.Appendf(dst, "$%d\r\n%s\r\n", len(a), a)
	}
	return dst
}

func (c *Conn) read() (string, error) {
	line, err := c.replies.ReadString('\n')
	if err != nil {
		return "", err
	}
	kind, text := line[0], strings.TrimSuffix(line[1:], "\r\n")
	size, _ := strconv.Atoi(text) // only for the kinds that have a size
	switch {
	case kind == '-':
		return "", ErrorReply(text)
	case kind != '$' && kind != '*':
		return text, nil
	case size < 0:
		return Nil, nil
	case kind == '$':
		b := make([]byte, size+len("\r\n"))
		_, err := io.ReadFull(c.replies, b)
		return string(b[:size]), err
	}
	elements, errs := make([]string, size), make([]error, size)
	for i := range elements {
		elements[i], errs[i] = c.read()
	}
	return strings.Join(elements, " "), errors.Join(errs...)
}

// Key returns a key that ends with name and belongs to one of the first partitions, if the namespace hashes as Redis
// Cluster does. Any goroutine may call it.
func (c *Cluster) Key(partition int, name string) string {
	return keyIn(partition, c.opts.Partitions, name)
}

func keyIn(partition, of int, name string) string {
	for i := 0; ; i++ {
		tag := strconv.Itoa(i)
		if store.PartitionBySlot([]byte(tag), uint32(of)) == uint32(partition) {
			return "{" + tag + "}" + name
		}
	}
}
