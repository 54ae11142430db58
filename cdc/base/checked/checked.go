// Package checked adds checksums to a connection without TLS.
//
// TCP's own checksum has 16 bits, and each proxy or network card that rewrites a packet computes it again. So a
// faulty one changes data unnoticed. A Conn treats damage as TLS does: it ends the connection, and the protocol
// above repeats what it would repeat after a cut line. Package direct lets both ends agree on it.
//
// # Invariants
//
//  1. Read returns only bytes whose checksum was right, in the order in which they were written.
//  2. After damage, every Read fails with ErrDamaged, and the connection is closed.
//  3. A Read that passes its deadline loses nothing.
//
// # Format
//
// Each direction is a sequence of records. Integers are little-endian.
//
//	offset  size  content
//	     0     2  n, the length of the payload, 1 to 16384
//	     2     2  the complement of n, so that nobody waits for the bytes of a damaged length
//	     4     4  CRC-32C of all payloads up to this one, so that a lost or repeated record shows too
//	     8     n  payload
package checked

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net"
	"slices"
	"sync"
)

const (
	headerBytes = 8
	maxPayload  = 16 << 10
	// BufferBytes is the size of a reader from NewReader. It holds several records, so that they share a system call.
	BufferBytes = 64 << 10
)

var (
	le         = binary.LittleEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// ErrDamaged is wrapped by the error of a Read that has found damage.
var ErrDamaged = errors.New("the network has damaged the data: wrong checksum")

// Conn is a connection whose bytes travel in records. One Read and one Write may run at a time.
type Conn struct {
	net.Conn
	log *slog.Logger

	in      *bufio.Reader
	unread  []byte // the rest of the last record; it points into in's buffer
	readSum uint32
	damage  error

	writeSum uint32
	headers  []byte
	pieces   net.Buffers
}

// NewReader returns the buffer for a connection. The two ends may agree on checksums through it.
func NewReader(conn net.Conn) *bufio.Reader { return bufio.NewReaderSize(conn, BufferBytes) }

// New returns a connection whose next bytes in both directions are records. in is from NewReader, or larger.
// log, unless nil, gets a warning about damage.
func New(conn net.Conn, in *bufio.Reader, log *slog.Logger) *Conn {
	return &Conn{Conn: conn, in: in, log: log}
}

// NetConn returns the connection below, as that of tls.Conn does.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn. It waits only for the first record.
func (c *Conn) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if len(c.unread) == 0 {
			if n > 0 && !c.recordArrived() {
				break
			}
			if c.unread, err = c.nextRecord(); err != nil {
				break
			}
		}
		copied := copy(p[n:], c.unread)
		n, c.unread = n+copied, c.unread[copied:]
	}
	if n > 0 {
		return n, nil // the next Read reports the damage
	}
	return 0, err
}

func (c *Conn) recordArrived() bool {
	header, _ := c.in.Peek(min(c.in.Buffered(), headerBytes)) // it reads nothing, so it can't fail
	return len(header) == headerBytes && c.in.Buffered() >= headerBytes+int(le.Uint16(header))
}

// nextRecord returns the next payload, which is valid until c.in reads again.
func (c *Conn) nextRecord() ([]byte, error) {
	if c.damage != nil {
		return nil, c.damage
	}
	header, err := c.in.Peek(headerBytes)
	if err != nil {
		return nil, err
	}
	n := le.Uint16(header)
	if n != ^le.Uint16(header[2:]) || n == 0 || n > maxPayload {
		return nil, c.fail()
	}
	record, err := c.in.Peek(headerBytes + int(n))
	if err != nil {
		return nil, err
	}
	payload := record[headerBytes:]
	if c.readSum = crc32.Update(c.readSum, castagnoli, payload); c.readSum != le.Uint32(record[4:]) {
		return nil, c.fail()
	}
	_, _ = c.in.Discard(len(record)) // the bytes are in the buffer
	return payload, nil
}

func (c *Conn) fail() error {
	c.damage = fmt.Errorf("read from %s: %w", c.RemoteAddr(), ErrDamaged)
	if c.log != nil {
		c.log.Warn("closed a connection with a wrong checksum: the network damages data",
			"from", c.RemoteAddr().String())
	}
	_ = c.Close() // the sender learns of the damage only this way
	return c.damage
}

// Write implements net.Conn. After an error it returns 0, although some records may have been sent, and the
// connection is of no further use.
func (c *Conn) Write(p []byte) (int, error) {
	c.headers, c.pieces = c.headers[:0], c.pieces[:0]
	for payload := range slices.Chunk(p, maxPayload) {
		n := uint16(len(payload))
		c.writeSum = crc32.Update(c.writeSum, castagnoli, payload)
		c.headers = le.AppendUint32(le.AppendUint16(le.AppendUint16(c.headers, n), ^n), c.writeSum)
		c.pieces = append(c.pieces, c.headers[len(c.headers)-headerBytes:], payload)
	}
	defer clear(c.pieces) // p belongs to the caller
	if err := writeAtOnce(c.Conn, c.pieces); err != nil {
		return 0, err
	}
	return len(p), nil
}

var joined = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// writeAtOnce writes the pieces with one system call. Only a bare socket does that without a copy; any other
// connection would send each header in a packet of its own.
func writeAtOnce(conn net.Conn, pieces net.Buffers) error {
	if _, bare := conn.(*net.TCPConn); bare {
		_, err := pieces.WriteTo(conn)
		return err
	}
	buf := joined.Get().(*bytes.Buffer)
	defer joined.Put(buf)
	buf.Reset()
	for _, piece := range pieces {
		buf.Write(piece)
	}
	_, err := conn.Write(buf.Bytes())
	return err
}
