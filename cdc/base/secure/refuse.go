package secure

import (
	"io"
	"net"
	"time"
)

// refusals are what a client without TLS is told, in its own protocol.
var refusals = map[Port]string{
	Redis: "-DENIED this port requires TLS: connect with redis-cli --tls or rediss://\r\n",
	HTTP: "HTTP/1.1 426 Upgrade Required\r\nUpgrade: TLS/1.2\r\nConnection: close\r\n" +
		"Content-Type: application/json\r\n\r\n" + `{"message":"` + httpRefusal + `"}` + "\n",
	// HTTP/2 (RFC 9113, 6.5 and 6.8): empty SETTINGS, then GOAWAY for all streams with INADEQUATE_SECURITY.
	GRPC: "\x00\x00\x00\x04\x00\x00\x00\x00\x00" +
		"\x00\x00" + string(rune(8+len(grpcRefusal))) + "\x07\x00\x00\x00\x00\x00" +
		"\x00\x00\x00\x00" + "\x00\x00\x00\x0c" + grpcRefusal,
}

const (
	httpRefusal = "this port requires TLS: use https://, or give the command --tls-ca"
	grpcRefusal = "this port requires TLS: give --tls-ca, --tls-cert and --tls-key"
)

// refuse tells a client that the port requires TLS, and closes the connection.
func refuse(conn net.Conn, port Port) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second)) // errors mean that the client has gone
	_, _ = io.WriteString(conn, refusals[port])
	if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, conn) // unread bytes would cause a reset, which can overtake the answer
	}
}
