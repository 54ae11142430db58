package source

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"github.com/zankv/zankv/cli/internal/failure"
)

const (
	// idLength is the length of a replication id, and of the mark behind a dump of unknown size.
	idLength   = 40
	readBuffer = 256 << 10
)

// Link is a replica's connection to a master.
type Link struct {
	// Address and ID are the master's. Offset is the number of bytes of its stream before the first one here.
	Address, ID string
	Offset      int64
	// Full says that a dump comes first.
	Full bool
	// Master is the state in which the master was found.
	Master Info

	conn net.Conn
	in   *bufio.Reader
}

// Anew is the offset that asks for a full sync.
const Anew = -1

// Sync finds the master, and asks it for the stream with an id, from an offset on. The id may be "" if the offset
// is Anew. ctx bounds only this call. The caller must close the link.
func (m *Master) Sync(ctx context.Context, id string, offset int64) (*Link, error) {
	info, err := m.Locate(ctx, id)
	if err != nil {
		return nil, err
	}
	l := &Link{Address: m.Address(), ID: id, Offset: offset, Master: info}
	if info.ShuttingDown() {
		return nil, explain(l.Address, errors.New("it is shutting down"))
	}
	if l.conn, err = m.config.dial(ctx, l.Address); err != nil {
		return nil, explain(l.Address, err)
	}
	l.in = bufio.NewReaderSize(patient{l.conn}, readBuffer)
	defer context.AfterFunc(ctx, l.Close)()
	if err := l.handshake(m.config.Login, info); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// Close ends the link. Any goroutine may call it.
func (l *Link) Close() { _ = l.conn.Close() }

// patient fails a read after a silence.
type patient struct{ net.Conn }

func (p patient) Read(b []byte) (int, error) {
	_ = p.SetReadDeadline(time.Now().Add(silence)) // fails only if the read will
	return p.Conn.Read(b)
}

func (l *Link) handshake(login Login, info Info) error {
	var greeting [][]string
	if login.Password != "" {
		greeting = append(greeting, []string{"AUTH", cmp.Or(login.User, "default"), login.Password})
	}
	greeting = append(greeting, []string{"REPLCONF", "capa", "eof", "capa", "psync2"})
	if info.valkey() { // without it, Valkey 9 sends no hash fields that expire
		greeting = append(greeting, []string{"REPLCONF", "version", "9.0.0"})
	}
	for _, args := range greeting {
		if _, err := l.ask(args...); err != nil { // PSYNC fails too if a refusal matters
			return explain(l.Address, err)
		}
	}
	psync := []string{"PSYNC", "?", "-1"}
	if l.Offset != Anew {
		psync[1], psync[2] = l.ID, strconv.FormatInt(l.Offset+1, 10)
	}
	reply, err := l.ask(psync...)
	if err != nil {
		return explain(l.Address, err)
	}
	return l.accept(reply)
}

// accept reads the reply to PSYNC.
func (l *Link) accept(reply string) (err error) {
	word, rest, _ := strings.Cut(reply, " ")
	switch {
	case word == "+CONTINUE" && l.Offset != Anew:
		l.ID = cmp.Or(rest, l.ID)
	case word == "+FULLRESYNC":
		l.Full = true
		l.ID, rest, _ = strings.Cut(rest, " ")
		l.Offset, err = strconv.ParseInt(rest, 10, 63)
	case word == "-NOPERM", word == "-ERR" && !strings.Contains(rest, "BGSAVE") && !strings.Contains(rest, "max number"):
		return failure.New(failure.Refused, "", "%s forbids PSYNC (%.80s): allow it, or move by a dump as migrating.md shows",
			l.Address, reply[1:])
	case strings.HasPrefix(word, "-"):
		return explain(l.Address, errors.New(reply[1:]))
	default:
		err = errors.ErrUnsupported
	}
	if err != nil || len(l.ID) != idLength || l.Offset < 0 {
		return failure.New(failure.Invalid, "", "%s sends a malformed reply to PSYNC: %.100q", l.Address, reply)
	}
	return nil
}

func (l *Link) send(args ...string) error {
	b := redcon.AppendArray(nil, len(args))
	for _, arg := range args {
		b = redcon.AppendBulkString(b, arg)
	}
	_ = l.conn.SetWriteDeadline(time.Now().Add(silence)) // fails only if the write will
	_, err := l.conn.Write(b)
	return err
}

func (l *Link) ask(args ...string) (string, error) {
	if err := l.send(args...); err != nil {
		return "", err
	}
	return l.line()
}

// line returns the next line that isn't empty. A master sends empty ones while it makes the dump.
func (l *Link) line() (string, error) {
	for {
		line, err := l.in.ReadSlice('\n')
		if line = bytes.TrimSpace(line); err != nil || len(line) > 0 {
			return string(line), err
		}
	}
}

// ReceiveDump copies the RDB file of a full sync. Errors of to are returned as they are.
func (l *Link) ReceiveDump(to io.Writer) error {
	head, err := l.line()
	if err != nil {
		return explain(l.Address, err)
	}
	if mark, ok := strings.CutPrefix(head, "$EOF:"); ok && len(mark) == idLength {
		return l.receiveUntil(to, mark)
	}
	size, err := strconv.ParseUint(head[1:], 10, 63)
	switch {
	case head[0] == '-':
		return explain(l.Address, errors.New(head[1:]))
	case head[0] != '$' || err != nil:
		return failure.New(failure.Invalid, "", "%s sends a malformed head of its dump: %.100q", l.Address, head)
	}
	_, err = io.CopyN(to, l, int64(size))
	return err
}

// receiveUntil copies a dump that ends with a mark. The master sends nothing behind it until it gets an ACK.
func (l *Link) receiveUntil(to io.Writer, mark string) error {
	buf := make([]byte, 0, readBuffer+idLength)
	for !bytes.HasSuffix(buf, []byte(mark)) {
		n, err := l.Read(buf[len(buf):cap(buf)])
		if err != nil {
			return err
		}
		buf = buf[:len(buf)+n]
		sure := max(len(buf)-idLength, 0)
		if _, err := to.Write(buf[:sure]); err != nil {
			return err
		}
		buf = buf[:copy(buf, buf[sure:])]
	}
	return nil
}

// Read reads the master's bytes.
func (l *Link) Read(p []byte) (int, error) {
	n, err := l.in.Read(p)
	if err != nil {
		return n, explain(l.Address, fmt.Errorf("the link broke: %v", err)) //nolint:errorlint // EOF is no normal end
	}
	return n, nil
}

// ReceiveStream passes the stream on in pieces, until the link or take fails. take borrows its argument.
func (l *Link) ReceiveStream(take func([]byte) error) error {
	done, over := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(over)
		l.acknowledge(done)
	}()
	defer func() {
		close(done)
		l.Close()
		<-over
	}()
	for buf := make([]byte, readBuffer); ; {
		n, err := l.Read(buf)
		if err == nil {
			err = take(buf[:n])
		}
		if err != nil {
			return err
		}
	}
}

// acknowledge keeps the link alive. It always reports the offset 0, so that WAIT doesn't count the importer as
// a replica, and FAILOVER doesn't choose it.
func (l *Link) acknowledge(done <-chan struct{}) {
	tick := time.NewTicker(time.Second / 4)
	defer tick.Stop()
	for l.send("REPLCONF", "ACK", "0") == nil {
		select {
		case <-done:
			return
		case <-tick.C:
		}
	}
}
