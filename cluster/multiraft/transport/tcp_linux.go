package transport

import (
	"net"
	"syscall"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
)

// tcpUserTimeout is TCP_USER_TIMEOUT from linux/tcp.h, which package syscall lacks.
const tcpUserTimeout = 0x12

// setUserTimeout makes the kernel give up a connection when sent bytes aren't acknowledged within
// d. By default, after a link was cut and repaired, the connection stays silent for as long as
// TCP's retransmission timer has grown, while a new connection would work at once. Don't use it for
// snapshots: the timeout also counts the time during which the receiver doesn't read.
func setUserTimeout(conn net.Conn, d time.Duration) {
	tcp, ok := secure.Raw(conn).(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(d.Milliseconds()))
	})
}
