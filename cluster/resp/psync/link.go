package psync

import (
	"net"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/library"
)

// link writes to a client. After an error it writes nothing more.
type link struct {
	conn net.Conn
	// libraries are those in the file that the client gets.
	libraries library.Set
	mu        struct {
		sync.Mutex
		err  error
		last time.Time
	}
}

// hear reads what the client says until it disconnects. REPLCONF ACK needs no answer. It is a sign of
// life, as are the line feeds of a replica that takes nothing because it loads the file.
func (l *link) hear() {
	said := make([]byte, 512)
	for {
		if _, err := l.conn.Read(said); err != nil {
			return
		}
		if err := l.conn.SetWriteDeadline(time.Now().Add(patience)); err != nil {
			return
		}
	}
}

// write writes all of b, or fails if the client is silent for long.
func (l *link) write(b []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.err != nil || len(b) == 0 {
		return
	}
	l.mu.last = time.Now()
	l.mu.err = l.conn.SetWriteDeadline(l.mu.last.Add(patience))
	if l.mu.err == nil {
		_, l.mu.err = l.conn.Write(b)
	}
}

func (l *link) failed() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.err
}

// silent reports whether nothing was written for a time.
func (l *link) silent(since time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.mu.last) >= since
}
