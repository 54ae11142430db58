package checked

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// wire is a connection whose Read and Write a test supplies.
type wire struct {
	net.Conn
	from   io.Reader
	to     bytes.Buffer
	closed bool
}

func (w *wire) Read(p []byte) (int, error)  { return w.from.Read(p) }
func (w *wire) Write(p []byte) (int, error) { return w.to.Write(p) }
func (w *wire) Close() error                { w.closed = true; return nil }
func (w *wire) RemoteAddr() net.Addr        { return new(net.TCPAddr) }

func open(conn net.Conn) *Conn { return New(conn, NewReader(conn), nil) }

// records returns the bytes of each write.
func records(writes ...string) (all [][]byte) {
	w := new(wire)
	c := open(w)
	for _, text := range writes {
		c.Write([]byte(text))
		all = append(all, bytes.Clone(w.to.Next(w.to.Len())))
	}
	return all
}

func TestFormat(t *testing.T) {
	want := "\x04\x00\xfb\xff\xee\xf4\x3a\xf6" + "1234" +
		"\x05\x00\xfa\xff\x83\x92\x06\xe3" + "56789" // the check value of CRC-32C
	if got := slices.Concat(records("1234", "", "56789")...); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDamageEndsTheConnection(t *testing.T) {
	texts := []string{"first", "second", "third"}
	r := records(texts...)
	check := func(stream []byte, intact int) {
		t.Helper()
		w := &wire{from: bytes.NewReader(slices.Concat(stream, make([]byte, maxPayload)))}
		c := open(w)
		got, err := io.ReadAll(c)
		_, again := c.Read(make([]byte, 1))
		if string(got) != strings.Join(texts[:intact], "") || !errors.Is(err, ErrDamaged) || again != err || !w.closed {
			t.Errorf("%q: read %q, then %v and %v; closed: %t", stream, got, err, again, w.closed)
		}
	}
	for bit := range 8 * len(r[1]) {
		damaged := bytes.Clone(r[1])
		damaged[bit/8] ^= 1 << (bit % 8)
		check(slices.Concat(r[0], damaged, r[2]), 1)
	}
	check(slices.Concat(r[0], r[2]), 1)
	check(slices.Concat(r[0], r[1], r[1], r[2]), 2)
}

// A sender that waits for an answer sends nothing more.
func TestDamagedLengthIsNotWaitedFor(t *testing.T) {
	record := records("text")[0]
	record[1] ^= 1
	if _, err := io.ReadAll(open(&wire{from: bytes.NewReader(record)})); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

// late passes its deadline before each read.
type late struct {
	io.Reader
	due bool
}

func (l *late) Read(p []byte) (int, error) {
	if l.due = !l.due; l.due {
		return 0, os.ErrDeadlineExceeded
	}
	return l.Reader.Read(p)
}

func TestDeadlineLosesNothing(t *testing.T) {
	stream := slices.Concat(records("first", "second")...)
	c := open(&wire{from: &late{Reader: iotest.OneByteReader(bytes.NewReader(stream))}})
	var got bytes.Buffer
	err := os.ErrDeadlineExceeded
	for errors.Is(err, os.ErrDeadlineExceeded) {
		_, err = got.ReadFrom(c)
	}
	if got.String() != "firstsecond" || err != nil {
		t.Errorf("got %q and %v", &got, err)
	}
}

func sockets(t testing.TB) (near, far net.Conn) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if near, err = net.Dial("tcp", ln.Addr().String()); err == nil {
		far, err = ln.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

func TestWritesOfAnySizeOnASocket(t *testing.T) {
	near, far := sockets(t)
	data := make([]byte, 40<<20) // the last write has more pieces than one system call takes
	rand.NewChaCha8([32]byte{}).Read(data)
	go func() {
		defer near.Close()
		c, rest := open(near), data
		for _, n := range []int{1, 0, maxPayload - 1, maxPayload, maxPayload + 1, BufferBytes, len(data)} {
			n = min(n, len(rest))
			c.Write(rest[:n])
			rest = rest[n:]
		}
	}()
	if got, err := io.ReadAll(open(far)); err != nil || !bytes.Equal(got, data) {
		t.Errorf("read %d of %d bytes, or others: %v", len(got), len(data), err)
	}
}
