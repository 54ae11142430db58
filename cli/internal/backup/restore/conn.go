package restore

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/direct"
)

const (
	// A node runs up to 128 KiB or 1024 commands of a connection at once. A batch stays just below that.
	batchBytes, batchCommands = 112 << 10, 1000
	// unanswered is the number of batches that a connection may have sent without an answer.
	unanswered  = 16
	replyWithin = time.Minute
	closeWithin = 10 * time.Second
)

// passing is a failure after which the work is done again.
type passing struct{ err error }

func (p *passing) Error() string { return p.err.Error() }
func (p *passing) Unwrap() error { return p.err }

// op is a command that was sent.
type op struct {
	from, to int // its key in the batch
	// counts is set if the command completes a key.
	counts bool
	// unless is set if the command leaves an existing key alone.
	unless bool
	// length is the length that the list must have afterwards; 0 if any will do.
	length int64
	// answer gets the answer if it isn't nil.
	answer *string
	// texts gets the strings of an answer that is an array, if it isn't nil.
	texts *[]string
	// read takes any answer but a passing error, given its first line, if it isn't nil.
	read func(in *bufio.Reader, first []byte) error
}

type batch struct {
	data []byte
	ops  []op
	// answered gets the time at which all commands were answered, or have failed.
	answered chan time.Time
}

// full reports whether the batch should be sent.
func (b *batch) full() bool { return len(b.data) >= batchBytes || len(b.ops) >= batchCommands }

// conn is a connection that sends commands without waiting for their answers. One goroutine adds
// commands, the sender writes them, and a third reads the answers.
type conn struct {
	net    net.Conn
	sender *sender
	next   batch
	sent   chan *batch
	over   chan struct{} // closed when the reader has ended

	open sync.WaitGroup // batches without an answer
	mu   struct {
		sync.Mutex
		counts Counts
		err    error
	}
}

func newConn(socket net.Conn, s *sender) *conn {
	c := &conn{net: socket, sender: s, sent: make(chan *batch, unanswered), over: make(chan struct{})}
	go c.read()
	return c
}

// errPassword means that a node refuses the password. A node that just started does so, too,
// because it doesn't know the namespace yet.
var errPassword = errors.New("wrong password")

// dial connects to a node and binds the connection to the namespace, so that keys have no prefix.
func dial(address string, o *Options, s *sender) (*conn, error) {
	login, err := direct.LoginAt(address, o.Password)
	if err != nil {
		return nil, err
	}
	connect := o.Dial
	if connect == nil {
		connect = direct.TCP
	}
	socket, err := connect(context.Background(), address)
	if direct.NeedsCorrection(err) {
		return nil, err
	}
	if err != nil {
		return nil, &passing{err}
	}
	c := newConn(socket, s)
	user, password := login.Auth(database.Home(o.Namespace, o.NewDatabase))
	c.command("AUTH", nil, []byte(user), []byte(password))
	if o.NewDatabase != 0 {
		c.command("SELECT", nil, []byte(strconv.Itoa(o.NewDatabase)))
	}
	if err := c.wait(); err != nil {
		c.close()
		if strings.Contains(err.Error(), "WRONGPASS") {
			err = errPassword
		}
		return nil, err
	}
	return c, nil
}

// close ends the connection when the sent commands are answered, or after closeWithin. An unanswered RPUSH could take
// effect after the next run has written its list again, and would double items.
func (c *conn) close() {
	close(c.sent)
	defer time.AfterFunc(closeWithin, func() { c.net.Close() }).Stop()
	<-c.over
	c.net.Close()
}

// command adds a command to the batch. A nil key is none. The op is valid until the next command.
func (c *conn) command(name string, key []byte, args ...[]byte) *op {
	n := 1 + len(args)
	if key != nil {
		n++
	}
	b := append(strconv.AppendInt(append(c.next.data, '*'), int64(n), 10), "\r\n"...)
	b = appendBulk(b, []byte(name))
	var o op
	if key != nil {
		b = appendBulk(b, key)
		o.to = len(b) - 2
		o.from = o.to - len(key)
	}
	for _, arg := range args {
		b = appendBulk(b, arg)
	}
	c.next.data, c.next.ops = b, append(c.next.ops, o)
	return &c.next.ops[len(c.next.ops)-1]
}

func appendBulk(dst, b []byte) []byte {
	dst = strconv.AppendInt(append(dst, '$'), int64(len(b)), 10)
	return append(append(append(dst, "\r\n"...), b...), "\r\n"...)
}

// flush sends the batch. It waits if too many batches have no answer yet.
func (c *conn) flush() {
	if len(c.next.ops) == 0 {
		return
	}
	b := c.next
	c.next = batch{data: make([]byte, 0, batchBytes+batchBytes/4), ops: make([]op, 0, len(b.ops))}
	b.answered = make(chan time.Time, 1)
	c.open.Add(1)
	c.sent <- &b
	c.sender.ready <- addressed{c, &b}
}

