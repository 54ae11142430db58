package direct

import (
	"bufio"
	"context"
	"log/slog"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/zankv/zankv/cdc/base/checked"
)

// A gRPC client without TLS offers checksums before gRPC gets the connection. The offer is a valid beginning of HTTP/2:
// the preface, and a SETTINGS frame with a setting of our own.
//
//   - A server that knows the setting answers with acceptance. Both directions continue in the records of package
//     checked, and gRPC begins inside them.
//   - Any other server, such as release 1.5.0 or a proxy for HTTP/2, ignores the setting and sends its own SETTINGS.
//     gRPC continues on the bare connection, without its preface.
//
// Neither costs a round trip, because a gRPC client waits for the server's SETTINGS anyway.
const (
	preface    = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	offerStart = preface + "\x00\x00\x06"                                 // the frame's length
	offer      = offerStart + "\x04\x00\x00\x00\x00\x00" + "\xfa\x4bZKC1" // SETTINGS, no flags, stream 0; the setting
	acceptance = "ZKCRC32C"
)

// offerChecksums returns the connection that gRPC uses. If conn is broken, gRPC finds that out and reports it.
func offerChecksums(ctx context.Context, conn net.Conn) net.Conn {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	in := checked.NewReader(conn)
	if _, err := conn.Write([]byte(offer)); err != nil || !beginsWith(in, acceptance) {
		return &unchecked{Conn: conn, in: in, sent: len(preface)}
	}
	_, _ = in.Discard(len(acceptance)) // the bytes are in the buffer
	return checked.New(conn, in, nil)
}

// beginsWith reports whether the next bytes are those of text. It waits for no byte after the first other one.
func beginsWith(in *bufio.Reader, text string) bool {
	for i := range len(text) {
		if b, err := in.Peek(i + 1); err != nil || b[i] != text[i] {
			return false
		}
	}
	return true
}

// unchecked is a connection without checksums, whose first bytes are in a buffer.
type unchecked struct {
	net.Conn
	in   *bufio.Reader
	sent int // so many of the next bytes to write were sent with the offer
}

func (u *unchecked) Read(p []byte) (int, error) { return u.in.Read(p) }

func (u *unchecked) Write(p []byte) (int, error) {
	skipped := min(u.sent, len(p))
	if u.sent -= skipped; skipped == len(p) {
		return skipped, nil
	}
	n, err := u.Conn.Write(p[skipped:])
	return skipped + n, err
}

// AcceptChecksums returns the options with which a gRPC server accepts its clients' offers of checksums. The server
// logs damage.
func AcceptChecksums(log *slog.Logger) []grpc.ServerOption {
	a := &acceptor{TransportCredentials: insecure.NewCredentials(), log: log}
	return []grpc.ServerOption{grpc.Creds(a), grpc.ReadBufferSize(0)} // a second buffer would cost a copy
}

type acceptor struct {
	credentials.TransportCredentials // those of clear text, because TLS is the listener's duty
	log                              *slog.Logger
}

// ServerHandshake implements credentials.TransportCredentials. gRPC has set a deadline.
func (a *acceptor) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	in := checked.NewReader(conn)
	if !offered(in) {
		return a.TransportCredentials.ServerHandshake(&unchecked{Conn: conn, in: in})
	}
	_, _ = in.Discard(len(offer)) // the bytes are in the buffer
	if _, err := conn.Write([]byte(acceptance)); err != nil {
		return nil, nil, err
	}
	return a.TransportCredentials.ServerHandshake(checked.New(conn, in, a.log))
}

// offered reports whether a client's first bytes are the offer. Two of them may be damaged: otherwise a flipped bit
// would turn the checksums off, on the very line that needs them. Other clients differ in the setting's six bytes.
func offered(in *bufio.Reader) bool {
	n := len(offer)
	if !beginsWith(in, offerStart) { // this client may send no more until it has the server's SETTINGS
		n = min(n, in.Buffered())
	}
	got, _ := in.Peek(n) // gRPC gets the error again
	same := 0
	for i := range got {
		if got[i] == offer[i] {
			same++
		}
	}
	return len(got) == len(offer) && same >= len(offer)-2
}

// Clone implements credentials.TransportCredentials.
func (a *acceptor) Clone() credentials.TransportCredentials { return a }
