package direct

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// serveEcho starts a server that returns each request, and fails the test unless that is text.
func serveEcho(t *testing.T, host *memnet.Host, text string, options ...grpc.ServerOption) (address string) {
	server := grpc.NewServer(append(options, grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		var m wrapperspb.StringValue
		if err := s.RecvMsg(&m); err != nil {
			return err
		}
		if m.Value != text {
			t.Errorf("the server got %.80q", m.Value)
		}
		return s.SendMsg(&m)
	}))...)
	ln := must(host.Listen("127.0.0.1:0"))
	go server.Serve(ln)
	t.Cleanup(server.Stop)
	return ln.Addr().String()
}

func echo(t *testing.T, conn *grpc.ClientConn, text string) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var got wrapperspb.StringValue
	err := conn.Invoke(ctx, "/any/call", wrapperspb.String(text), &got, grpc.WaitForReady(true))
	if err == nil && got.Value != text {
		t.Errorf("the client got %.80q", got.Value)
	}
	return err
}

var accepting = AcceptChecksums(slog.New(slog.DiscardHandler))

// Release 1.5.0 has gRPC's own client and server.
func TestChecksumsAreOptional(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		host, text := memnet.New().Host(), strings.Repeat("large", 200_000)
		offering := must(GRPC(serveEcho(t, host, text), Dial(host.Dial).Option()))
		defer offering.Close()
		if err := echo(t, offering, text); err != nil {
			t.Errorf("a server without checksums: %v", err)
		}
		plain := must(grpc.NewClient(serveEcho(t, host, text, accepting...), grpc.WithContextDialer(host.Dial),
			grpc.WithTransportCredentials(insecure.NewCredentials())))
		defer plain.Close()
		if err := echo(t, plain, text); err != nil {
			t.Errorf("a client without checksums: %v", err)
		}
	})
}

// flipping flips a bit in the byte at an offset of one direction.
type flipping struct {
	net.Conn
	reads  bool
	offset *atomic.Int64 // negative after the flip
}

func (f flipping) flip(b []byte) {
	if i := f.offset.Add(-int64(len(b))) + int64(len(b)); i >= 0 && i < int64(len(b)) {
		b[i] ^= 1 << (i % 8)
	}
}

func (f flipping) Read(p []byte) (int, error) {
	n, err := f.Conn.Read(p)
	if f.reads {
		f.flip(p[:n])
	}
	return n, err
}

func (f flipping) Write(p []byte) (int, error) {
	if p = bytes.Clone(p); !f.reads {
		f.flip(p)
	}
	return f.Conn.Write(p)
}

// One flip hits each byte of a connection in turn, and a second one the message. So a flip that turned the checksums
// off would show too.
func TestDamagedCallIsUnavailable(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const text = "the content of a message"
		host := memnet.New().Host()
		address := serveEcho(t, host, text, accepting...)
		for _, reads := range []bool{false, true} {
			for at := range int64(300) {
				var offset atomic.Int64
				offset.Store(at)
				line := &testkit.FaultyLine{Marker: text}
				map[bool]*atomic.Int64{false: &line.Out, true: &line.In}[reads].Store(1)
				conn := must(GRPC(address, Dial(line.Dial(func(ctx context.Context, to string) (net.Conn, error) {
					conn, err := host.Dial(ctx, to)
					return flipping{conn, reads, &offset}, err
				})).Option()))
				err := echo(t, conn, text)
				for range 2 { // one for each flip
					if status.Code(err) == codes.Unavailable {
						err = echo(t, conn, text)
					}
				}
				if err != nil || !line.Spent() {
					t.Errorf("byte %d, reads %t: %v; the message was hit: %t", at, reads, err, line.Spent())
				}
				conn.Close()
			}
		}
	})
}