// write is the sender's part of flush.
func (c *conn) write(b *batch) {
	c.net.SetWriteDeadline(time.Now().Add(replyWithin))
	if _, err := c.net.Write(b.data); err != nil {
		c.fail(&passing{err})
		c.net.Close() // so that the reader doesn't wait for answers
	}
}

// wait sends the batch, waits until everything is answered, and returns the first error.
func (c *conn) wait() error {
	c.flush()
	c.open.Wait()
	return c.failed()
}

// exists waits until everything is answered, and reports whether a key exists.
func (c *conn) exists(key []byte) (bool, error) {
	var answer string
	c.command("EXISTS", key).answer = &answer
	err := c.wait()
	return answer == ":1", err
}

func (c *conn) failed() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.err
}

// take returns the counts since the last call.
func (c *conn) take() Counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.mu.counts
	c.mu.counts = Counts{}
	return counts
}

func (c *conn) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.err == nil {
		c.mu.err = err
	}
}

func (c *conn) read() {
	defer close(c.over)
	in := bufio.NewReaderSize(c.net, 16<<10)
	for b := range c.sent {
		if c.failed() == nil {
			if err := c.answers(in, b); err != nil {
				c.fail(err)
				c.net.Close() // so that the sender doesn't wait either
			}
		}
		b.answered <- time.Now()
		c.open.Done()
	}
}

func (c *conn) answers(in *bufio.Reader, b *batch) error {
	c.net.SetReadDeadline(time.Now().Add(replyWithin))
	var counts Counts
	for i := range b.ops {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return &passing{fmt.Errorf("%s: %w", c.net.RemoteAddr(), err)}
		}
		o, line := &b.ops[i], bytes.TrimRight(line, "\r\n")
		if o.read != nil && !passes(line) {
			c.net.SetReadDeadline(time.Now().Add(replyWithin)) // a batch of questions may have long answers
			if err := o.read(in, line); err != nil {
				return &passing{err}
			}
		} else if err = judge(line, o, &counts); err == nil && o.texts != nil {
			*o.texts, err = readTexts(in, line)
		}
		if err != nil && o.to > 0 {
			err = fmt.Errorf("key %.60q: %w", b.data[o.from:o.to], err)
		}
		if err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.counts.Add(counts)
	return nil
}

// readTexts reads an array of bulk strings without line feeds, given its first line.
func readTexts(in *bufio.Reader, first []byte) (all []string, err error) {
	n, err := strconv.Atoi(string(first[1:]))
	if err != nil || first[0] != '*' {
		return nil, fmt.Errorf("an unexpected answer: %.60q", first)
	}
	for i := range 2 * n { // a length, then a string
		line, err := in.ReadSlice('\n')
		if err != nil {
			return nil, err
		}
		if i%2 == 1 {
			all = append(all, string(bytes.TrimRight(line, "\r\n")))
		}
	}
	return all, nil
}

// later are the codes of errors that pass when the cluster works again.
var later = []string{"ERR_CLUSTER_CHANGED", "CLUSTERDOWN", "UNKNOWN", "LOADING", "TRYAGAIN", "ERR database "}

// passes reports whether an answer is an error with one of those codes.
func passes(line []byte) bool {
	text, failed := bytes.CutPrefix(line, []byte("-"))
	return failed && slices.ContainsFunc(later, func(code string) bool { return bytes.HasPrefix(text, []byte(code)) })
}

// judge compares an answer with the expected one.
func judge(line []byte, o *op, counts *Counts) error {
	if len(line) == 0 {
		return errors.New("an empty answer")
	}
	if o.unless && (string(line) == "$-1" || bytes.HasPrefix(line, []byte("-BUSYKEY")) || bytes.HasSuffix(line, []byte("already exists"))) {
		counts.Existing++
		return nil
	}
	if line[0] == '-' {
		text := string(line[1:])
		if passes(line) {
			return &passing{errors.New(text)}
		}
		if strings.HasPrefix(text, "ERR the payload continues") {
			return &disturbed{errors.New(text + ": somebody else writes to it")}
		}
		return errors.New(text)
	}
	if o.length > 0 && string(line[1:]) != strconv.FormatInt(o.length, 10) {
		return &disturbed{fmt.Errorf("the list has %s items and not %d: somebody else writes to it", line[1:], o.length)}
	}
	if o.counts {
		counts.Restored++
	}
	if o.answer != nil {
		*o.answer = string(line)
	}
	return nil
}

// disturbed is the error for a list or stream that changed while its pieces were restored. A command from
// before a break may have come late, so it passes at first.
type disturbed struct{ error }
