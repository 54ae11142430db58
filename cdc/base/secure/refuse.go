package secure

import (
	"bytes"
	"io"
	"net"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// What a client without TLS is told.
const (
	redisRefusal = "-DENIED this port requires TLS: connect with redis-cli --tls or rediss://\r\n"
	httpRefusal  = "HTTP/1.1 426 Upgrade Required\r\nUpgrade: TLS/1.2\r\nConnection: close\r\n" +
		"Content-Type: application/json\r\n\r\n" +
		`{"message":"this port requires TLS: use https://, or give the command --tls-ca"}` + "\n"
	grpcRefusal = "this port requires TLS: give --tls-ca, --tls-cert and --tls-key"
)

// refuse tells a client in its own protocol that the port requires TLS, and closes the connection. from
// reads all that the client has sent. Errors mean that the client has gone.
func refuse(conn net.Conn, from io.Reader, port Port) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	switch port {
	case Redis:
		_, _ = io.WriteString(conn, redisRefusal)
	case HTTP:
		_, _ = io.WriteString(conn, httpRefusal)
	case GRPC:
		refuseCalls(conn, from)
	}
	if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, from) // unread bytes would cause a reset, which can overtake the answer
	}
}

// refuseCalls answers each gRPC call with the status UNAUTHENTICATED, until reading fails.
func refuseCalls(to io.Writer, from io.Reader) {
	var status bytes.Buffer
	encoder := hpack.NewEncoder(&status)
	for _, field := range [][2]string{
		{":status", "200"}, {"content-type", "application/grpc"}, {"grpc-status", "16"}, {"grpc-message", grpcRefusal},
	} {
		_ = encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1], Sensitive: true}) // uses no table
	}
	frames := http2.NewFramer(to, from)
	frames.SetMaxReadFrameSize(16 << 10)
	_, err := io.CopyN(io.Discard, from, int64(len(http2.ClientPreface)))
	if err == nil {
		err = frames.WriteSettings()
	}
	for err == nil {
		var f http2.Frame
		if f, err = frames.ReadFrame(); err == nil && f.Header().Type == http2.FrameHeaders {
			err = frames.WriteHeaders(http2.HeadersFrameParam{
				StreamID: f.Header().StreamID, BlockFragment: status.Bytes(), EndHeaders: true, EndStream: true,
			})
		}
	}
}
