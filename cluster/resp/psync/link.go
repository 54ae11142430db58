package psync

import (
	"bufio"
	"bytes"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/resp"
)

// The states of a replica, as INFO of Redis names them.
const (
	stateWaiting = "wait_bgsave"
	stateLoading = "send_bulk"
	stateOnline  = "online" // it has acknowledged the file
)

// link writes to a client. After an error it writes nothing more. Lock mu before progress.
type link struct {
	conn    net.Conn
	replica resp.Replica
	server  rdb.Server
	mu      struct {
		sync.Mutex
		err      error
		last     time.Time
		database int // the selected one; -1 before the first command
	}
	// progress has a lock of its own, because mu is held while a slow client blocks a write.
	progress struct {
		sync.Mutex
		state string
		heard time.Time
		// offset counts the bytes after the file, and acknowledged those that the client has applied.
		offset, acknowledged int64
		// The file and the bytes up to offset have these last events, and these libraries.
		positions map[partID]event.Position
		libraries library.Digest
	}
}

func newLink(conn net.Conn, replica resp.Replica) *link {
	l := &link{conn: conn, replica: replica, server: serverOf(replica)}
	l.mu.database = -1
	l.progress.state, l.progress.heard = stateWaiting, time.Now()
	l.progress.positions = map[partID]event.Position{}
	return l
}

// hear reads what the client says until it disconnects. REPLCONF ACK needs no answer. It is a sign of
// life, as are the line feeds of a replica that takes nothing because it loads the file.
func (l *link) hear() {
	in := bufio.NewReaderSize(l.conn, 512)
	for acknowledges := false; ; {
		line, err := in.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
		if err := l.conn.SetWriteDeadline(time.Now().Add(patience)); err != nil {
			return
		}
		if line = bytes.TrimSpace(line); bytes.HasPrefix(line, []byte("$")) { // an argument's length
			continue
		}
		if offset, err := strconv.ParseInt(string(line), 10, 64); acknowledges && err == nil {
			l.acknowledge(offset)
		}
		acknowledges = bytes.EqualFold(line, []byte("ack"))
	}
}

func (l *link) acknowledge(offset int64) {
	p := &l.progress
	p.Lock()
	defer p.Unlock()
	if p.state != stateWaiting {
		p.state, p.heard, p.acknowledged = stateOnline, time.Now(), min(max(offset, 0), p.offset)
	}
}

// note changes the progress.
func (l *link) note(change func()) {
	l.progress.Lock()
	defer l.progress.Unlock()
	change()
}

// write writes all of b, or fails if the client is silent for long.
func (l *link) write(b []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writeLocked(b)
}

func (l *link) writeLocked(b []byte) {
	if l.mu.err != nil || len(b) == 0 {
		return
	}
	l.mu.last = time.Now()
	l.mu.err = l.conn.SetWriteDeadline(l.mu.last.Add(patience))
	if l.mu.err == nil {
		_, l.mu.err = l.conn.Write(b)
	}
}

// commands writes commands for a database. sent changes the progress together with the offset, so
// that Info never sees a position whose bytes aren't counted.
func (l *link) commands(database int, b []byte, sent func()) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var selection []byte
	if database != l.mu.database {
		selection, l.mu.database = command(nil, "SELECT", number(database)), database
	}
	l.note(func() {
		l.progress.offset += int64(len(selection) + len(b))
		sent()
	})
	l.writeLocked(selection)
	l.writeLocked(b)
	return l.mu.err
}

func (l *link) failed() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.err
}

// ping sends a command if nothing was written for a time, because replicas give up a silent master.
func (l *link) ping() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.mu.last) >= idle {
		ping := command(nil, "PING")
		l.note(func() { l.progress.offset += int64(len(ping)) })
		l.writeLocked(ping)
	}
	return l.mu.err
}
