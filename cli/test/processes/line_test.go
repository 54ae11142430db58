package processes

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// A line carries a connection in both directions, and a long line holds back even the handshake.
func TestLine(t *testing.T) {
	t.Parallel()
	if apart, err := Apart("^TestLine$", t.Output()); !apart {
		mustDo(t, "apart", err)
		return
	}
	near, server := lineToServer(t, 10*time.Millisecond)
	client, err := near.Dial(t.Context(), "tcp", server.Addr().String())
	mustDo(t, "dial", err)
	defer client.Close()
	const size = 3 * lineMTU
	_, err = client.Write(make([]byte, size))
	mustDo(t, "request", err)
	served, err := server.Accept()
	mustDo(t, "accept", err)
	defer served.Close()
	_, err = io.CopyN(served, served, size)
	mustDo(t, "echo", err)
	_, err = io.CopyN(io.Discard, client, size)
	mustDo(t, "reply", err)

	far, server := lineToServer(t, time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err = far.Dial(ctx, "tcp", server.Addr().String())
	if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() {
		t.Errorf("handshake over a long line: got %v, want a timeout", err)
	}
}

// lineToServer returns one end of a new line, and a server at the other end.
func lineToServer(t *testing.T, roundTrip time.Duration) (_ *LineEnd, server net.Listener) {
	line, err := NewLine(roundTrip)
	mustDo(t, "line", err)
	t.Cleanup(line.Close)
	server, err = line.Ends[1].Listen()
	mustDo(t, "listen", err)
	t.Cleanup(func() { server.Close() })
	return line.Ends[0], server
}
