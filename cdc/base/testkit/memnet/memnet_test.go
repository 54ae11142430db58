package memnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func expect(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func connect(t *testing.T, from, to *Host) (near, far net.Conn, l net.Listener) {
	t.Helper()
	l, err := to.Listen(":0")
	expect(t, "listen", err, nil)
	near, err = from.Dial(t.Context(), l.Addr().String())
	expect(t, "dial", err, nil)
	far, err = l.Accept()
	expect(t, "accept", err, nil)
	return near, far, l
}

func TestBytesArriveWholeAndBeforeTheEnd(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := New()
		near, far, _ := connect(t, n.Host(), n.Host())
		a, b := bytes.Repeat([]byte("a"), 3*bufferBytes), bytes.Repeat([]byte("b"), 3*bufferBytes)
		done := make(chan error)
		for _, data := range [][]byte{a, b} {
			go func() { _, err := near.Write(data); done <- err }()
		}
		go func() { _ = errors.Join(<-done, <-done, near.Close()) }()
		got, err := io.ReadAll(far)
		expect(t, "read", err, nil)
		if !bytes.Equal(got, append(a, b...)) && !bytes.Equal(got, append(b, a...)) {
			t.Errorf("got %d bytes, want two whole writes of %d", len(got), len(a))
		}
		_, err = far.Write(a)
		expect(t, "write to a closed end", err, syscall.EPIPE)
	})
}

func TestCutIsSilentUntilItHeals(t *testing.T) {
	for name, cut := range map[string]func(n *Network, a, b *Host, cut bool){
		"cut":      func(n *Network, a, b *Host, cut bool) { n.Cut(b, a, cut) },
		"sites":    func(n *Network, a, b *Host, cut bool) { n.Cut(a.Neighbour(), b.Neighbour(), cut) },
		"isolated": func(_ *Network, a, _ *Host, cut bool) { a.Isolate(cut) },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := New()
				a, b := n.Host(), n.Host()
				near, far, l := connect(t, a, b)
				cut(n, a, b, true)

				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				_, err := a.Dial(ctx, l.Addr().String())
				expect(t, "dial", err, context.DeadlineExceeded)
				_, err = n.Host().Dial(t.Context(), l.Addr().String())
				expect(t, "dial from a third host", err, nil)

				expect(t, "deadline", near.SetDeadline(time.Now().Add(time.Hour)), nil)
				written, err := near.Write(make([]byte, bufferBytes+1))
				expect(t, "write", err, os.ErrDeadlineExceeded)
				expect(t, "close", near.Close(), nil)
				expect(t, "deadline", far.SetDeadline(time.Now().Add(time.Hour)), nil)
				_, err = far.Read(make([]byte, 1))
				expect(t, "read", err, os.ErrDeadlineExceeded)

				expect(t, "deadline", far.SetDeadline(time.Time{}), nil)
				time.AfterFunc(time.Hour, func() { cut(n, a, b, false) })
				if got, err := io.ReadAll(far); err != nil || len(got) != written || written != bufferBytes {
					t.Errorf("read %d of %d bytes: %v", len(got), written, err)
				}
			})
		})
	}
}

func TestDelayHoldsBetweenSites(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, began := New(), time.Now()
		at := func(what string, want time.Duration) {
			t.Helper()
			if got := time.Since(began); got != want {
				t.Fatalf("%s after %v, want %v", what, got, want)
			}
		}
		a, b := n.Host(), n.Host()
		n.Delay(a, b, time.Minute)
		connect(t, a, a.Neighbour())
		at("connected within a site", 0)
		near, far, _ := connect(t, b.Neighbour(), a.Neighbour())
		at("connected", 2*time.Minute)

		go func() {
			for _, text := range []string{"a", "b"} {
				_, _ = near.Write([]byte(text))
				time.Sleep(time.Second)
			}
			_ = near.Close()
		}()
		for i, want := range []string{"a", "b", ""} {
			got := make([]byte, 2)
			if read, err := far.Read(got); string(got[:read]) != want || (err == io.EOF) != (want == "") {
				t.Fatalf("read %q, %v; want %q", got[:read], err, want)
			}
			at("read", 3*time.Minute+time.Duration(i)*time.Second)
		}
	})
}

// After a failed write, gRPC retries without a pause until its reader fails too. A bubble's clock would stand still.
func TestWritesFailOnlyWhenTheCloseHasArrived(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := New()
		a, b := n.Host(), n.Host()
		near, far, _ := connect(t, a, b)
		began := time.Now()
		n.Delay(a, b, time.Minute)
		_, err := far.Write([]byte("holds up the close"))
		n.Delay(a, b, time.Second)
		expect(t, "write and close", errors.Join(err, far.Close()), nil)

		_, err = near.Write(make([]byte, bufferBytes+1))
		expect(t, "write", err, syscall.EPIPE)
		wrote := time.Since(began)
		_, err = io.ReadAll(near)
		expect(t, "read", err, nil)
		if read := time.Since(began); wrote != time.Minute || read != time.Minute {
			t.Errorf("the write ended after %v and the read after %v, want a minute for both", wrote, read)
		}
	})
}

func TestResetBreaksBothEnds(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := New()
		a := n.Host()
		near, far, _ := connect(t, a, n.Host())
		time.AfterFunc(time.Hour, a.Reset)
		_, err := far.Read(make([]byte, 1))
		expect(t, "read", err, syscall.ECONNRESET)
		_, err = near.Write([]byte("x"))
		expect(t, "write", err, syscall.ECONNRESET)
	})
}

func TestPortIsFreeAfterClose(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := New().Host()
		_, _, l := connect(t, h, h)
		addr := l.Addr().String()
		_, err := h.Listen(addr)
		expect(t, "second listener", err, syscall.EADDRINUSE)
		waiting, err := h.Dial(t.Context(), addr)
		expect(t, "dial", err, nil)

		expect(t, "close", l.Close(), nil)
		_, err = waiting.Read(make([]byte, 1))
		expect(t, "read before accept", err, syscall.ECONNRESET)
		_, err = h.Dial(t.Context(), addr)
		expect(t, "dial after close", err, syscall.ECONNREFUSED)
		_, err = h.Listen(addr)
		expect(t, "listen again", err, nil)
	})
}
